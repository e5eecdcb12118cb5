package resp

import (
	"context"
	"fmt"
	"io"
	"net"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

// Each case opens a new connection and sends all its lines in one write.
func TestConversations(t *testing.T) {
	s, id := start(t), regexp.MustCompile(`id :\d+`)
	datadriven.RunTest(t, "testdata/conversations", func(t *testing.T, d *datadriven.TestData) string {
		p := s.dialWithoutLogin(t)
		if d.Cmd != "stranger" {
			p.want("AUTH "+d.Cmd+" pencil", "+OK")
		}
		p.send(d.Input + ";QUIT")
		var replies []string
		for reply := p.next(); reply != "closed" && reply != "silent"; reply = p.next() {
			replies = append(replies, id.ReplaceAllString(reply, "id :ID"))
		}
		return strings.TrimSuffix(strings.Join(replies, "\n"), "+OK")
	})
}

func TestTurnsThatWaitAreOneBatch(t *testing.T) {
	s := start(t)
	arrived, pass := make(chan int, 100), make(chan struct{}, 1)
	passAll := sync.OnceFunc(func() { close(pass) })
	defer passAll()
	s.intercept(func(op *plan.KeyspaceRun) ([]byte, error) {
		if op.Writes {
			turns := 0
			for rest := op.Batch; len(rest) > 0; turns++ {
				_, rest, _ = keyspace.NextSegment(rest)
			}
			arrived <- turns
			<-pass
		}
		return nil, nil
	})
	var peers []*peer
	for i := range maxInFlight + 10 {
		peers = append(peers, s.connect(t))
		if peers[i].send(fmt.Sprintf("SET k%d %[1]d;GET k%[1]d", i)); i < maxInFlight { // each is sent immediately, in its own batch
			receive(t, arrived)
		}
	}
	q := &s.listener.queuesFor(queueKey{10, 30001}).writes
	await(t, "ten wait", func() bool {
		q.mu.Lock()
		defer q.mu.Unlock()
		return len(q.waiting) == 10
	})
	killer := s.connect(t)
	killer.want("GET k0", "$-1") // reads do not wait for the writes
	// Kill the first waiting client. It must leave out its own segment but still send those of the
	// others.
	q.mu.Lock()
	var gone *peer
	for i, p := range peers {
		if strings.HasSuffix(string(q.waiting[0].Commands), fmt.Sprintf("k%d", i)) {
			gone = p
		}
	}
	q.mu.Unlock()
	killer.want("CLIENT KILL "+gone.LocalAddr().String(), "+OK")
	pass <- struct{}{}
	if turns := receive(t, arrived); turns != 9 {
		t.Errorf("the next batch has %d turns, want 9", turns)
	}
	passAll()
	for i, p := range peers {
		if p == gone {
			p.want("", "closed")
			killer.want(fmt.Sprint("EXISTS k", i), ":0")
		} else {
			p.want("", "+OK", fmt.Sprintf("$%d %d", len(fmt.Sprint(i)), i))
		}
	}
}

func TestLongRepliesHoldUpNoOthers(t *testing.T) {
	s := start(t)
	p := s.connect(t)
	p.Write(multibulk("SET", "long", strings.Repeat("v", batchBytes)))
	p.want("", "+OK")
	var greedy []*peer
	for range maxInFlight + 1 {
		g := s.connect(t)
		g.want("GET long", "$1048576")
		greedy = append(greedy, g)
	}
	arrived, pass := make(chan struct{}, len(greedy)), make(chan struct{})
	defer close(pass)
	s.intercept(func(op *plan.KeyspaceRun) ([]byte, error) {
		if strings.Contains(string(op.Batch), "long") {
			arrived <- struct{}{}
			<-pass
		}
		return nil, nil
	})
	for _, g := range greedy {
		g.send("GET long")
	}
	for range maxInFlight {
		receive(t, arrived)
	}
	p.want("GET short", "$-1")
}

// permitted makes the server answer every request that lacks the AllowLargeReply flag with Long,
// and call f for the others.
func (s *server) permitted(f func()) {
	s.intercept(func(op *plan.KeyspaceRun) (answer []byte, _ error) {
		for rest := op.Batch; len(rest) > 0; {
			var turn keyspace.Segment
			if turn, rest, _ = keyspace.NextSegment(rest); op.Unbatched && turn.Flags&keyspace.AllowLargeReply != 0 {
				f()
			} else {
				answer = keyspace.Outcome{Stop: keyspace.Long}.Append(answer)
			}
		}
		return answer, nil
	})
}

func TestFewLongRepliesAreUnderWay(t *testing.T) {
	s := start(t)
	var peers []*peer
	for range 4 * maxLargeReplies {
		peers = append(peers, s.connect(t))
	}
	arrived, pass := make(chan struct{}, len(peers)), make(chan struct{})
	s.permitted(func() {
		arrived <- struct{}{}
		<-pass
	})
	for _, p := range peers {
		p.send("GET k")
	}
	for range maxLargeReplies {
		receive(t, arrived)
	}
	if len(s.listener.largeReplySlots) != maxLargeReplies || len(arrived) > 0 {
		t.Errorf("%d permits are out, and %d more replies are under way", len(s.listener.largeReplySlots), len(arrived))
	}
	close(pass)
	for _, p := range peers {
		p.want("", "$-1")
	}
}

func TestWhoWaitsHasNoPermit(t *testing.T) {
	s := start(t, func(c *Config) { c.ReplyMemory = 1 << 20 })
	deaf, blocked := s.connect(t), s.connect(t)
	deaf.want("SETRANGE k 16000000 v", ":16000001")
	s.permitted(func() {})
	deaf.send("GET k")
	blocked.send("BLPOP q 0")
	await(t, "both wait without one", func() bool {
		return s.listener.spools.bytes.Load() > 1<<20 && s.listener.blocked.Load() == 1 && len(s.listener.largeReplySlots) == 0
	})
}

func TestWhatStopsATurn(t *testing.T) {
	s := start(t)
	p := s.connect(t)
	type step struct {
		stop keyspace.Stop
		err  error
	}
	for _, c := range []struct {
		name, commands string
		steps          []step
		sent           string
		replies        []string
	}{
		{"again", "INCR a;INCR a", []step{{stop: keyspace.Resend}}, "2 2", []string{":1", ":2"}},
		{"alone", "INCR b;INCR b;INCR b", []step{{stop: keyspace.SendUnbatched}}, "3 1! 2", []string{":1", ":2", ":3"}},
		{"alone, and fails", "INCR c;INCR c", []step{{stop: keyspace.SendUnbatched}, {err: dberr.New(dberr.LockNotAvailable, "locked")}},
			"2 1! 1", []string{"-TRYAGAIN locked", ":1"}},
		{"a transaction is one unit", "MULTI;INCR d;INCR d;EXEC", []step{{stop: keyspace.SendUnbatched}},
			"2 2!", []string{"+OK", "+QUEUED", "+QUEUED", "*2 :1 :2"}},
		{"another version of the keyspace", "INCR e", []step{{err: dberr.New(dberr.SchemaChanged, "old")}, {err: dberr.New(dberr.SchemaChanged, "old")}},
			"1 1 1", []string{":1"}},
		{"a lost write is not sent again", "GET f;INCR f", []step{{err: dberr.Wrap(dberr.SchemaChanged, dberr.StatementCompletionUnknown, "lost")}},
			"2", []string{"-UNKNOWN", "-UNKNOWN"}},
		{"a lost read may be", "GET f", []step{{err: dberr.New(dberr.ConnectionFailure, "lost")}}, "1", []string{"-TRYAGAIN"}},
		{"a malformed response", "INCR f", []step{{stop: keyspace.Finished}}, "1", []string{"-UNKNOWN"}},
		{"no other address", "GET f", []step{{err: dberr.New(dberr.NotLeader, "not here")}}, "1", []string{"-TRYAGAIN"}},
	} {
		sent := make(chan string, 10)
		s.intercept(func(op *plan.KeyspaceRun) ([]byte, error) {
			turn, _, _ := keyspace.NextSegment(op.Batch)
			n := 0
			for rest := turn.Commands; len(rest) > 0; n++ {
				_, rest, _ = keyspace.NextCommand(rest, nil)
			}
			sent <- fmt.Sprint(n, map[bool]string{true: "!"}[op.Unbatched])
			if i := len(sent) - 1; i < len(c.steps) {
				return keyspace.Outcome{Stop: c.steps[i].stop}.Append(nil), c.steps[i].err
			}
			return nil, nil
		})
		p.want(c.commands, c.replies...)
		var all []string
		for len(sent) > 0 {
			all = append(all, <-sent)
		}
		if got := strings.Join(all, " "); got != c.sent {
			t.Errorf("%s: batches of %q commands, want %q", c.name, got, c.sent)
		}
	}
}

func TestBlocking(t *testing.T) {
	s := start(t)
	p, other := s.connect(t), s.connect(t)
	blocked := func(n int64) {
		await(t, fmt.Sprint(n, " are blocked"), func() bool { return s.listener.blocked.Load() == n })
	}
	p.want("BLPOP q 0.01;PING", "*-1", "+PONG")
	// Replies before the blocking command are written, and commands that arrive while it blocks run
	// afterwards.
	p.want("INCR n;BLPOP q 0;ECHO behind", ":1")
	p.send("INCR n")
	other.want("RPUSH q job", ":1")
	p.want("", "*2 $1 q $3 job", "$6 behind", ":2")

	p.send("BLPOP q 0")
	blocked(1)
	p.Close()
	blocked(0)
	other.want("RPUSH q kept;LLEN q", ":1", ":1")

	other.send("BLPOP none 0")
	blocked(1)
	s.listener.Leave(context.Background())
	other.want("", "closed")
}

func TestOneCreatesADatabase(t *testing.T) {
	s := start(t)
	var peers []*peer
	for range 20 {
		peers = append(peers, s.connect(t))
	}
	before := s.catalog.Current().Version
	for _, p := range peers {
		p.send("SELECT 5;INCR n")
	}
	for _, p := range peers {
		p.want("", "+OK", ":")
	}
	if peers[0].want("GET n", "$2 20"); s.catalog.Current().Version != before+1 {
		t.Error("it was created more than once")
	}
}

func TestSubscribersThatMayMissSomethingAreCutOff(t *testing.T) {
	s := start(t)
	slow, quick, plain := s.connect(t), s.connect(t), s.connect(t)
	slow.want("SUBSCRIBE news", "*3")
	quick.want("PSUBSCRIBE n*", "*3")
	h := &s.listener.hub
	h.mu.Lock()
	f := h.feed
	h.mu.Unlock()
	m := keyspace.Message{Keyspace: 30001, Channel: []byte("news"), Payload: make([]byte, 256<<10)}
	for i := 0; s.listener.Sessions() == 3 && i < 4*maxLag/len(m.Payload); i++ {
		h.distribute(f, h.view(), m)
		quick.want("", "*4 $8 pmessage $2 n* $4 news")
	}
	await(t, "the slow one is gone", func() bool { return s.listener.Sessions() == 2 })
	close(s.lost)
	quick.want("", "closed")
	plain.want("PING", "+PONG")
}

func TestAPatternThatTakesLongCostsItsSubscriber(t *testing.T) {
	s := start(t)
	costly, plain := s.connect(t), s.connect(t)
	costly.want("PSUBSCRIBE *["+strings.Repeat("b", 1000)+"]", "*3")
	plain.want("PSUBSCRIBE *[0-9a-z]", "*3")
	h := &s.listener.hub
	h.mu.Lock()
	f := h.feed
	h.mu.Unlock()
	h.distribute(f, h.view(), keyspace.Message{Keyspace: 30001, Channel: []byte(strings.Repeat("a", 100))})
	plain.want("", "*4 $8 pmessage")
	costly.want("", "closed")
}

func TestAMessageOfAKeyspaceThatIsNotKnownCutsOff(t *testing.T) {
	s := start(t)
	p, h := s.connect(t), &s.listener.hub
	p.want("SUBSCRIBE news", "*3")
	h.mu.Lock()
	f := h.feed
	h.mu.Unlock()
	h.distribute(f, h.view(), keyspace.Message{Keyspace: 40000, Channel: []byte("news")})
	p.want("", "closed")
}

func TestNothingIsPoppedForWhoHasLeftWhileThereWasNoLeader(t *testing.T) {
	s := start(t)
	p, other := s.connect(t), s.connect(t)
	other.want("RPUSH q job", ":1")
	s.intercept(func(op *plan.KeyspaceRun) ([]byte, error) { return keyspace.DeferredResponse(op.Batch) })
	p.send("BRPOP q 0")
	p.Close()
	began := time.Now()
	await(t, "it is gone", func() bool { return s.listener.Sessions() == 1 })
	if s.intercept(nil); time.Since(began) >= batchTimeout {
		t.Error("it was sent again to the end")
	}
	other.want("LLEN q", ":1")
}

func TestWhoHasLeftWhileThereWasNoLeaderDoesNotComeAlone(t *testing.T) {
	s := start(t)
	p, other := s.connect(t), s.connect(t)
	other.want("RPUSH q job", ":1")
	s.intercept(func(*plan.KeyspaceRun) ([]byte, error) {
		s.intercept(nil)
		p.Close()
		<-time.After(pollTime) // simulates waiting for a leader
		return keyspace.Outcome{Stop: keyspace.SendUnbatched}.Append(nil), nil
	})
	io.WriteString(p, "BRPOP q 0\r\n")
	await(t, "it is gone", func() bool { return s.listener.Sessions() == 1 })
	other.want("LLEN q", ":1")
}

func TestWhoHasLeftWhileWaitingForAPermitTakesNothing(t *testing.T) {
	s := start(t)
	p, other := s.connect(t), s.connect(t)
	other.want("RPUSH q job", ":1")
	for range maxLargeReplies {
		s.listener.largeReplySlots <- struct{}{}
	}
	refused := make(chan struct{})
	s.intercept(func(*plan.KeyspaceRun) ([]byte, error) {
		s.intercept(nil)
		close(refused)
		return keyspace.Outcome{Stop: keyspace.Long}.Append(nil), nil
	})
	p.send("BRPOP q 0")
	receive(t, refused)
	<-time.After(pollTime) // simulates waiting for other clients' large replies
	p.Close()
	<-s.listener.largeReplySlots
	await(t, "it is gone", func() bool { return s.listener.Sessions() == 1 })
	other.want("LLEN q", ":1")
}

func TestWhoHasClosedItsSideHasTheCommandsBeforeAPop(t *testing.T) {
	s := start(t)
	p, other := s.connect(t), s.connect(t)
	other.want("RPUSH q job", ":1")
	s.intercept(func(*plan.KeyspaceRun) ([]byte, error) {
		s.intercept(nil)
		p.Conn.(*net.TCPConn).CloseWrite()
		return keyspace.Outcome{Stop: keyspace.Resend}.Append(nil), nil
	})
	io.WriteString(p, "SET a 1\r\nBRPOP q 0\r\nSET b 1\r\n")
	p.want("", "+OK", "closed")
	other.want("EXISTS a b;LLEN q", ":1", ":1")
}

func TestAUserWhoOnlyReads(t *testing.T) {
	s := start(t)
	snap := s.catalog.Current()
	user := &catalog.User{ID: 20001, Name: "bob", Superuser: true, SCRAM: pencil, Settings: []string{"default_transaction_read_only=on"}}
	s.catalog.Put(catalog.Edit(snap).PutUser(user).Snapshot(snap.Version + 1))
	s.dialWithoutLogin(t).want("AUTH bob pencil;SET a 1;GET a;FLUSHALL;EVAL return 0;EVALSHA x 0;PUBLISH c m;MULTI;DEL a;EXEC",
		"+OK", "-READONLY", "$-1", "-READONLY", "-READONLY", "-READONLY", ":0", "+OK", "-READONLY", "-EXECABORT")
}

func TestScriptsOfEvalLeaveLoadedOnesAlone(t *testing.T) {
	var s scripts
	loaded, _ := s.compileAndCache(&s.loaded, []byte("return 0"))
	first, _ := s.compileAndCache(&s.seen, []byte("return 1"))
	var last digest
	for i := range scriptMemory>>20 + 1 {
		last = digest{byte(i)}
		s.seen.put(last, fmt.Appendf(make([]byte, 512<<10), "%d", i))
	}
	has := func(d digest) bool { return s.get(fmt.Appendf(nil, "%X", d)) != nil }
	if !has(loaded) || has(first) || !has(last) || s.seen.bytes > scriptMemory {
		t.Errorf("loaded %v, first %v, last %v, in %d bytes", has(loaded), has(first), has(last), s.seen.bytes)
	}
}

// BenchmarkTurn measures the listener's cost for GETs from 50 clients. The fake gateway returns a
// prepared response.
func BenchmarkTurn(b *testing.B) {
	for _, depth := range []int{1, 16} {
		b.Run(fmt.Sprint("pipeline=", depth), func(b *testing.B) {
			s := start(b)
			turn, replies := []byte(strings.Repeat(string(multibulk("GET", "key:000000012345")), depth)), strings.Repeat("$-1\r\n", depth)
			done := depth * len(keyspace.AppendCommand(nil, "GET", "key:000000012345"))
			answer := []byte(strings.Repeat(string(keyspace.Outcome{Done: done, Replies: []byte(replies)}.Append(nil)), 100))
			s.intercept(func(*plan.KeyspaceRun) ([]byte, error) { return answer, nil })
			var left atomic.Int64
			left.Store(int64(b.N))
			ended := make(chan struct{})
			var peers []*peer
			for range 50 {
				peers = append(peers, s.connect(b))
			}
			b.ReportAllocs()
			b.ResetTimer()
			for _, p := range peers {
				go func() {
					for buf := make([]byte, len(replies)); left.Add(-1) >= 0; {
						p.Write(turn)
						p.Read(buf)
					}
					ended <- struct{}{}
				}()
			}
			for range peers {
				<-ended
			}
		})
	}
}

func TestADoorThatStopsAnswersWhatItHasDone(t *testing.T) {
	s := start(t)
	p, other := s.connect(t), s.connect(t)
	const size = 1 << 20 // most of it is still in the listener's socket when that is closed
	p.Write(multibulk("SET", "k", strings.Repeat("v", size)))
	p.want("", "+OK")
	release := s.detain(p, "GET k;INCR n")
	p.send("INCR n") // the listener never reads this command
	go s.listener.Leave(t.Context())
	other.want("", "closed")
	release()
	replies, err := io.ReadAll(p)
	if len(replies) < size || !strings.HasSuffix(string(replies), "v\r\n:1\r\n") || err != nil {
		t.Errorf("got %d bytes and %v, want both replies and the end", len(replies), err)
	}
}
