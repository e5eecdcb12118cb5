package keyspaces

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// expiry sets keys with a TTL and keeps reading them until long after they expire.
type expiry struct {
	lives []*life
	next  int
}

// life tracks a key whose SET was acknowledged.
type life struct {
	key     string
	ends    time.Time // the earliest expiry, counted from before the SET was sent
	expired bool      // a read found the key expired
}

// rounding is how early a key may expire because clocks count whole milliseconds.
const rounding = 2 * time.Millisecond

// checkRead checks the result of a read of the key that returned at the given time.
func (l *life) checkRead(there bool, at time.Time) error {
	switch early := l.ends.Sub(at); {
	case there && l.expired:
		return fmt.Errorf("%s was expired and is back", l.key)
	case there && -early > progressTimeout:
		return fmt.Errorf("%s is there %v after its end", l.key, -early)
	case !there && early > rounding:
		return fmt.Errorf("%s has expired %v early", l.key, early)
	}
	l.expired = !there
	return nil
}

func (*expiry) setup(*client) error    { return nil }
func (e *expiry) clients() []operation { return []operation{e.runOperation} }

func (e *expiry) runOperation(_ context.Context, c *client) error {
	const watched = 100
	if len(e.lives) == watched {
		if i := c.rng.IntN(watched); e.lives[i].expired {
			e.lives = slices.Delete(e.lives, i, i+1)
		}
		return e.check(c)
	}
	e.next++
	ms := 1 + c.rng.IntN(40<<c.rng.IntN(8)) // some keys outlive a leader
	l := &life{key: fmt.Sprint("expiring:", e.next), ends: time.Now().Add(time.Duration(ms) * time.Millisecond)}
	if err := c.do("SET", l.key, "", "PX", ms).err; err != nil {
		return err
	}
	e.lives = append(e.lives, l)
	return e.check(c)
}

func (e *expiry) check(c *client) error {
	get := []string{"MGET"}
	for _, l := range e.lives {
		get = append(get, l.key)
	}
	r := c.send(get)
	now := time.Now()
	for i := 0; i < len(r.items) && r.err == nil; i++ {
		r.err = e.lives[i].checkRead(!r.items[i].null, now)
	}
	return r.err
}
