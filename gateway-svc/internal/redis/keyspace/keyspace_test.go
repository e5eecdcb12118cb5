package keyspace

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/command"
	"nodedb.internal/services/rpc/idempotency"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/testkit/seed"
)

// turnOf builds a segment from command lines. A line "MULTI" makes it atomic.
func turnOf(lines ...string) (t keyspace.Segment) {
	for _, line := range lines {
		if line == "MULTI" {
			t.Flags |= keyspace.Atomic
		} else {
			t.Commands = keyspace.AppendCommand(t.Commands, strings.Split(line, " ")...)
		}
	}
	return t
}

func (s *shards) request(alone bool, turns ...keyspace.Segment) *wire.KeyspaceRequest {
	op := &plan.KeyspaceRun{Table: plan.Table{ID: s.keyspace.ID}, Writes: true, Unbatched: alone}
	for _, t := range turns {
		op.Batch = t.Append(op.Batch)
	}
	return &wire.KeyspaceRequest{Op: op, User: owner}
}

// runAsListener executes segments as the listener does, and returns the replies of each. A blocking command
// times out immediately.
func (s *shards) runAsListener(t *testing.T, turns ...keyspace.Segment) []string {
	t.Helper()
	turns, replies := slices.Clone(turns), make([]string, len(turns))
	send := func(alone bool, turns ...keyspace.Segment) []byte {
		answer, err := s.runner.Do(t.Context(), s.request(alone, turns...))
		if err != nil {
			t.Fatal(err)
		}
		return answer
	}
	for slices.ContainsFunc(turns, func(t keyspace.Segment) bool { return len(t.Commands) > 0 }) {
		answer := send(false, turns...)
		for i := range turns {
			var o keyspace.Outcome
			for o, answer, _ = keyspace.NextOutcome(answer); ; {
				replies[i], turns[i].Commands = replies[i]+string(o.Replies), turns[i].Commands[o.Done:]
				_, n, _ := declaredKeys(turns[i])
				if o.Stop == keyspace.Blocked {
					replies[i], turns[i].Commands = replies[i]+"blocked\r\n", turns[i].Commands[n:]
				}
				unit := keyspace.Segment{Flags: turns[i].Flags}
				if o.Stop == keyspace.Long {
					unit.Flags |= keyspace.AllowLargeReply
				} else if o.Stop != keyspace.SendUnbatched {
					break
				}
				unit.Commands = turns[i].Commands[:n]
				o, _, _ = keyspace.NextOutcome(send(true, unit))
			}
			if o.Stop == keyspace.Locks {
				t.Fatal("the listener received the stop reason Locks")
			}
			if len(turns[i].Commands) == 0 {
				turns[i].Flags = 0
			}
		}
	}
	return replies
}

func (s *shards) say(t *testing.T, lines ...string) string {
	t.Helper()
	return s.runAsListener(t, turnOf(lines...))[0]
}

// apart returns one key from each shard.
func (s *shards) apart() (keys []string) {
	for _, d := range s.catalog.Current().Shards() {
		for i := 0; ; i++ {
			if v := keyspace.VShard(s.keyspace, []byte("k"+strconv.Itoa(i))); d.First <= v && v <= d.Last {
				keys = append(keys, "k"+strconv.Itoa(i))
				break
			}
		}
	}
	return keys
}

// In the templates, S stands for a string key, L for a list key and N for a number.
var templates = []string{
	"INCR S", "INCR S", "INCR S", "GET S", "GET S", "SET S N", "GETDEL S", "MGET S S S S", "DEL S S L", "EXISTS S S L S",
	"MSET S N S N", "RENAME S S", "PING", "NONE S", "GET", keyspace.Echo + " +echo\r\n", "RPUSH L N", "RPUSH L N N", "LPOP L",
	"LMOVE L L LEFT RIGHT", "BLPOP L L L 1", "BLMPOP 1 2 L L RIGHT COUNT 2", "BLMOVE L L RIGHT LEFT 1", "SORT L BY G GET G",
}

func randomTurn(rng *rand.Rand, client int) keyspace.Segment {
	var lines []string
	if rng.IntN(6) == 0 {
		lines = append(lines, "MULTI")
	}
	for range 1 + rng.IntN(12) {
		words := strings.Split(templates[rng.IntN(len(templates))], " ")
		for i, w := range words {
			switch w {
			case "S", "L":
				words[i] = fmt.Sprintf("%s%d:%d", w, client, rng.IntN(5))
			case "G":
				words[i] = fmt.Sprintf("S%d:*", client)
			case "N":
				words[i] = strconv.Itoa(rng.IntN(5))
			}
		}
		lines = append(lines, strings.Join(words, " "))
	}
	return turnOf(lines...)
}

// plainly executes a segment against a single in-memory keyspace.
func plainly(db *command.Scratch, t keyspace.Segment) string {
	c := command.Call{DB: db, Privileges: commandRights}
	for len(t.Commands) > 0 {
		n, err := c.RunGroup(t)
		if t.Commands = t.Commands[n:]; err != nil {
			c.Buf = append(c.Buf, "blocked\r\n"...)
		}
	}
	return string(c.Buf)
}

// Even if shards stop early, are split or lose responses, each client gets the right replies in
// order.
func TestAsIfAllKeysWereInOnePlace(t *testing.T) {
	for n := range seed.Each(t, seed.First(12)...) {
		synctest.Test(t, func(t *testing.T) {
			s, rng := newShards(t, n, n%4 != 0), rand.New(rand.NewPCG(n, 2))
			if s.stops, s.losses = int(n%3)*10, 3; n%2 == 0 {
				s.runner.brief = 12
			}
			s.refuse = func(req *wire.ExecuteRequest) error {
				// Do not split during a transaction, because these fake shards would commit part of it.
				if op, ok := req.Op.(*plan.KeyspaceRun); ok && s.stops == 0 && !op.Unbatched && s.chance(2) {
					s.split(req.Shard)
				}
				return nil
			}
			model := &command.Scratch{Keyspace: s.keyspace, Time: clock}
			for range 40 {
				turns := []keyspace.Segment{randomTurn(rng, 0), randomTurn(rng, 1), randomTurn(rng, 2)}[:1+rng.IntN(3)]
				for i, got := range s.runAsListener(t, turns...) {
					if want := plainly(model, turns[i]); got != want {
						t.Fatalf("%q:\n got %q\nwant %q", turns[i].Commands, got, want)
					}
				}
			}
			if got, want := s.say(t, "DBSIZE"), plainly(model, turnOf("DBSIZE")); got != want {
				t.Errorf("DBSIZE: got %q, want %q", got, want)
			}
		})
	}
}

func TestSweeps(t *testing.T) {
	s := newShards(t, 1, true)
	var sets, want []string
	for i := range 60 {
		sets, want = append(sets, fmt.Sprintf("SET k%d v", i)), append(want, fmt.Sprint("k", i))
	}
	s.say(t, append(sets, "EXPIRE k1 100")...)
	slices.Sort(want)
	same := func(name string, replies [][]byte) {
		var got []string
		for _, r := range replies {
			got = append(got, string(replyText(r)))
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
	}
	same("KEYS", replyElements([]byte(s.say(t, "KEYS *"))))
	s.refuse = func(req *wire.ExecuteRequest) error {
		if s.chance(10) {
			s.split(req.Shard)
		}
		return nil
	}
	var scanned [][]byte
	for cursor, more := "0", true; more; more = cursor != "0" {
		step := replyElements([]byte(s.say(t, "SCAN "+cursor+" COUNT 2")))
		cursor, scanned = string(replyText(step[0])), append(scanned, replyElements(step[1])...)
	}
	same("SCAN", scanned)
	for _, c := range []struct{ commands, want string }{
		{keyspace.CountKeys, "*2\r\n:60\r\n:1\r\n"},
		{"SCAN x", "-ERR invalid cursor\r\n"},
		{"MULTI,DEL k1,DBSIZE", "-ERR DBSIZE is not supported within MULTI or a script of a spread keyspace, so nothing was done\r\n"},
		{"DBSIZE,FLUSHDB,RANDOMKEY,SET k v,RANDOMKEY", ":60\r\n+OK\r\n$-1\r\n+OK\r\n$1\r\nk\r\n"},
	} {
		if got := s.say(t, strings.Split(c.commands, ",")...); got != c.want {
			t.Errorf("%s: got %q, want %q", c.commands, got, c.want)
		}
	}
}

// A worker that is woken by a job sees the writes that preceded the job.
func TestSignalsWaitForWhatCameBefore(t *testing.T) {
	s := newShards(t, 1, true)
	keys := s.apart()
	s.stops = 30
	for i := range 50 {
		data := strconv.Itoa(i)
		s.refuse = func(req *wire.ExecuteRequest) error {
			if op, ok := req.Op.(*plan.KeyspaceRun); ok && bytes.Contains(op.Batch, []byte("RPUSH")) && !bytes.HasSuffix(s.dumps[keys[1]], []byte(data)) {
				t.Errorf("job %d is pushed before its data is there", i)
			}
			return nil
		}
		s.say(t, "GET "+keys[0], "SET "+keys[1]+" "+data, "RPUSH "+keys[0]+" job")
	}
}

func TestAShardFailsAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShards(t, 1, true)
		keys, broken := s.apart(), s.catalog.Current().Shards()[1].ID
		for _, c := range []struct {
			err  error
			want string
		}{
			{dberr.New(dberr.DiskFull, "full"), ":1 -OOM -OOM :2 -UNKNOWN"},
			{dberr.New(dberr.DataCorrupted, "bad"), ":1 -ERR -ERR :2 -UNKNOWN"},
			{dberr.New(dberr.StatementTimeout, "nor is it settled"), ":1 -UNKNOWN -TRYAGAIN :2 -UNKNOWN"},
		} {
			s.refuse = func(req *wire.ExecuteRequest) error {
				if req.Shard == broken {
					return c.err
				}
				return nil
			}
			got := firstWords(s.say(t, "INCR "+keys[0], "INCR "+keys[1], "GET "+keys[1], "INCR "+keys[0], "DEL "+keys[0]+" "+keys[1]))
			if got != c.want {
				t.Errorf("%v: got %v, want %s", c.err, got, c.want)
			}
		}
	})
}

// leaderless makes a shard reject all requests for some time. If dying is set, the first request is
// lost.
func (s *shards) leaderless(shard int, outage time.Duration, dying bool) {
	id, began := s.catalog.Current().Shards()[shard].ID, time.Now()
	s.refuse = func(req *wire.ExecuteRequest) error {
		switch {
		case req.Shard != id || time.Since(began) >= outage:
			return nil
		case dying:
			dying = false
			return errBroke
		}
		return errLeaderless
	}
}

// firstWords returns the first word of each line of the replies.
func firstWords(replies string) string {
	var words []string
	for line := range strings.Lines(replies) {
		words = append(words, strings.Fields(line)[0])
	}
	return strings.Join(words, " ")
}

// H stands for a key of a healthy shard, and D for a key of a shard without a leader.
func TestAShardWithoutALeaderHoldsUpNoOthers(t *testing.T) {
	for _, c := range []struct {
		commands     string
		dying        bool
		first, later string // replies in the batch that detects the outage, and in the next one
		elected      string // all replies, if a leader is elected soon
	}{
		{commands: "EXISTS D", elected: ":0"},
		{commands: "EXISTS H D", elected: ":0"},
		{commands: "INCR D", elected: ":1"},
		{commands: "INCR H,EXISTS D", first: ":1", later: ":2", elected: ":1 :0"},
		{commands: "INCR D,INCR H", first: "-CLUSTERDOWN :1", elected: ":1 :1"},
		{commands: "INCR D", dying: true, first: "-UNKNOWN", elected: ":1"},
	} {
		t.Run(c.commands, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newShards(t, 1, true)
				keys := s.apart()
				turn := turnOf(strings.Split(strings.NewReplacer(" H", " "+keys[0], " D", " "+keys[1]).Replace(c.commands), ",")...)
				s.leaderless(1, time.Minute, c.dying)
				for i, want := range []string{c.first, c.later} {
					req, began := s.request(false, turn, turnOf("PING")), time.Now()
					req.Op.(*plan.KeyspaceRun).Writes = strings.Contains(c.commands, "INCR")
					answer, err := s.runner.Do(t.Context(), req)
					o, rest, _ := keyspace.NextOutcome(answer)
					other, _, _ := keyspace.NextOutcome(rest)
					if got := firstWords(string(o.Replies)); got != want || o.Done == 0 && o.Stop != keyspace.SendUnbatched || other.Done == 0 {
						t.Errorf("batch %d: got %q, stop %d, %v; want %q", i, got, o.Stop, err, want)
					}
					if took := time.Since(began); took > 10*time.Second || i > 0 && took > 0 {
						t.Errorf("batch %d has taken %v", i, took)
					}
				}
				s.leaderless(1, 0, false)
				s.say(t, "DEL "+keys[0], "DEL "+keys[1])
				s.leaderless(1, 4*time.Second, c.dying)
				if got := firstWords(s.runAsListener(t, turn)[0]); got != c.elected {
					t.Errorf("with an election: got %q, want %q", got, c.elected)
				}
				answer, _ := s.runner.Do(t.Context(), s.request(false, turn))
				if o, _, _ := keyspace.NextOutcome(answer); o.Stop != keyspace.Finished {
					t.Errorf("after the election: got stop %d", o.Stop)
				}
			})
		})
	}
}

func TestARestoreOutlastsALongElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newShards(t, 1, true)
		req := s.request(false, turnOf("INCR "+s.apart()[1]))
		s.leaderless(1, 2*electionTimeout, true)
		answer, err := s.runner.Restore(t.Context(), req.User, req.Op.(*plan.KeyspaceRun))
		if o, _, _ := keyspace.NextOutcome(answer); err != nil || bytes.HasPrefix(o.Replies, []byte("-")) {
			t.Errorf("got %q, %v", o.Replies, err)
		}
	})
}

func TestAnotherGatewayIsAsked(t *testing.T) {
	for name, c := range map[string]struct {
		spread, locked, reached bool
		want                    string
	}{
		"carried out":          {reached: true, want: ":1\r\n"},
		"never came":           {want: ":1\r\n"},
		"as a transaction":     {locked: true, reached: true, want: "statement_completion_unknown"},
		"of a spread keyspace": {spread: true, reached: true, want: "statement_completion_unknown"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newShards(t, 1, c.spread)
			if c.locked {
				s.stops = 100
			}
			first := s.request(c.locked, turnOf("INCR k"))
			if first.Idempotency = idempotency.New().Take(); c.reached {
				_, _ = s.runner.Do(t.Context(), first)
			}
			again := *first
			again.Idempotency = first.Idempotency.Try()
			answer, err := s.runner.Do(t.Context(), &again)
			o, _, _ := keyspace.NextOutcome(answer)
			if err != nil {
				o.Replies = []byte(dberr.CodeOf(err).String())
			}
			if !c.reached {
				_, _ = s.runner.Do(t.Context(), first)
			}
			if got, now := string(o.Replies), s.say(t, "GET k"); got != c.want || now != "$1\r\n1\r\n" {
				t.Errorf("got %q, want %q; the counter is %q", got, c.want, now)
			}
		})
	}
}

func TestRights(t *testing.T) {
	s := newShards(t, 1, true)
	keys := s.apart()
	s.change(func(b *catalog.Builder) {
		b.PutUser(&catalog.User{ID: catalog.FirstID + 2, Name: "reader"}).PutUser(&catalog.User{ID: catalog.FirstID + 3, Name: "stranger"})
		b.Put(catalog.ACLs.Put(&catalog.ACL{Object: s.keyspace.Object(), Grants: []catalog.Grant{{Grantee: catalog.FirstID + 2, Privileges: catalog.SelectPrivilege}}}))
	})
	s.refuse = func(req *wire.ExecuteRequest) error {
		if by := req.By; req.Op.About().RequiresAny != 0 && (by.User != "reader" || len(by.RequiredPrivileges) != 1 || by.RequiredPrivileges[0].Privileges != catalog.SelectPrivilege) {
			t.Errorf("storage is asked by %+v", by)
		}
		return nil
	}
	for _, c := range []struct{ user, command, want string }{
		{"reader", "GET " + keys[0], "$-1"},
		{"reader", "SET " + keys[0] + " v", "-NOPERM"},
		{"reader", "MSET " + keys[0] + " v " + keys[1] + " v", "-NOPERM"},
		{"reader", "DEL " + keys[0] + " " + keys[1], "-NOPERM"},
		{"stranger", "PING", "insufficient_privilege"},
		{"nobody", "PING", "invalid_authorization"},
	} {
		req := s.request(true, turnOf(c.command))
		req.User = c.user
		answer, err := s.runner.Do(t.Context(), req)
		o, _, _ := keyspace.NextOutcome(answer)
		if err != nil {
			o.Replies = []byte(dberr.CodeOf(err).String())
		}
		if !bytes.HasPrefix(o.Replies, []byte(c.want)) {
			t.Errorf("%s, %s: got %q, want %s", c.user, c.command, o.Replies, c.want)
		}
	}
}

func TestMessagesOfATransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, verbs, fails := newShards(t, 1, false), []plan.FeedVerb{}, 0
		s.stops = 100
		s.refuse = func(req *wire.ExecuteRequest) error {
			if op, ok := req.Op.(*plan.Feed); ok {
				if verbs, fails = append(verbs, op.Verb), fails-1; fails >= 0 {
					return errBroke
				}
			}
			return nil
		}
		req := s.request(true, turnOf("MULTI", "GET k", "PUBLISH c m"))
		req.Idempotency = idempotency.New().Take()
		for range 2 { // the first response is lost
			_, _ = s.runner.Do(t.Context(), req)
			req.Idempotency = req.Idempotency.Try()
		}
		fails = 2
		_, _ = s.runner.Do(t.Context(), s.request(true, turnOf("MULTI", "GET k", "PUBLISH c m")))
		time.Sleep(time.Second)
		s.mu.Lock()
		defer s.mu.Unlock()
		if want := []plan.FeedVerb{plan.FeedPublish, plan.FeedPublish, plan.FeedMissed, plan.FeedMissed}; !slices.Equal(verbs, want) {
			t.Errorf("got verbs %v, want %v", verbs, want)
		}
	})
}

func TestASharedBatchWithoutALeaderIsPutOff(t *testing.T) {
	for spread, want := range map[bool]keyspace.Stop{false: keyspace.Resend, true: keyspace.SendUnbatched} {
		synctest.Test(t, func(t *testing.T) {
			s, began := newShards(t, 1, spread), time.Now()
			s.refuse = func(*wire.ExecuteRequest) error {
				if time.Since(began) > 2*keyspace.RebatchAfter {
					return nil
				}
				return dberr.New(dberr.NoLeader, "none")
			}
			answer, err := s.runner.Do(t.Context(), s.request(false, turnOf("BRPOP q 0")))
			if o, _, _ := keyspace.NextOutcome(answer); o.Stop != want || o.Done != 0 {
				t.Errorf("spread %v: got %+v, %v", spread, o, err)
			}
		})
	}
}

// The batch's clients may have disconnected while its outcome was unknown.
func TestASharedBatchThatWasNotDoneLongAgoIsPutOff(t *testing.T) {
	for name, c := range map[string]struct {
		spread, tried bool
		outage        time.Duration
	}{
		"the leader dies":      {outage: 2 * keyspace.RebatchAfter},
		"of a spread keyspace": {spread: true, outage: 2 * keyspace.RebatchAfter},
		"gateway and leader":   {tried: true, outage: 2 * keyspace.RebatchAfter},
		"the gateway dies":     {tried: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newShards(t, 1, c.spread)
			s.say(t, "RPUSH q job")
			began, sent := time.Now(), c.tried
			s.refuse = func(*wire.ExecuteRequest) error {
				switch {
				case !sent:
					sent = true
					return errBroke
				case time.Since(began) < c.outage:
					return errLeaderless
				}
				return nil
			}
			req := s.request(false, turnOf("BRPOP q 0"))
			if c.tried {
				req.Idempotency = idempotency.New().Take().Try()
			}
			answer, err := s.runner.Do(t.Context(), req)
			o, _, _ := keyspace.NextOutcome(answer)
			if left := s.say(t, "LLEN q"); o.Stop == keyspace.Finished || o.Done != 0 || left != ":1\r\n" {
				t.Errorf("%s: got %+v, %v, and %q are left", name, o, err, left)
			}
		})
	}
}

// longValues stores a key in each shard whose name and value are each too long for a reply without
// the AllowLargeReply flag.
func (s *shards) longValues(t *testing.T) (keys []string) {
	for _, tag := range s.apart() {
		keys = append(keys, "{"+tag+"}"+strings.Repeat("k", 1000))
		s.say(t, "SETRANGE "+keys[len(keys)-1]+" 999 v")
	}
	s.runner.brief = 500
	return keys
}

func TestLongRepliesNeedAPermit(t *testing.T) {
	s := newShards(t, 1, true)
	keys := s.longValues(t)
	for _, lines := range [][]string{
		{"GET " + keys[0]}, {"MGET " + keys[0] + " " + keys[1]}, {"KEYS *"}, {"MULTI", "GETDEL " + keys[0], "GET " + keys[1]},
	} {
		answer, err := s.runner.Do(t.Context(), s.request(true, turnOf(lines...)))
		if o, _, _ := keyspace.NextOutcome(answer); o.Stop != keyspace.Long || o.Done != 0 || s.say(t, "STRLEN "+keys[0]) != ":1000\r\n" {
			t.Errorf("%.4s: got stop %d behind %d bytes, %v", lines[0], o.Stop, o.Done, err)
		}
		if got := s.say(t, lines...); len(got) < 1000 {
			t.Errorf("%.4s: with a permit got %q", lines[0], got)
		}
	}
}

func TestShardsAreNotAskedBeyondTheLongestReply(t *testing.T) {
	s := newShards(t, 1, true)
	keys := s.longValues(t)
	s.runner.maxReply = 1500
	for _, line := range []string{"MGET " + strings.Join(keys, " "), "KEYS *"} {
		s.replied = 0
		if got := s.say(t, line); !strings.HasPrefix(got, "-ERR the reply would be longer") || s.replied > 2*s.runner.maxReply {
			t.Errorf("%.4s: got %.40q, for which shards have made %d bytes", line, got, s.replied)
		}
	}
	// A gap before a write cannot be deferred.
	s.replied = 0
	gap := turnOf("GET "+keys[0], "SET "+s.apart()[1]+" v")
	answer, err := s.runner.Do(t.Context(), s.request(false, slices.Repeat([]keyspace.Segment{gap}, 10)...))
	if err != nil || len(answer) < 1000 || s.replied > 2*s.runner.maxReply {
		t.Errorf("gaps: got %d bytes, %v, for which shards have made %d", len(answer), err, s.replied)
	}
}

func TestTransactionsShareTheMemoryOfQueries(t *testing.T) {
	s := newShards(t, 1, true)
	keys := s.apart()
	s.runner.memory = exec.NewPool(1 << 20)
	s.say(t, "SETRANGE "+keys[0]+" 3000000 x")
	if got := s.say(t, "RENAME "+keys[0]+" "+keys[1]); !strings.HasPrefix(got, "-OOM") || s.runner.memory.Used() != 0 {
		t.Errorf("got %q, and %d bytes stay in use", got, s.runner.memory.Used())
	}
	s.say(t, "DEL "+keys[0], "SETRANGE "+keys[0]+" 500000 x")
	eval := func(body string) keyspace.Segment {
		return keyspace.Segment{Commands: keyspace.AppendCommand(nil, "EVAL", body, "2", keys[0], keys[1])}
	}
	for name, c := range map[string]struct {
		turn keyspace.Segment
		want string
	}{
		"a modest script":   {eval("return #string.rep('x', 2e5)"), ":200000"},
		"a script's values": {eval("return pcall(string.rep, 'x', 4e6)"), "-OOM"},
		"a script's calls":  {eval("local function f(n) return n > 0 and 1 + f(n - 1) or 0 end return f(15000)"), "-OOM"},
		"replies":           {turnOf("MULTI", "SET "+keys[1]+" v", "MGET"+strings.Repeat(" "+keys[0], 6)), "-OOM"},
	} {
		if got := s.runAsListener(t, c.turn)[0]; !strings.HasPrefix(got, c.want) || s.runner.memory.Used() != 0 {
			t.Errorf("%s: got %.60q, and %d bytes stay in use", name, got, s.runner.memory.Used())
		}
	}
}

func TestAShardLendsNoMoreThanIsOfUse(t *testing.T) {
	s := newShards(t, 1, true)
	keys := s.apart()
	dump := make([]byte, keyspace.MaxValue/2+1) // the dump of a string
	s.dumps[keys[0]], s.dumps[keys[1]] = dump, dump
	if got := s.say(t, "RENAME "+keys[0]+" "+keys[1]); !strings.Contains(got, string(errTooLarge)) || s.lent != len(dump) {
		t.Errorf("got %q, and %d bytes were lent", got, s.lent)
	}
}
