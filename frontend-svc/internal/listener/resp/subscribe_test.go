package resp

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"

	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

// publish makes the listener deliver a message published in db0.
func (s *server) publish(channel string, payload int) {
	h := &s.listener.hub
	h.mu.Lock()
	f := h.feed
	h.mu.Unlock()
	h.distribute(f, h.view(), keyspace.Message{Keyspace: 30001, Channel: []byte(channel), Payload: make([]byte, payload)})
}

// as returns a RESP3 client that is logged in as user.
func (s *server) as(t testing.TB, user string) *peer {
	p := s.dialWithoutLogin(t)
	p.want("HELLO 3 AUTH "+user+" pencil", "%7")
	return p
}

// detain keeps a client waiting for the reply to a command, until release is called.
func (s *server) detain(p *peer, command string) (release func()) {
	arrived, pass := make(chan struct{}), make(chan struct{})
	s.intercept(func(*plan.KeyspaceRun) ([]byte, error) {
		s.intercept(nil)
		close(arrived)
		<-pass
		return nil, nil
	})
	release = sync.OnceFunc(func() { close(pass) })
	p.t.Cleanup(release)
	p.send(command)
	receive(p.t, arrived)
	return release
}

func TestNobodyIsCutOffForWhatHeMayNotHear(t *testing.T) {
	s := start(t)
	costly, busy := s.as(t, "ada"), s.as(t, "ada")
	costly.want("PSUBSCRIBE a*["+strings.Repeat("z", 900)+"]", ">3")
	s.publish(strings.Repeat("a", 100), 1)
	costly.want("PING", "+PONG")

	busy.want("SUBSCRIBE news;PSUBSCRIBE n*", ">3", ">3")
	release := s.detain(busy, "GET k")
	for range maxLag>>20 + 2 {
		s.publish("news", 1<<20)
	}
	release()
	busy.want("PING", "_", "+PONG")

	busy.want("AUTH nodedb pencil", "+OK") // the subscriptions now belong to this user
	s.publish("news", 1)
	busy.want("", ">3 $7 message", ">4 $8 pmessage")
}

// names returns a command with n arguments, each consisting of prefix and a number.
func names(command, prefix string, n int) []byte {
	args := []string{command}
	for i := range n {
		args = append(args, fmt.Sprintf("%s%04d", prefix, i))
	}
	return multibulk(args...)
}

func TestARoleLeavesSubscriptionsToOthers(t *testing.T) {
	long := strings.Repeat("c", keyspace.MaxKey-topicOverhead-4)
	for _, c := range []struct {
		command, prefix string
		most            int
	}{{"PSUBSCRIBE", "p", 4096}, {"SUBSCRIBE", long, 256}} {
		s := start(t)
		greedy, more := s.as(t, "ada"), s.as(t, "ada")
		greedy.Write(names(c.command, c.prefix, c.most))
		for range c.most {
			greedy.want("", ">3")
		}
		more.want(c.command+" more", "-ERR too many subscriptions")
		s.connect(t).want(c.command+" other", "*3")
		greedy.want("RESET", "+RESET")
		more.want(c.command+" more", ">3")
	}
}

func TestThePatternsOfARoleShareTheirSteps(t *testing.T) {
	s := start(t)
	snap := s.catalog.Current()
	s.catalog.Put(catalog.Edit(snap).PutUser(&catalog.User{ID: 20001, Name: "bob", Superuser: true, SCRAM: pencil}).Snapshot(snap.Version + 1))
	costly, deaf, plain := s.as(t, "bob"), s.as(t, "ada"), s.connect(t)
	for _, p := range []*peer{costly, deaf} {
		p.Write(names("PSUBSCRIBE", "*["+strings.Repeat("z", 70)+"]", 200)) // each pattern is within the per-pattern limit
		for range 200 {
			p.want("", ">3")
		}
	}
	plain.want("PSUBSCRIBE *[a-z]", "*3")
	s.publish(strings.Repeat("a", 100), 1)
	plain.want("", "*4 $8 pmessage")
	deaf.want("PING", "+PONG")
	costly.want("PING", "closed")
}

func TestSubscribersShareALongMessage(t *testing.T) {
	const size = 12 << 20 // more than a socket buffer holds
	s := start(t, func(c *Config) { c.ReplyMemory = 4 << 20 })
	var peers []*peer
	for range 4 {
		peers = append(peers, s.connect(t))
		peers[len(peers)-1].want("SUBSCRIBE news", "*3")
	}
	s.publish("news", size)
	s.publish("news", 1)
	await(t, "their sockets are full", func() bool {
		s.listener.spools.mu.Lock()
		defer s.listener.spools.mu.Unlock()
		return len(s.listener.spools.writing) == len(peers) || s.listener.spools.dropped.Load() > 0
	})
	for _, p := range peers {
		head := fmt.Sprintf("*3\r\n$7\r\nmessage\r\n$4\r\nnews\r\n$%d\r\n", size)
		if got, _ := io.ReadAll(io.LimitReader(p, int64(len(head)))); string(got) != head {
			t.Fatalf("it begins with %q", got)
		}
		if n, err := io.CopyN(io.Discard, p, size+2); err != nil {
			t.Fatalf("got %d bytes, %v", n, err)
		}
		p.want("", "*3 $7 message $4 news $1 ")
	}
}

func TestWhoHasTheOldestMessageMakesRoom(t *testing.T) {
	s := start(t)
	s.listener.hub.inboxes.limit = 1 << 20
	older, younger := s.as(t, "nodedb"), s.as(t, "nodedb")
	older.want("SUBSCRIBE a both", ">3", ">3")
	younger.want("SUBSCRIBE b both", ">3", ">3")
	releaseOlder, releaseYounger := s.detain(older, "GET k"), s.detain(younger, "GET k")
	s.publish("a", 300<<10)
	s.publish("both", 400<<10)
	if n := s.listener.hub.inboxes.bytes.Load(); n>>10 != 700 {
		t.Errorf("%d bytes wait, want each message once", n)
	}
	s.publish("b", 500<<10)
	releaseOlder()
	releaseYounger()
	younger.want("", "_", ">3 $7 message $4 both", ">3 $7 message $1 b")
	older.want("", "_", "closed")
}

func TestAKeyspaceThatWasDroppedCutsOffOnlyItsReaders(t *testing.T) {
	s := start(t)
	reader, deaf := s.as(t, "nodedb"), s.as(t, "ada")
	reader.want("SUBSCRIBE news", ">3")
	deaf.want("SUBSCRIBE news;PSUBSCRIBE n*", ">3", ">3")
	snap := s.catalog.Current()
	jobs := snap.Lookup("public", "jobs").ID
	s.catalog.Put(catalog.Edit(snap).DropCollection(jobs).Snapshot(snap.Version + 1))
	s.fed <- keyspace.Message{Keyspace: jobs, Channel: []byte("news")}.Append(nil)
	s.fed <- nil // returns once the first message was delivered
	reader.want("", "closed")
	deaf.want("PING", "+PONG")
}

func TestMessagesAreNoReplies(t *testing.T) {
	s := start(t)
	for _, mode := range []string{"OFF", "SKIP"} {
		p := s.as(t, "nodedb")
		p.want("SUBSCRIBE news", ">3")
		release := s.detain(p, "GET k;CLIENT REPLY "+mode)
		s.publish("news", 1)
		release()
		p.want("", "_")
		p.want("ECHO unheard;CLIENT REPLY ON", ">3 $7 message", "+OK")
	}
}

func TestNothingFollowsHalfAMessage(t *testing.T) {
	d, client := newServer(t, DefaultConfig()).listener, &recorded{}
	c := &conn{Conn: d.NewConn(client), listener: d, spool: newSpool(client, &d.spools)}
	c.Conn.Conn = c.spool
	c.Terminate()
	c.writePayload(make([]byte, keptBuffer))
	c.writeConfirmation(keyspace.Channel, "unsubscribe", nil)
	if c.flush(); client.out.String() != fmt.Sprintf("$%d\r\n", keptBuffer) {
		t.Errorf("got %.200q", client.out.String())
	}
}

func TestAPanicInTheFeedDisconnectsOnlySubscribers(t *testing.T) {
	s := start(t)
	subscriber, other := s.connect(t), s.connect(t)
	subscriber.want("SUBSCRIBE news", "*3 $9 subscribe $4 news :1")
	s.fed <- []byte("panic")
	subscriber.want("", "closed")
	other.want("PING", "+PONG")
}
