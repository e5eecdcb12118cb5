// Package event runs the background tasks of a gateway, such as schedules, streaming views and
// retention policies, and stores their positions.
//
// Every gateway derives the same list of tasks from the catalog, through one Source per feature.
// Rendezvous hashing over the live gateways decides which of them runs a task's steps. The gateway
// ranked second also runs a step once a minute, in case the first one is alive but cannot make
// progress. Between its steps, a task sleeps on a timer or waits for changes.
//
// The assignment only spreads the work. Gateways may disagree about which are alive, and a frozen
// gateway may continue a step long after the task was changed or dropped. Correctness comes from the
// task's cursor, a row of the table pg_nodedb_events.cursors:
//
//   - The transaction that creates, alters or drops a task also writes or deletes its cursor. The row
//     holds the version of the task's definition. See Runner.SyncCursors.
//   - A step is one transaction. It locks the row, stops if the definition has a newer version,
//     applies its effects, writes the new position and commits. See Step.Transact.
//
// Effects and position therefore commit together. If a commit has an unknown outcome, the next step
// locks the row and sees what happened. A gateway that freezes loses its row lock and cannot commit.
//
// A step that fails or panics affects no other task, and is retried with exponential backoff. Errors
// that the state of the cluster can cause are recorded only once they have lasted for a minute. Other
// errors are stored in the cursor at once. The view nodedb_tasks shows them.
//
// A Runner is safe for concurrent use.
package event
