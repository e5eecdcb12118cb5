package session

import (
	"testing"
	"testing/synctest"
	"time"

	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
)

// A gateway that was paused reports a commit after the frontend has marked it as in doubt. Sessions
// that are listening by then receive the notification.
func TestOutcomesThatComeLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := NewRegistry("", new(catalog.Follower))
		take := func(l wire.NotifyMessage) { r.dispatcher.receive(&wire.NotifyBatch{Messages: []wire.NotifyMessage{l}}) }
		take(wire.NotifyMessage{Number: 2, Notifications: []Notification{{Channel: "a"}}})
		time.Sleep(2 * senderTimeout)
		s := New(nil, Client{Wake: func() {}}, Limits{Registry: r})
		s.subscribe([]string{"a"})
		take(wire.NotifyMessage{Number: 3, Kind: wire.NotifyCommitted, Of: 2})
		if heard := s.Notifications(); len(heard) != 1 || s.Ended() != nil {
			t.Errorf("received %v and ended with %v", heard, s.Ended())
		}
		if take(wire.NotifyMessage{Number: 4, Kind: wire.NotifyCommitted, Of: 1}); s.Ended() == nil {
			t.Error("a commit whose announcement was missed goes unnoticed")
		}
	})
}
