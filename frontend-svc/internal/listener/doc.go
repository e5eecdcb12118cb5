// Package listener contains the code that all client protocols of a frontend share. A Listener is a
// TCP port that serves one protocol. Each protocol has a subpackage here, and an entry in the list
// in package frontend.
//
// A Listener accepts connections and starts a goroutine for each. In that goroutine, the protocol
// takes its Conn through these steps:
//
//  1. Admit, once the client has sent its first request.
//  2. BeginLogin followed by a proof of identity, or Login.
//  3. Register, NewSession and Started.
//  4. Receive or ReceiveBytes, until either side ends the connection.
//
// NewHTTP runs net/http on a Listener. ToClientError converts errors for the clients of all
// protocols.
//
// # Logins
//
// A protocol only transports user names and credentials. This package decides who may log in, using
// the registries of package security and the frontend's Logins, which also throttles password
// guessing. The rules are in docs/guides/authentication.md.
//
// # States
//
// Admit fails with ErrStarting until the process is ready, and with ErrStopping once the listener
// is draining. Draining closes each connection with ErrShutdown as soon as it is outside a
// transaction. Connections that are still in a transaction at the deadline are terminated.
//
// # Limits
//
// Config limits, for each listener separately, the number of sessions and of unauthenticated
// connections, the length of a message, the memory for long messages, and the time for the
// handshake and for each write.
//
// There may be as many unauthenticated connections as sessions. When one more arrives, the listener
// evicts the one that is least likely to become a session, with too_many_connections (53300). It
// picks the address with the most unauthenticated connections, prefers a connection that has not
// sent a request yet, and then the oldest. A client that authenticates promptly therefore gets in,
// however many idle connections there are.
//
// A Listener is safe for concurrent use.
package listener
