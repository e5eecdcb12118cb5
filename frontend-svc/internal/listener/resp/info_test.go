package resp

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/schema/plan"
)

func TestInfoDoesNotWaitUntilKeysAreCounted(t *testing.T) {
	s := start(t)
	p, tick := s.connect(t), time.Tick(10*time.Millisecond)
	s.intercept(func(*plan.KeyspaceRun) ([]byte, error) {
		<-tick
		o := keyspace.Outcome{Stop: keyspace.SendUnbatched}
		return o.Close(make([]byte, keyspace.OutcomeHead), 0), nil
	})
	began := time.Now()
	p.send("INFO")
	if got := p.next(); !strings.Contains(got, "loading:0") || time.Since(began) >= batchTimeout {
		t.Errorf("after %v INFO says %q", time.Since(began), got)
	}
	s.intercept(nil)
	p.want("SET k v;GET k", "+OK", "$1 v")
}

func TestAClientHasRedisFieldsInTheirOrder(t *testing.T) {
	p := start(t).connect(t)
	p.send("CLIENT INFO")
	const want = " id addr laddr fd name age idle flags db sub psub ssub multi qbuf qbuf-free argv-mem multi-mem rbs rbp " +
		"obl oll omem tot-mem events cmd user redir resp "
	if got := regexp.MustCompile(`=\S*`).ReplaceAllString(p.next(), ""); !strings.Contains(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestInfoDoesNotWaitForALeader(t *testing.T) {
	s := start(t)
	p, began := s.connect(t), time.Now()
	s.stuck.Store(true)
	p.send("INFO")
	if got := p.next(); !strings.Contains(got, "loading:0") || time.Since(began) >= batchTimeout/2 {
		t.Errorf("after %v INFO says %q", time.Since(began), got)
	}
}
