// Package listener is what all doors of a frontend have in common. A door is a port with
// a protocol; each protocol is a folder here, and an entry in the frontend's list.
//
// A Door accepts connections and gives each a goroutine, in which the protocol leads its
// Conn through these steps: Admit when the client has said what it wants, Claim and a proof, or
// Login, then Register, NewSession, Started, and Receive or ReceiveBytes until one side ends.
// NewHTTP puts net/http behind a door. Tell is the one table of how errors are told.
//
// # Logins
//
// A protocol only carries names and proofs. Who gets in is decided here, by the registries of
// package security and the frontend's Logins, which also slows guessing; docs/guides/authentication.md has the rules.
//
// # States
//
// Until the process is ready Admit refuses with ErrStarting, and with ErrStopping once
// the door drains. Draining ends connections between transactions with ErrShutdown;
// those that are in one when the time is up are cut.
//
// # Limits
//
// Connections, those that have not proven who they are, the length of messages,
// the memory of long ones, and the time for the start and for each write are
// bounded by Config, for each door by itself.
//
// There may be as many connections that have not proven who they are as sessions.
// With one more, the one that is least likely to become a session gives up its
// place, and is told so with 53300: of the address that has most of them, one that
// has not said what it wants, the oldest. So whoever says at once who he is
// gets in, however many others are silent.
//
// A Door is safe for concurrent use.
package listener
