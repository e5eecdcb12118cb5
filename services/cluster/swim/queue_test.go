package swim

import (
	"fmt"
	"testing"

	"nodedb.internal/services/rpc/wire"
)

func about(name string, counter uint64) wire.SwimUpdate {
	return wire.SwimUpdate{Contact: &wire.SwimContact{Member: name}, State: Alive, Incarnation: wire.Incarnation{Counter: counter}}
}

func names(us []wire.SwimUpdate) (s string) {
	for _, u := range us {
		s += fmt.Sprintf("%s%d ", u.Contact.Member, u.Incarnation.Counter)
	}
	return s
}

func TestNewsIsSpreadRarestFirst(t *testing.T) {
	var q queue
	u := about("a", 1)
	size := u.Size()
	q.put(u)
	q.put(about("b", 1))
	q.put(about("c", 1))
	for i, want := range []string{"c1 b1 ", "a1 c1 ", "a1 b1 ", "a1 b1 ", "c1 ", ""} {
		if got := names(q.appendUpdates(nil, 2*size, 3)); got != want {
			t.Errorf("message %d: got %q, want %q", i, got, want)
		}
	}
	if q.len() != 0 || q.held != 0 {
		t.Errorf("%d updates are left, %d held", q.len(), q.held)
	}
}

func TestNewerNewsReplacesOlder(t *testing.T) {
	var q queue
	q.put(about("a", 1))
	q.put(about("b", 1))
	q.put(about("a", 2))
	if got := names(q.appendUpdates([]wire.SwimUpdate{about("b", 9)}, 1000, 2)); got != "b9 a2 " { // the queued update about b is skipped
		t.Errorf("got %q", got)
	}
	if got := names(q.appendUpdates(nil, 1000, 2)); got != "a2 b1 " && got != "b1 a2 " {
		t.Errorf("got %q", got)
	}
	if q.len() != 0 {
		t.Errorf("%d updates are left", q.len())
	}
	for i := range uint64(10_000) {
		q.put(about("a", i))
	}
	if q.held > 100 || q.len() != 1 {
		t.Errorf("%d updates are held for %d members", q.held, q.len())
	}
}
