package rpcclient

// Directory locates the services of the cluster. The clients that it returns may be kept for the
// life of the process. Each call goes to the process that currently provides the service, and fails
// with CannotConnectNow if there is none.
type Directory interface {
	// Membership returns a client for the metadata group's leader.
	Membership() Membership
	// Storage returns a client for the storage service on the given node.
	Storage(node string) Storage
	// Gateway returns a client for a gateway that is ready.
	Gateway() Gateway
}
