package rpcclient

// Peer is one start of a process, for calls that go to all of a role.
type Peer struct {
	Node  string
	Epoch uint64
	Conn  Conn
}
