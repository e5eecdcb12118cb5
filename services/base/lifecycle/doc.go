// Package lifecycle orders how a process comes up and goes down.
//
// Startup is a Sequencer: a row of phases, each with any number of named gates.
// A phase passes when every gate of it has fired and the phase before it has
// passed; nobody polls. A gate that fails, or is dropped without having fired,
// fails startup, and every waiter learns its name and cause.
//
// Shutdown is a Bus: phases in reverse, each with a budget. Lasting tasks are
// told to stop when their phase begins; one that outstays the budget is
// cancelled, named in the Report, and the next phase starts. The log's fsync
// always happens.
//
// One process has one Sequencer and one Bus, however many services share it.
// Both are safe for concurrent use. Time comes from package time only, so that
// testing/synctest can run them in virtual time.
package lifecycle
