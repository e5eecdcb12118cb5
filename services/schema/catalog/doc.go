// Package catalog defines the descriptors of all named objects, and the versioned snapshots of them
// that every service reads.
//
// Descriptors and Snapshots are immutable, so a change creates new ones. Only the membership
// service makes changes (see Change). Other services follow the catalog through a Follower.
//
// A catalog is a set of Records, each with a kind, a key and a value. To add a kind, write a file
// with its descriptor and add it to the table of kinds (kind.go). Its records are then sent to
// followers, stored in the metadata group's log and file, and included in backups. A rule in
// membership-svc/internal/schema validates changes to them.
//
// A kind also declares how its records relate to others. A header gives a record a name, an owner
// and a schema, and makes it an Entity. A references function reports each Dependency on a role or
// on another record. DROP, DROP OWNED, REASSIGN OWNED, the recovery check and restore work from
// these two declarations, through Entities, Dependents, AutoDrops, Record.Dangling and
// Record.Remap.
//
// Each engine that stores rows has an entry in the table of engines (engine.go), with its Traits
// and its names in statements, messages and dumps. Code that depends on the engine must test the
// relevant trait and never the engine's name, which test/rules enforces. Sequences and views are
// not in that table and have no traits. Use IsSequence, IsView and HasRows to recognize them.
//
// Descriptors are stored and sent as JSON, because they are small, change rarely and are read by
// people. Every document carries its format version. A follower first receives a full snapshot, and
// then only the records that change (see Sender).
package catalog
