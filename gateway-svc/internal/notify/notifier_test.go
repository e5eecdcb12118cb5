package notify

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
)

// frontend records the notifications that it receives from a given time on.
type frontend struct {
	from  time.Time
	mu    sync.Mutex
	posts int
	kinds []wire.NotifyKind
}

func (f *frontend) Call(_ context.Context, _ wire.Method, body []byte, _ func([]byte) error) ([]byte, error) {
	if time.Now().Before(f.from) {
		return nil, dberr.New(dberr.CannotConnectNow, "away")
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	p, err := wire.DecodeNotifyBatch(body)
	f.posts++
	for _, l := range p.Messages {
		if len(l.Notifications) > 0 && l.Notifications[0].Payload == "panic" {
			panic("planted")
		}
		f.kinds = append(f.kinds, l.Kind)
	}
	return nil, err
}

func (f *frontend) alone() []rpcclient.Peer { return []rpcclient.Peer{{Conn: f}} }

func TestAGatewayIsHeardWhileItCommits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &frontend{}
		decide := New(f.alone, slog.New(slog.DiscardHandler)).Announce(nil)
		time.Sleep(10*heartbeatInterval + heartbeatInterval/2)
		decide(dberr.New(dberr.StatementCompletionUnknown, "lost"))
		if want := []wire.NotifyKind{wire.NotifyAnnounced, wire.NotifyInDoubt}; f.posts != 12 || !slices.Equal(f.kinds, want) {
			t.Errorf("got %v in %d posts, want %v in 12", f.kinds, f.posts, want)
		}
	})
}

func TestAFrontendIsToldWhatItHasMissed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &frontend{from: time.Now().Add(retryDelay / 2)}
		o := New(f.alone, slog.New(slog.DiscardHandler))
		for range 3 {
			o.Announce([]wire.Notification{{Payload: strings.Repeat("x", maxBacklog/3)}})(nil)
		}
		time.Sleep(time.Second)
		synctest.Wait()
		if want := []wire.NotifyKind{wire.NotifyMissed, wire.NotifyAnnounced, wire.NotifyCommitted}; !slices.Equal(f.kinds, want) {
			t.Errorf("got %v, want %v", f.kinds, want)
		}
	})
}

func TestAPanicLosesOnlyItsNotifications(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &frontend{}
		o := New(f.alone, slog.New(slog.DiscardHandler))
		o.Announce([]wire.Notification{{Payload: "panic"}})(nil)
		o.Announce(nil)(nil)
		if want := []wire.NotifyKind{wire.NotifyMissed, wire.NotifyCommitted, wire.NotifyAnnounced, wire.NotifyCommitted}; !slices.Equal(f.kinds, want) {
			t.Errorf("got %v, want %v", f.kinds, want)
		}
	})
}
