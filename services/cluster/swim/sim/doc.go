// Package sim runs whole clusters of package swim in virtual time: one event heap,
// seeded randomness, no goroutine. The same settings give the same trace, byte by
// byte.
//
// A World simulates a network with packet loss, delays and partitions, and members that crash, restart
// and pause. Messages to a paused member are queued, and it reads them in order when it resumes. There
// are two ways to pause:
//
//   - Stopped: the process does not run, as under SIGSTOP or without a core to run
//     on. When it wakes all its timers are due; they come before what waits to be
//     read.
//   - Muted: its messages wait, those that it sends too, while its timers run. This
//     is how the Lifeguard paper made members slow.
//
// The experiments (ProbeLoss, Detection, Dissemination, Ablation, Heal) reproduce
// what the papers claim; `nodedb swim-sim` prints them, docs/internals/swim.md shows them.
//
// A World belongs to one goroutine.
package sim
