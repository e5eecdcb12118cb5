package raftnet

import (
	"bytes"
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/testkit/memnet"
)

// restoring is a follower that takes some time to restore a snapshot before it responds.
type restoring struct {
	follower
	takes time.Duration
}

func (f *restoring) run(t *Transport) {
	for {
		select {
		case rpc := <-t.Consumer():
			f.answer(raft.RPC{Command: rpc.Command, Reader: rpc.Reader, RespChan: f.later(rpc.RespChan)})
		case <-t.ctx.Done():
			return
		}
	}
}

// later returns a channel whose response is forwarded to the channel to once the simulated restore
// has finished.
func (f *restoring) later(to chan<- raft.RPCResponse) chan<- raft.RPCResponse {
	now := make(chan raft.RPCResponse, 1)
	go func() {
		x := <-now
		time.Sleep(f.takes)
		to <- x
	}()
	return now
}

func (p *pair) install(state string) error {
	resp := new(raft.InstallSnapshotResponse)
	err := p.ta.InstallSnapshot("b", "b", &raft.InstallSnapshotRequest{Term: 3, LastLogIndex: 70, Size: int64(len(state))}, resp, bytes.NewReader([]byte(state)))
	if err == nil && !resp.Success {
		return errors.New("refused")
	}
	return err
}

// A leader waits for as long as a follower is restoring a snapshot, and not much longer.
func TestLeaderWaitsForARestore(t *testing.T) {
	for name, c := range map[string]struct {
		takes    time.Duration
		dies     time.Duration // when the follower's process dies
		mute     bool          // the follower is of a version without keepalives
		ok       bool
		min, max time.Duration
	}{
		"it takes long":                    {takes: 50 * time.Minute, ok: true, min: 50 * time.Minute, max: 51 * time.Minute},
		"it never ends":                    {takes: 24 * time.Hour, min: time.Hour, max: 61 * time.Minute},
		"its process dies":                 {takes: time.Hour, dies: 5 * time.Minute, min: 5 * time.Minute, max: 5*time.Minute + 2*stallTimeout},
		"an older one takes long":          {takes: 50 * time.Second, mute: true, ok: true, min: 50 * time.Second, max: 51 * time.Second},
		"the process of an older one dies": {takes: time.Hour, dies: time.Second, mute: true, min: time.Minute, max: 2 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newPair(t)
				go (&restoring{takes: c.takes}).run(p.tb)
				if c.mute {
					p.wires.Serve("b", func(ctx context.Context, peer string, m wire.Method, body []byte, _ func([]byte) error) ([]byte, error) {
						return p.b.Handle(ctx, peer, m, body, func([]byte) error { return nil })
					})
				}
				if c.dies > 0 {
					time.AfterFunc(c.dies, func() { p.wires.Serve("b", nil) })
				}
				began := time.Now()
				err := p.install("a state")
				if took := time.Since(began); (err == nil) != c.ok || took < c.min || took > c.max {
					t.Errorf("got %v after %v", err, took)
				}
				p.close()
				time.Sleep(24 * time.Hour) // the follower's work ends
			})
		})
	}
}

// A process that is restoring a snapshot accepts no other, even after the leader has stopped
// waiting.
func TestRestoreThatNobodyAwaitsIsNotDisturbed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		f := &restoring{takes: 10 * time.Minute}
		go f.run(p.tb)
		p.wires.Hook(func(l memnet.Leg) bool { return l.Method == wire.RaftOffer && l.Answer }) // drop the response, so the follower appears to be down
		if err := p.install("one"); err == nil {
			t.Fatal("got an answer that was lost")
		}
		p.wires.Hook(nil)
		if err := p.install("two"); !errors.Is(err, dberr.Busy) {
			t.Errorf("got %v", err)
		}
		time.Sleep(10 * time.Minute)
		if err := p.install("three"); err != nil {
			t.Error(err)
		}
		p.close()
	})
}
