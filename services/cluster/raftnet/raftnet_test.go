package raftnet

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/goleak"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/testkit/memnet"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// pair is two processes that both host group 1.
type pair struct {
	wires  *memnet.Net
	a, b   *Network
	ta, tb *Transport
}

func newPair(t *testing.T) *pair {
	t.Helper()
	p := &pair{wires: memnet.New(1)}
	p.a, p.b = New(Config{Node: "a", Peers: p.wires.From("a")}), New(Config{Node: "b", Peers: p.wires.From("b")})
	p.wires.Serve("a", p.a.Handle)
	p.wires.Serve("b", p.b.Handle)
	var err error
	if p.ta, err = p.a.Group(1, nil); err != nil {
		t.Fatal(err)
	}
	if p.tb, err = p.b.Group(1, nil); err != nil {
		t.Fatal(err)
	}
	return p
}

func (p *pair) close() {
	p.ta.Leave()
	p.tb.Leave()
	p.a.Close()
	p.b.Close()
}

// follower is a fake Raft follower that accepts and records every message for a group.
type follower struct {
	mu      sync.Mutex
	entries []uint64 // indexes, in order
	msgs    []*raft.AppendEntriesRequest
	refuse  uint64 // index of the entry whose request, and every later one, is rejected
	refused bool
	state   []byte
}

func (f *follower) run(t *Transport) {
	for {
		select {
		case rpc := <-t.Consumer():
			f.answer(rpc)
		case <-t.ctx.Done():
			return
		}
	}
}

func (f *follower) answer(rpc raft.RPC) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch a := rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		f.msgs = append(f.msgs, a)
		r := &raft.AppendEntriesResponse{Term: a.Term, Success: true}
		for _, e := range a.Entries {
			f.refused = f.refused || e.Index == f.refuse
		}
		r.Success = !f.refused
		for _, e := range a.Entries {
			if r.Success {
				f.entries = append(f.entries, e.Index)
				r.LastLog = e.Index
			}
		}
		rpc.Respond(r, nil)
	case *raft.InstallSnapshotRequest:
		b, err := io.ReadAll(rpc.Reader)
		if err == nil {
			f.state = b
		}
		rpc.Respond(&raft.InstallSnapshotResponse{Term: a.Term, Success: err == nil && int64(len(b)) == a.Size}, err)
	default:
		rpc.Respond(nil, fmt.Errorf("got %T", rpc.Command))
	}
}

func entries(from, n, size int) []*raft.Log {
	var ls []*raft.Log
	for i := range n {
		ls = append(ls, &raft.Log{Index: uint64(from + i), Term: 2, Data: bytes.Repeat([]byte{byte(from + i)}, size), AppendedAt: time.Unix(1, 2)})
	}
	return ls
}

// Pipelined messages reach raft in order, even if the network reorders them.
func TestPipelineKeepsItsOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		f := &follower{}
		go f.run(p.tb)
		p.wires.Faults(0, 0, 50*time.Millisecond) // each message is delayed independently
		pl, err := p.ta.AppendEntriesPipeline("b", "b")
		if err != nil {
			t.Fatal(err)
		}
		const n = 200
		var want []uint64
		go func() {
			for i := 1; i <= n; i++ {
				req := &raft.AppendEntriesRequest{Term: 2, PrevLogEntry: uint64(i - 1), PrevLogTerm: 2, Entries: entries(i, 1, 10), LeaderCommitIndex: 1000}
				if _, err := pl.AppendEntries(req, new(raft.AppendEntriesResponse)); err != nil {
					t.Error(err)
					return
				}
			}
		}()
		for i := 1; i <= n; i++ {
			got := <-pl.Consumer()
			want = append(want, uint64(i))
			if err := got.Error(); err != nil || !got.Response().Success || got.Request().Entries[0].Index != uint64(i) {
				t.Fatalf("answer %d: %v, %+v", i, err, got.Response())
			}
		}
		if !slices.Equal(f.entries, want) {
			t.Errorf("raft got %v", f.entries)
		}
		for _, m := range f.msgs {
			if m.LeaderCommitIndex > m.PrevLogEntry+uint64(len(m.Entries)) {
				t.Errorf("a message up to entry %d says that %d are committed", m.PrevLogEntry+uint64(len(m.Entries)), m.LeaderCommitIndex)
			}
		}
		if got := p.ta.Progress(2)["b"].Match; got != n {
			t.Errorf("progress: got %d, want %d", got, n)
		}
		pl.Close()
		p.close()
	})
}

// A lost or rejected message ends the pipeline, and no later message is delivered.
func TestPipelineEndsAtAGap(t *testing.T) {
	for _, how := range []string{"lost", "refused"} {
		t.Run(how, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newPair(t)
				f := &follower{}
				go f.run(p.tb)
				if how == "refused" {
					f.refuse = 5
				}
				var sent atomic.Int64
				p.wires.Hook(func(l memnet.Leg) bool {
					if l.Method == wire.RaftSend && !l.Answer {
						return sent.Add(1) == 5 && how == "lost"
					}
					return false
				})
				p.wires.Faults(0, time.Millisecond, time.Millisecond)
				pl, err := p.ta.AppendEntriesPipeline("b", "b")
				if err != nil {
					t.Fatal(err)
				}
				var failed error
				for i := 1; failed == nil; i++ {
					req := &raft.AppendEntriesRequest{Term: 2, PrevLogEntry: uint64(i - 1), PrevLogTerm: 2, Entries: entries(i, 1, 10)}
					_, failed = pl.AppendEntries(req, new(raft.AppendEntriesResponse))
				}
				time.Sleep(10 * time.Second)
				if len(f.entries) >= 200 || !slices.IsSorted(f.entries) {
					t.Errorf("raft got %v", f.entries)
				}
				for i, e := range f.entries {
					if e != uint64(i+1) {
						t.Errorf("raft got %v: there is a gap", f.entries)
						break
					}
				}
				pl.Close()
				// The next pipeline succeeds.
				f.mu.Lock()
				f.refuse, f.refused, f.entries = 0, false, nil
				f.mu.Unlock()
				p.wires.Hook(nil)
				if pl, err = p.ta.AppendEntriesPipeline("b", "b"); err != nil {
					t.Fatal(err)
				}
				req := &raft.AppendEntriesRequest{Term: 2, PrevLogEntry: 4, PrevLogTerm: 2, Entries: entries(5, 3, 10)}
				if _, err := pl.AppendEntries(req, new(raft.AppendEntriesResponse)); err != nil {
					t.Fatal(err)
				}
				if got := <-pl.Consumer(); got.Error() != nil || !got.Response().Success {
					t.Errorf("the next pipeline: %v", got.Error())
				}
				pl.Close()
				p.close()
			})
		})
	}
}

// A pipeline continues immediately if the follower restarts between two messages. The new process
// does not wait for messages that the old one acknowledged.
func TestPipelineGoesOnAtAnotherProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		f := &follower{}
		go f.run(p.tb)
		pl, err := p.ta.AppendEntriesPipeline("b", "b")
		if err != nil {
			t.Fatal(err)
		}
		for i := 1; i <= 3; i++ {
			req := &raft.AppendEntriesRequest{Term: 2, PrevLogEntry: uint64(i - 1), PrevLogTerm: 2, Entries: entries(i, 1, 10)}
			if _, err := pl.AppendEntries(req, new(raft.AppendEntriesResponse)); err != nil {
				t.Fatal(err)
			}
			began := time.Now()
			got := <-pl.Consumer()
			if took := time.Since(began); got.Error() != nil || !got.Response().Success || took >= turnTimeout {
				t.Errorf("message %d after %v: %v", i, took, got.Error())
			}
			p.tb.Leave()
			p.b.Close()
			p.b = New(Config{Node: "b", Peers: p.wires.From("b")})
			p.wires.Serve("b", p.b.Handle)
			if p.tb, err = p.b.Group(1, nil); err != nil {
				t.Fatal(err)
			}
			go f.run(p.tb)
		}
		pl.Close()
		p.close()
	})
}

// A process restarts with its clock set back. Its pipelines have lower IDs than before, and must
// still be accepted soon.
func TestPipelineOfAClockThatWasSetBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		go (&follower{}).run(p.tb)
		if _, err := p.tb.inward.awaitSequence(t.Context(), p.tb.ctx, "a", math.MaxUint64, 0); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		for index := 1; ; index++ {
			pl, err := p.ta.AppendEntriesPipeline("b", "b")
			if err != nil {
				t.Fatal(err)
			}
			req := &raft.AppendEntriesRequest{Term: 2, PrevLogEntry: uint64(index - 1), PrevLogTerm: 2, Entries: entries(index, 1, 10)}
			f, err := pl.AppendEntries(req, new(raft.AppendEntriesResponse))
			if err != nil {
				t.Fatal(err)
			}
			err = f.Error()
			pl.Close()
			if err == nil {
				break
			}
			if time.Since(began) > time.Minute {
				t.Fatalf("still refused: %v", err)
			}
			time.Sleep(100 * time.Millisecond)
		}
		p.close()
	})
}

// An oversized request is split between entries, and an oversized entry into chunks.
func TestLongRequestsAreCut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		f := &follower{}
		go f.run(p.tb)
		var long atomic.Int64
		p.wires.Hook(func(l memnet.Leg) bool {
			if l.Size > 2<<20 {
				long.Add(1)
			}
			return false
		})
		req := &raft.AppendEntriesRequest{Term: 2, Entries: append(entries(1, 20, 300<<10), entries(21, 1, 9<<20)...)}
		resp := new(raft.AppendEntriesResponse)
		if err := p.ta.AppendEntries("b", "b", req, resp); err != nil || !resp.Success {
			t.Fatalf("got %v, %+v", err, resp)
		}
		if n := long.Load(); n > 0 {
			t.Errorf("%d messages had more than 2 MiB", n)
		}
		var got []*raft.Log
		for _, m := range f.msgs {
			got = append(got, m.Entries...)
		}
		if len(got) != 21 || len(f.msgs) < 7 {
			t.Fatalf("raft got %d entries in %d messages", len(got), len(f.msgs))
		}
		for i, e := range got {
			if w := req.Entries[i]; e.Index != w.Index || e.Term != w.Term || !e.AppendedAt.Equal(w.AppendedAt) || !bytes.Equal(e.Data, w.Data) {
				t.Errorf("entry %d differs", i)
			}
		}
		// If a piece in the middle is rejected, the whole request counts as rejected.
		f.refuse = 30
		req = &raft.AppendEntriesRequest{Term: 2, PrevLogEntry: 21, PrevLogTerm: 2, Entries: entries(22, 20, 300<<10)}
		if err := p.ta.AppendEntries("b", "b", req, resp); err != nil || resp.Success {
			t.Errorf("got %v, %+v, want a refusal", err, resp)
		}
		p.close()
	})
}

// Unfinished transfers use bounded memory and eventually expire.
func TestUnfinishedTransfersAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		piece := make([]byte, chunkBytes)
		refused := 0
		for i := range uint64(300) {
			c := wire.RaftChunk{Transfer: i, Size: 4 * chunkBytes, Data: piece}
			if _, err := p.b.Handle(t.Context(), "a", wire.RaftSendChunk, c.Append(nil), nil); errors.Is(err, dberr.Busy) {
				refused++
			} else if err != nil {
				t.Fatal(err)
			}
		}
		if refused == 0 || p.b.transfers.held > assembleBytes {
			t.Errorf("%d were refused, %d bytes are held", refused, p.b.transfers.held)
		}
		time.Sleep(2 * assembleTimeout)
		c := wire.RaftChunk{Transfer: 1000, Size: 4 * chunkBytes, Data: piece}
		if _, err := p.b.Handle(t.Context(), "a", wire.RaftSendChunk, c.Append(nil), nil); err != nil {
			t.Error(err)
		}
		if p.b.transfers.held != chunkBytes {
			t.Errorf("%d bytes are held, want those of one chunk", p.b.transfers.held)
		}
		// A chunk after a gap is refused, and so are all later chunks.
		for _, offset := range []uint64{2 * chunkBytes, chunkBytes} {
			c.Offset = offset
			if _, err := p.b.Handle(t.Context(), "a", wire.RaftSendChunk, c.Append(nil), nil); err == nil {
				t.Errorf("a chunk at %d was taken", offset)
			}
		}
		p.close()
	})
}

func TestSnapshotIsFetched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		f := &follower{}
		go f.run(p.tb)
		state := bytes.Repeat([]byte("0123456789abcdef"), 100_000)
		install := func(size int, data io.Reader) (*raft.InstallSnapshotResponse, error) {
			resp := new(raft.InstallSnapshotResponse)
			return resp, p.ta.InstallSnapshot("b", "b", &raft.InstallSnapshotRequest{Term: 3, LastLogIndex: 70, Size: int64(size)}, resp, data)
		}
		if resp, err := install(len(state), bytes.NewReader(state)); err != nil || !resp.Success || !bytes.Equal(f.state, state) {
			t.Fatalf("got %v, %+v, %d bytes", err, resp, len(f.state))
		}
		if got := p.ta.Progress(3)["b"].Match; got != 70 {
			t.Errorf("progress: got %d, want 70", got)
		}
		f.state = nil
		for name, c := range map[string]struct {
			size int
			data io.Reader
		}{
			"too short":      {len(state) + 1, bytes.NewReader(state)},
			"too long":       {len(state) - 1, bytes.NewReader(state)},
			"an error in it": {len(state), io.MultiReader(bytes.NewReader(state[:1000]), failing{})},
		} {
			if resp, err := install(c.size, c.data); err == nil && resp.Success || f.state != nil {
				t.Errorf("%s: got %v, %+v, %d bytes", name, err, resp, len(f.state))
			}
		}
		// The transfer stalls.
		var parts atomic.Int64
		p.wires.Hook(func(l memnet.Leg) bool {
			if l.Method == wire.RaftFetch && l.Answer {
				parts.Add(1)
			}
			return parts.Load() > 2
		})
		began := time.Now()
		if resp, err := install(len(state), bytes.NewReader(state)); err == nil && resp.Success || f.state != nil {
			t.Errorf("got %v, %+v", err, resp)
		}
		if took := time.Since(began); took > 2*stallTimeout {
			t.Errorf("given up after %v", took)
		}
		p.close()
	})
}

type failing struct{}

func (failing) Read([]byte) (int, error) { return 0, errors.New("the disk is gone") }

// A follower accepts one snapshot at a time, and an offer that it does not fetch expires quickly.
func TestSnapshotsComeOneAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		p.b.incoming <- struct{}{}
		err := p.ta.InstallSnapshot("b", "b", &raft.InstallSnapshotRequest{Term: 3, Size: 3}, new(raft.InstallSnapshotResponse), bytes.NewReader([]byte("abc")))
		if !errors.Is(err, dberr.Busy) {
			t.Errorf("while another comes: got %v", err)
		}
		<-p.b.incoming
		p.wires.Cut("a", "b")
		began := time.Now()
		err = p.ta.InstallSnapshot("b", "b", &raft.InstallSnapshotRequest{Term: 3, Size: 3}, new(raft.InstallSnapshotResponse), bytes.NewReader([]byte("abc")))
		if err == nil || time.Since(began) > 2*acceptTimeout {
			t.Errorf("unreachable follower: got %v after %v", err, time.Since(began))
		}
		if len(p.a.offers.open) > 0 {
			t.Error("the offer stays open")
		}
		// Only the follower may fetch the snapshot.
		for _, us := range [][]uint64{{1, 1}, {1}, {}, {9, 9}} {
			if _, err := p.a.Handle(t.Context(), "c", wire.RaftFetch, wire.AppendRaftNumbers(nil, us), func([]byte) error { return nil }); err == nil {
				t.Errorf("fetch of %v: got no error", us)
			}
		}
		p.close()
	})
}

// The heartbeats of many groups are batched into shared messages.
func TestHeartbeatsTravelTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		const groups = 50
		ts := []*Transport{p.ta}
		for id := uint64(2); id <= groups; id++ {
			ta, err := p.a.Group(id, nil)
			if err != nil {
				t.Fatal(err)
			}
			tb, err := p.b.Group(id, nil)
			if err != nil {
				t.Fatal(err)
			}
			tb.SetHeartbeatHandler(func(rpc raft.RPC) { rpc.Respond(&raft.AppendEntriesResponse{Term: 7, Success: true}, nil) })
			ts = append(ts, ta)
		}
		var wg sync.WaitGroup
		for i, ta := range ts {
			wg.Go(func() {
				resp := new(raft.AppendEntriesResponse)
				err := ta.AppendEntries("b", "b", &raft.AppendEntriesRequest{Term: 7}, resp)
				if i == 0 {
					if err == nil {
						t.Error("a group without a handler answered")
					}
				} else if err != nil || !resp.Success {
					t.Errorf("group %d: %v, %+v", ta.id, err, resp)
				}
			})
		}
		wg.Wait()
		if n := p.wires.Calls(wire.RaftHeartbeat); n != 2 { // a failed call is retried once
			t.Errorf("%d heartbeats and one again took %d calls", groups, n)
		}
		p.close()
	})
}

// A peer that is restricted to shards cannot call any method that changes the metadata group.
func TestStorageHasNoSayInTheMetadata(t *testing.T) {
	p := newPair(t)
	defer p.close()
	if _, err := p.a.Group(Metadata, nil); err != nil {
		t.Fatal(err)
	}
	for m, body := range map[wire.Method][]byte{
		wire.RaftRequestVote:    (&wire.RaftVote{Group: Metadata, Term: 9}).Append(nil),
		wire.RaftRequestPreVote: (&wire.RaftVote{Group: Metadata, Term: 9}).Append(nil),
		wire.RaftTimeoutNow:     wire.AppendNumber(nil, Metadata),
		wire.RaftOffer:          (&wire.RaftInstall{Group: Metadata, Term: 9}).Append(nil),
	} {
		if _, err := p.a.HandleShards(t.Context(), "x", m, body, nil); !errors.Is(err, dberr.InsufficientPrivilege) {
			t.Errorf("method %d: got %v", m, err)
		}
	}
	b, err := p.a.HandleShards(t.Context(), "x", wire.RaftSend, (&wire.RaftAppend{Group: Metadata, Term: 9}).Append(nil), nil)
	if err != nil {
		t.Fatal(err)
	}
	if answer, err := wire.DecodeRaftAppended(b); err != nil || !answer.Unknown {
		t.Errorf("entries: got %+v, %v", answer, err)
	}
}

// Malformed messages are rejected.
func TestRubbishIsRefused(t *testing.T) {
	p := newPair(t)
	defer p.close()
	for m := wire.RaftSend; m <= wire.RaftReport; m++ {
		for _, body := range [][]byte{nil, {0xc1}, {0xff, 0xff}, bytes.Repeat([]byte{0x91}, 1000)} {
			if _, err := p.a.Handle(t.Context(), "x", m, body, nil); err == nil {
				t.Errorf("method %d took %x", m, body)
			}
		}
	}
	if _, err := p.a.Handle(t.Context(), "x", wire.StorageExecute, nil, nil); !errors.Is(err, dberr.ProtocolViolation) {
		t.Errorf("another method: got %v", err)
	}
	if _, err := p.a.Group(1, nil); !errors.Is(err, dberr.ObjectInUse) {
		t.Errorf("a second member: got %v", err)
	}
	if _, err := New(Config{Node: "z"}).call(context.Background(), time.Second, "a", wire.RaftConfirm, nil); !errors.Is(err, dberr.CannotConnectNow) {
		t.Errorf("without peers: got %v", err)
	}
}

func FuzzHandle(f *testing.F) {
	n := New(Config{Node: "a"})
	t, err := n.Group(1, nil)
	if err != nil {
		f.Fatal(err)
	}
	go (&follower{}).run(t)
	f.Cleanup(func() { t.Leave(); n.Close() })
	f.Add(uint8(0), (&wire.RaftAppend{Group: 1, Term: 1, Entries: []wire.RaftEntry{{Index: 1}}}).Append(nil))
	f.Add(uint8(1), (&wire.RaftChunk{Transfer: 1, Size: 2, Data: []byte("a")}).Append(nil))
	f.Add(uint8(5), (&wire.RaftHeartbeats{Heartbeats: []wire.RaftGroupHeartbeat{{Group: 1}}}).Append(nil))
	f.Add(uint8(6), wire.AppendRaftNumbers(nil, []uint64{1}))
	f.Add(uint8(7), (&wire.RaftInstall{Group: 1, Size: 3}).Append(nil))
	f.Add(uint8(8), wire.AppendRaftNumbers(nil, []uint64{1, 2}))
	f.Add(uint8(9), (&wire.RaftOrphans{Groups: []wire.RaftOrphan{{Group: 1}}}).Append(nil))
	f.Fuzz(func(_ *testing.T, method uint8, body []byte) {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Millisecond)
		defer cancel()
		n.Handle(ctx, "b", wire.RaftSend+wire.Method(method%10), body, func([]byte) error { return nil })
	})
}
