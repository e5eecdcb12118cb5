// Package event runs the background tasks of a gateway, such as enforcing retention policies.
//
// Every gateway derives the same list of tasks from the catalog. When a task is due, rendezvous
// hashing over the live gateways decides which of them runs its step. The gateway ranked second
// also runs the step now and then, in case the first one is alive but cannot make progress.
//
// The assignment only spreads the work. Gateways may disagree about which are alive, and a frozen
// gateway may continue a step long after the task was changed or dropped. Each step must therefore
// be safe to repeat, and must be fenced where it takes effect. For example, shards refuse a
// retention step that was planned with an outdated version of the collection.
//
// A step that fails or panics affects no other task, and is retried with exponential backoff.
// A Runner is safe for concurrent use.
package event
