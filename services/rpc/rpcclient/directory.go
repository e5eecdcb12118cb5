package rpcclient

// Directory finds the services of the cluster. What it returns may be kept for
// the life of the process: calls find whoever serves when they are made, and
// fail with CannotConnectNow while nobody does.
type Directory interface {
	// Membership is the metadata group's leader.
	Membership() Membership
	// Storage is the storage process of that node.
	Storage(node string) Storage
	// Gateway is a gateway that is ready.
	Gateway() Gateway
}
