// Package subscription reads change streams, topics and LIVE SELECT for the clients of all protocols.
//
// A Reader is a position and a statement. Read runs the statement at any gateway as the client's role,
// so privileges and row policies apply to every batch, and a gateway keeps nothing that its death
// could lose. A reader that has caught up calls Wait. All waiting readers of a frontend share the one
// call to Gateway.AwaitChanges that their Hub makes, which carries no data.
//
// HTTP uses a Reader directly. The protocols with long sessions use a Set, which runs each reader in
// its own goroutine and hands its batches to the goroutine of the connection.
//
// Nothing is read ahead: a reader fetches its next batch only after the previous one has been written
// to the client, so the backlog of a slow client stays in the change log. Batches are stored in memory
// that the reader reserves from the Hub beforehand.
//
// A Hub is safe for concurrent use. A Reader and a Set each belong to one goroutine.
package subscription
