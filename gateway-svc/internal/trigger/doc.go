// Package trigger defines, selects and fires the triggers of tables and views.
//
// The planner calls Select and NewSet for each kind of write that a statement does to a table. A Set
// is immutable and is cached with the plan. Each execution has a Queue, through which the write nodes
// of package physical fire triggers in this order:
//
//  1. BeginStatement fires the BEFORE STATEMENT triggers.
//  2. For each row, BeforeRow fires the BEFORE ROW or INSTEAD OF triggers, and AfterRow queues the
//     AFTER ROW triggers.
//  3. EndStatement queues the AFTER STATEMENT triggers.
//  4. FireAfter fires what is queued, once unique keys and foreign keys have been enforced. It hands
//     the events of deferred constraint triggers to the transaction instead.
//
// Fold replaces simple BEFORE ROW triggers by expressions, so that they need not be fired at all.
//
// No statement fires an asynchronous trigger. Package event/asynctrigger reads the committed changes
// later, and passes each to FireCommitted.
//
// The package does not interpret functions. It calls PL/pgSQL through fn.Routines, and implements
// only the built-in trigger functions itself. A Queue is not safe for concurrent use.
package trigger
