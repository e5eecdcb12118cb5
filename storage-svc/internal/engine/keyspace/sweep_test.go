package keyspace

import (
	"fmt"
	"testing"

	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/object"
)

// A transaction deletes a and creates b. It commits just before the Store's nth lock check, and
// another transaction may take the locks immediately.
func TestWhoSweepsSeesATransactionWholeOrNotAtAll(t *testing.T) {
	for _, c := range []struct {
		unit          []string
		before, after string
	}{
		{[]string{"dbsize"}, ":1\r\n", ":1\r\n"},
		{[]string{"keys *"}, "*1\r\n$1\r\na\r\n", "*1\r\n$1\r\nb\r\n"},
		{[]string{"keys a", "keys b"}, "*1\r\n$1\r\na\r\n*0\r\n", "*0\r\n*1\r\n$1\r\nb\r\n"},
	} {
		for i := range 12 {
			nth, relocked := 1+i/2, i%2 == 1
			t.Run(fmt.Sprint(c.unit, nth, relocked), func(t *testing.T) {
				h := newTestHost(t, 1<<20)
				h.do("set a 1")
				h.expect("dbsize", ":1")
				h.lend("a", "b")
				h.looking = func() {
					if nth--; nth == 0 {
						h.commit("a", []byte{})
						h.commit("b", (&object.Object{Bytes: []byte("1")}).Append(nil))
						h.locks[string(h.head("a"))], h.locks[string(h.head("b"))] = relocked, relocked
					}
				}
				got, array := string(h.run(true, turn(keyspace.Atomic, c.unit...))[0].Replies), fmt.Sprintf("*%d\r\n", len(c.unit))
				if got != array+c.before && got != array+c.after {
					t.Errorf("got %q, want %q or %q", got, array+c.before, array+c.after)
				}
			})
		}
	}
}
