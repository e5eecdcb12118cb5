// Package swim is the cluster's failure detector: who is a member, who lives, and
// who says so. It only hints: it moves routes and starts decisions, and Raft decides
// who owns what.
//
// A Core is the state machine of one member: no goroutine, socket or clock.
// Whoever drives it calls Step with what happened and the time, sends what it
// returns, and calls Step with a Tick when Next says so. Its randomness is the
// caller's too, so that a run can be repeated byte by byte; package sim does so. A
// Core belongs to one goroutine.
//
// # Protocol
//
// Once an interval a member pings another, in an order that it shuffles after each
// round. Without an Ack within the timeout it asks helpers (PingReq) to ping in its
// stead. If the interval ends without any Ack the target becomes suspect, and dead
// if nobody refutes that in time. News travels on all messages, and in Gossip to a
// few members each 200 ms while there is any: mult * ceil(log10(n+1)) times from
// each member. Now and then two members exchange all they know (Sync, Synced).
//
// What is said of a member carries its incarnation: the epoch of its boot, which is
// durable before the member says anything, and a counter. Only the member itself
// raises it, which it does to refute and when what it says of itself changes. A
// higher incarnation wins; at the same one Alive < Suspect < Dead < Left. Left is
// final for an epoch. The dead are told so when they are heard of (and rejoined, see
// below), and refute it.
//
// Messages do not name their sender: the connection's certificate does, and the
// driver passes that name on.
//
// # Lifeguard
//
// Rules turns each of these on and off:
//
//   - LHAProbe: a member that fails to hear others doubts itself: missing Acks and
//     Nacks and having to refute raise its health score, which stretches its
//     interval and timeout.
//   - LHASuspicion: the suspicion timeout starts at max = 6 * min and falls as
//     C others confirm: max - (max-min) * ln(C+1)/ln(k+1), where k = mult - 2 and
//     min = mult * max(1, log10 n) * interval.
//   - Buddy: a ping to a suspect tells it so.
//   - Pauses (not Lifeguard's): while a member itself does not run, nobody's
//     silence counts. A Step that comes late moves all deadlines by the gap.
//   - Patience (not Lifeguard's): a member whose score is at least half of the worst
//     gives every suspect the longest timeout: who hears nobody buries nobody soon.
//
// In clusters in which there are too few to confirm, the timeout is min, and max
// while the score is bad.
//
// # Rejoining
//
// The dead, and those of the roster that are not known, are tried again with a
// backoff, one an interval: a ping that says Dead to the one, a Sync to the other.
// So a cluster that was split finds together by itself. What Sync says of the dead
// is taken as a suspicion, which the living refute.
//
// Sources: Das, Gupta, Motivala: SWIM, 2002; Dadgar, Phillips, Currey: Lifeguard,
// 2017 (arXiv:1707.00788).
package swim
