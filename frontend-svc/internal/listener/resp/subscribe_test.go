package resp

import (
	"strings"
	"sync"
	"testing"

	"nodedb.internal/services/keyspace"
	"nodedb.internal/services/plan"
)

// publish has the door pass on a message of db0.
func (s *server) publish(channel string, payload int) {
	h := &s.door.hub
	h.mu.Lock()
	f := h.feed
	h.mu.Unlock()
	h.pass(f, keyspace.Message{Keyspace: 30001, Channel: []byte(channel), Payload: make([]byte, payload)})
}

// as returns a client in RESP3.
func (s *server) as(t testing.TB, user string) *peer {
	p := s.stranger(t)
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

	busy.want("AUTH nodedb pencil", "+OK") // its subscriptions are that user's now
	s.publish("news", 1)
	busy.want("", ">3 $7 message", ">4 $8 pmessage")
}
