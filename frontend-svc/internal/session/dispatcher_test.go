package session

import (
	"testing"
	"testing/synctest"
	"time"

	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
)

func TestWhatBecomesOfAnnouncements(t *testing.T) {
	announce := func(number uint64, channel, payload string) wire.NotifyMessage {
		return wire.NotifyMessage{Number: number, Notifications: []Notification{{Channel: channel, Payload: payload}}}
	}
	outcome := func(number uint64, kind wire.NotifyKind, of uint64) wire.NotifyMessage {
		return wire.NotifyMessage{Number: number, Kind: kind, Of: of}
	}
	x, y := announce(1, "a", "x"), announce(2, "a", "y")
	for name, c := range map[string]struct {
		letters []wire.NotifyMessage
		heard   string
		ended   error
	}{
		"they keep their order":       {[]wire.NotifyMessage{x, y, outcome(3, wire.NotifyCommitted, 2), outcome(4, wire.NotifyCommitted, 1)}, "xy", nil},
		"one is aborted":              {[]wire.NotifyMessage{x, y, outcome(3, wire.NotifyCommitted, 2), outcome(4, wire.NotifyAborted, 1)}, "y", nil},
		"one is in doubt":             {[]wire.NotifyMessage{x, outcome(2, wire.NotifyInDoubt, 1)}, "", errInDoubt},
		"the gateway dies":            {[]wire.NotifyMessage{x, y, outcome(3, wire.NotifyCommitted, 2)}, "", errInDoubt},
		"in doubt on another channel": {[]wire.NotifyMessage{announce(1, "b", "x"), y, outcome(3, wire.NotifyCommitted, 2)}, "y", nil},
		"messages were dropped":       {[]wire.NotifyMessage{outcome(9, wire.NotifyMissed, 0)}, "", errUnreachable},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := NewRegistry("", new(catalog.Follower))
			s := New(nil, Client{Wake: func() {}}, Limits{Registry: r})
			s.subscribe([]string{"a"})
			for range 2 { // the gateway repeats its messages after a lost response
				r.dispatcher.receive(&wire.NotifyBatch{Messages: c.letters})
			}
			time.Sleep(2 * senderTimeout)
			heard := ""
			for _, n := range s.Notifications() {
				heard += n.Payload
			}
			if heard != c.heard || s.Ended() != c.ended {
				t.Errorf("%s: received %q and ended with %v, want %q and %v", name, heard, s.Ended(), c.heard, c.ended)
			}
		})
	}
}
