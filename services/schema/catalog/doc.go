// Package catalog holds the descriptors of everything that has a name, and the
// versioned snapshots of them that every service reads.
//
// Descriptors and Snapshots are immutable: a change makes new ones. The
// membership service makes the changes (see Change); everybody else follows
// through a Watcher and never writes.
//
// A catalog is a set of Records: a kind, a key and a value. A new kind is a file with its
// descriptor and a line in the table of kinds (kind.go); from there it goes to followers,
// into the metadata group's log and file, and into backups. What may be asked of it is a rule
// in membership-svc/internal/schema.
//
// A kind also declares how its records relate to others. A header gives a record a name, an owner
// and a schema, and makes it an Entity. A references function reports each Dependency on a role or
// on another record. DROP, DROP OWNED, REASSIGN OWNED, the recovery check and restore work from these
// two declarations, through Entities, Dependents, AutoDrops, Record.Dangling and Record.Remap.
//
// An engine of rows is a line in the table of engines (engine.go): its Traits, and its words in
// statements, messages and dumps. Code that depends on the engine asks for the trait that is its
// reason, never for the name, which test/rules holds. Sequences and views are not in that table
// and have no traits: IsSequence, IsView and HasRows tell them.
//
// Descriptors are kept and sent as JSON: they are small, rare, and read by
// people. Every document carries the version of its format. A follower gets a whole
// snapshot, and then the records that change (see Sender).
package catalog
