// Package jobs executes catalog changes. A change that cannot take effect in a single entry of the
// metadata group becomes a schema job. Package schema defines the steps of each kind of job, and
// the Engine on the leader of the metadata group runs them.
//
// # The life of a schema job
//
// Gateways cache table descriptors and may plan a statement with an old version at any time. A job
// therefore moves a table through a series of versions, each of which is safe to use concurrently
// with the previous one. For example, writers first delete entries of a new index, then also insert
// them, and only after the backfill do readers use the index.
//
//  1. Engine.Change validates the change with schema.Begin and authorizes it. One Raft entry then
//     stores the metagroup.Job, the descriptor of its first step and the audit record. A collection
//     has at most one job, so a second change waits for the first to end.
//  2. Engine.Run finds the job in the replicated state and starts a goroutine for it.
//  3. The goroutine raises the floor, which is the minimum schema version that a shard accepts for
//     a collection, to the published version in every shard. From then on, the shards reject
//     statements that were planned with an older descriptor.
//  4. It does the step's work, such as a backfill, a constraint check or a table copy. It reads at
//     a timestamp fetched after the floors were raised, so it sees every write made with an older
//     descriptor.
//  5. Another Raft entry publishes the descriptor of the next step and increments Job.Step, and the
//     cycle repeats from 3. After the last step, an entry removes the job.
//
// The client gets its response after the step marked Complete. Later steps only clean up. If a step
// before the first one marked Final fails permanently or is canceled, an entry sets Job.Undo, and
// the same cycle runs the rollback steps. From the first Final step on, and during a rollback, the
// job retries for as long as it takes.
//
// A job for DDL inside a transaction block works on uncommitted DDL (a draft), which only that
// transaction sees. The Engine waits for the transaction's outcome and then publishes or discards
// the draft.
//
// # Invariants
//
//   - The steps are a pure function of the stored Job, so a new leader computes the same steps and
//     resumes at Job.Step.
//   - A step can be repeated after a crash, because floors only rise and all work is safe to do
//     again.
//   - An entry advances a job only if the job is still at the step that was executed, and only the
//     leader can commit an entry. A deposed leader therefore cannot move a job.
//   - A panic fails the job and never the process, as failure.go describes.
package jobs
