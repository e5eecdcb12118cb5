package model

import "errors"

// Errors, classified by what the caller may conclude from them. Each corresponds to a dberr code.
var (
	errDeadline  = errors.New("deadline passed")
	errUnknown   = errors.New("the outcome is unknown")                     // dberr.StatementCompletionUnknown
	errNotLeader = errors.New("not the leader; nothing was done")           // dberr.NotLeader, NoLeader
	errMoved     = errors.New("other epoch; nothing was done")              // dberr.ShardMoved
	errNotWhole  = errors.New("the shard lacks a part of the write buffer") // dberr.SerializationFailure
	errConflict  = errors.New("concurrent update")                          // dberr.SerializationFailure
	errAborted   = errors.New("the transaction was aborted")                // dberr.SerializationFailure
	errBlocked   = errors.New("the row is locked")                          // *blocked
	errLockWait  = errors.New("lock timeout")                               // dberr.LockNotAvailable
	errCheck     = errors.New("the check failed")                           // dberr.UniqueViolation and the like
	errFuture    = errors.New("the timestamp has not been issued yet")      // dberr.InvalidParameterValue
	errTooOld    = errors.New("versions of that time are removed")          // dberr.SnapshotTooOld
	errSettled   = errors.New("the statement already has an outcome")       // dberr.TooOld
	errInternal  = errors.New("an invariant was violated")                  // dberr.Internal
)

// isRetryable reports whether err is transient and proves that the request had no effect. It mirrors
// router.IsRetryable.
func isRetryable(err error) bool { return errors.Is(err, errNotLeader) || errors.Is(err, errMoved) }

// wire is the network between hosts.
type wire struct {
	cuts map[[2]*host]Time // the time until which each link is partitioned
}

func (m *Model) cutLink(a, b *host, until Time) {
	m.net.cuts[[2]*host{a, b}], m.net.cuts[[2]*host{b, a}] = until, until
}

// messageDelay returns a message's random latency, or -1 if the message is lost.
func (m *Model) messageDelay(from, to *host) Time {
	if m.net.cuts[[2]*host{from, to}] > m.now {
		return -1
	}
	switch n := m.rng.IntN(1000); {
	case m.calm:
		return m.randomBetween(100*us, 300*us)
	case n < m.mix.lost:
		return -1
	case n < m.mix.lost+m.mix.late:
		return m.randomBetween(ms, 280*ms) // long after the sender has timed out
	case n < m.mix.lost+m.mix.late+95:
		return m.randomBetween(ms, 20*ms)
	}
	return m.randomBetween(100*us, 1200*us)
}

// requestLife is the maximum age at which a request is still evaluated.
const requestLife = 300 * ms

// call runs f on another host and returns its response. If the response does not arrive in time,
// the outcome is unknown. twice allows the network to deliver the request a second time.
func (m *Model) call(p *proc, to *host, twice bool, f func(q *proc) (any, error)) (any, error) {
	answer := &signal{}
	life := min(p.deadline, m.now+requestLife)
	deliver := func() {
		d := m.messageDelay(p.host, to)
		if d < 0 {
			return
		}
		m.scheduleAt(m.now+d, func() {
			if m.now > life {
				return
			}
			m.spawn(to, life, func(q *proc) {
				val, err := f(q)
				if back := m.messageDelay(to, p.host); back >= 0 {
					m.scheduleAt(m.now+back, func() { answer.fire(val, err) })
				}
			})
		})
	}
	deliver()
	if twice && !m.calm && m.chance(30) {
		deliver()
	}
	val, err := p.awaitUntil(answer, min(p.deadline, m.now+m.responseTimeout()))
	if err == errDeadline && !answer.fired {
		return nil, errUnknown
	}
	return val, err
}

// responseTimeout returns how long a caller waits for a response.
func (m *Model) responseTimeout() Time {
	if m.calm {
		return 2000 * ms
	}
	return m.randomBetween(10*ms, 120*ms)
}
