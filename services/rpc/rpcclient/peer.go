package rpcclient

// Peer is one boot of a process, for calls that go to all processes of a role.
type Peer struct {
	Node  string
	Epoch uint64
	Conn  Conn
}
