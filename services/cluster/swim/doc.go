// Package swim is the cluster's failure detector. It tracks which processes are members, which are
// alive, and which process reported each state. Its results are only hints: they change routing and
// trigger decisions, but Raft decides ownership.
//
// A Core is the state machine of one member, without goroutines, sockets or a clock. Its driver
// calls Step with an input and the current time, sends the messages that Step returns, and calls
// Step with a Tick at the time that Next returns. The driver also supplies the randomness, so a run
// is exactly reproducible, which package sim relies on. Only one goroutine may use a Core.
//
// # Protocol
//
// In each interval a member pings one other member, in an order that it shuffles after each round.
// If no Ack arrives within the timeout, it asks helpers (PingReq) to ping the target indirectly. If
// the interval ends without an Ack, the target becomes a suspect, and it is declared dead unless
// the suspicion is refuted in time. Updates are piggybacked on all messages, and pending updates
// are also sent in Gossip messages to a few members every 200 ms. Each member sends an update mult
// * ceil(log10(n+1)) times. Periodically, two members exchange their full member lists (Sync,
// Synced).
//
// Every update carries the member's incarnation, which consists of its boot epoch and a counter.
// The epoch is durable before the member sends anything. Only the member itself increases its
// incarnation, to refute a suspicion or to change its contact data. A higher incarnation wins. At
// the same incarnation, the precedence is Alive < Suspect < Dead < Left. Left is final for an
// epoch. A member that was declared dead is told so when it makes contact or is probed again (see
// Rejoining), and refutes it.
//
// Messages do not name their sender. The driver takes the name from the connection's certificate.
//
// # Lifeguard
//
// Rules enables each of these refinements separately:
//
//   - LHAProbe: a member that gets no responses assumes that it may be at fault itself. Missing
//     Acks and Nacks, and having to refute a suspicion, raise its health score, which lengthens its
//     interval and timeout.
//   - LHASuspicion: the suspicion timeout starts at max = 6 * min and falls as C other members
//     confirm the suspicion: max - (max-min) * ln(C+1)/ln(k+1), where k = mult - 2 and min = mult *
//     max(1, log10 n) * interval.
//   - Buddy: a ping to a suspect tells it that it is suspected.
//   - Pauses (not part of Lifeguard): time during which this member was paused does not count
//     against others. A late Step moves all deadlines by the delay.
//   - Patience (not part of Lifeguard): a member whose score is at least half of the maximum gives
//     every suspect the longest timeout, so that an isolated member is slow to declare others dead.
//
// In a cluster that is too small for confirmations, the timeout is min, or max while the health
// score is above zero.
//
// # Rejoining
//
// Dead members, and roster members that are still unknown, are retried with a backoff, one per
// interval. A dead member gets a ping that says it is dead, and an unknown member gets a Sync. A
// partitioned cluster therefore heals by itself. A Dead state in a Sync is treated only as a
// suspicion, which a live member refutes.
//
// Sources: Das, Gupta, Motivala: SWIM, 2002; Dadgar, Phillips, Currey: Lifeguard, 2017
// (arXiv:1707.00788).
package swim
