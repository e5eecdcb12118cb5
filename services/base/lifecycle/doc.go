// Package lifecycle orders the startup and shutdown of a process.
//
// A Sequencer runs startup as a sequence of phases. Each phase has any number of named gates, which
// are conditions that it waits for. A phase passes when the previous phase has passed and all its
// gates have fired. Waiters are woken without polling. If a gate fails, or is dropped before it
// fires, startup fails and every waiter receives the gate's name and the cause.
//
// A Bus runs shutdown as a sequence of phases in roughly the reverse order, each with a time limit
// called its budget. Long-running tasks are asked to stop when their phase begins. A task that
// exceeds the budget is canceled and listed in the Report, and the next phase starts. The phase
// that syncs the log is never skipped.
//
// A process has one Sequencer and one Bus, however many services it runs. Both are safe for
// concurrent use. They use only package time, so that testing/synctest can run them in virtual
// time.
package lifecycle
