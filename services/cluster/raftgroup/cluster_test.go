package raftgroup

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/cluster/raftlog"
	"nodedb.internal/services/cluster/raftnet"
	"nodedb.internal/services/testkit/memnet"
)

// Stream implements Streamer.
func (c *counter) Stream(context.Context, uint64) (State, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var b []byte
	for _, v := range []uint64{c.sum, uint64(c.n), c.at.index, c.at.term} {
		b = binary.LittleEndian.AppendUint64(b, v)
	}
	return State{Index: c.at.index, Term: c.at.term, Size: int64(len(b)), Data: io.NopCloser(bytes.NewReader(b))}, nil
}

// restores is an FSM that counts the snapshots it has restored.
type restores struct {
	counter
	n int
}

func (r *restores) Restore(rd io.Reader) error {
	r.n++
	return r.counter.Restore(rd)
}

// replica is one node of a group under test.
type replica struct {
	name  string
	log   *raftlog.Log
	wires *memnet.Net
	net   *raftnet.Network
	fsm   *restores
	group *Group
}

// network creates the named replicas and connects them to each other.
func network(t testing.TB, names ...string) []*replica {
	t.Helper()
	wires := memnet.New(1)
	var all []*replica
	for _, n := range names {
		m := &replica{name: n, log: openLog(t, t.TempDir()), wires: wires, fsm: &restores{}}
		m.connect()
		all = append(all, m)
	}
	return all
}

func (m *replica) connect() {
	m.net = raftnet.New(raftnet.Config{Node: m.name, Peers: m.wires.From(m.name)})
	m.wires.Serve(m.name, m.net.Handle)
}

func (m *replica) start(t testing.TB, voters ...string) {
	t.Helper()
	g, err := Start(Config{ID: 1, Node: m.name, Log: m.log.Group(1), FSM: m.fsm, Network: m.net, Voters: voters})
	if err != nil {
		t.Fatal(err)
	}
	m.group = g
}

func (m *replica) stop(t testing.TB) {
	t.Helper()
	shutdown(t, m.group)
	m.net.Close()
	if err := m.log.Close(); err != nil {
		t.Error(err)
	}
}

// lead makes m the leader.
func (m *replica) lead(t testing.TB) uint64 {
	t.Helper()
	for range 40 {
		if !m.group.IsOnlyVoter() { // a sole voter campaigns by itself and would lose leadership
			m.group.trans.Campaign()
		}
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		term, err := m.group.WaitLeading(ctx)
		cancel()
		if err == nil {
			return term
		}
	}
	t.Fatalf("%s does not become the leader", m.name)
	return 0
}

func await(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for range 20000 {
		if ok() {
			return
		}
		time.Sleep(time.Millisecond)
	}
	t.Fatalf("never happened: %s", what)
}

func TestThreeMembersAgreeAndChangeLeaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := network(t, "n1", "n2", "n3")
		for _, m := range all {
			m.start(t, "n1", "n2", "n3")
		}
		var mu sync.Mutex
		var seen []Leadership
		cancel := all[0].group.Subscribe(func(l Leadership) {
			mu.Lock()
			defer mu.Unlock()
			seen = append(seen, l)
		})
		term := all[0].lead(t)
		for i := uint64(1); i <= 50; i++ {
			propose(t, all[0].group, i)
		}
		if err := all[0].group.Confirm(context.Background()); err != nil {
			t.Errorf("confirm: %v", err)
		}
		await(t, "the follower knows its leader", func() bool { return all[1].group.Leader().Leader == "n1" })
		_, _, err := all[1].group.Propose(add(1)).Wait(context.Background())
		if e, ok := dberr.As(err); !ok || e.Code != dberr.NotLeader || e.Leader != "n1" || e.LeaderTerm != term {
			t.Errorf("proposal to a follower: got %#v, want %v of n1 in term %d", err, dberr.NotLeader, term)
		}
		if err := all[0].group.Transfer(context.Background(), "n2"); err != nil {
			t.Fatal(err)
		}
		second, err := all[1].group.WaitLeading(context.Background())
		if err != nil {
			t.Fatal(err)
		}
		if second <= term {
			t.Errorf("got term %d after %d", second, term)
		}
		propose(t, all[1].group, 1000)
		await(t, "everybody has applied everything", func() bool {
			for _, m := range all {
				if sum, _ := m.fsm.total(); sum != 50*51/2+1000 {
					return false
				}
			}
			return true
		})
		if leading, _ := all[0].group.Leadership(); leading {
			t.Error("the old leader still leads")
		}
		mu.Lock()
		var led, lost bool
		for _, l := range seen {
			led = led || l.Leading && l.Term == term
			lost = lost || led && !l.Leading
		}
		mu.Unlock()
		if !led || !lost {
			t.Errorf("subscriber of n1 saw %+v, want term %d won and lost", seen, term)
		}
		cancel()
		for _, m := range all {
			m.stop(t)
		}
	})
}

func TestLostQuorumLeavesOutcomeUnknown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := network(t, "n1", "n2", "n3")
		for _, m := range all {
			m.start(t, "n1", "n2", "n3")
		}
		all[0].lead(t)
		propose(t, all[0].group, 1)
		for _, m := range all {
			m.wires.Isolate(m.name, "n1", "n2", "n3")
		}
		f := all[0].group.Propose(add(2))
		ctx, cancel := context.WithTimeout(context.Background(), time.Millisecond)
		defer cancel()
		if _, _, err := f.Wait(ctx); dberr.CodeOf(err) != dberr.StatementCompletionUnknown || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a wait that ended early: got %v, want %v", err, dberr.StatementCompletionUnknown)
		}
		if _, _, err := f.Wait(context.Background()); dberr.CodeOf(err) != dberr.StatementCompletionUnknown {
			t.Errorf("without a quorum: got %v, want %v", err, dberr.StatementCompletionUnknown)
		}
		await(t, "the leader steps down", func() bool { l, _ := all[0].group.Leadership(); return !l })
		if _, _, err := all[0].group.Propose(add(3)).Wait(context.Background()); dberr.CodeOf(err).Safety() != dberr.Safe {
			t.Errorf("after that: got %v, want an error that is safe to retry", err)
		}
		for _, m := range all {
			m.stop(t)
		}
	})
}

// parted returns a leader whose log was truncated up to entry 50, and a follower with 70 entries
// that diverge from the leader's log from entry 11 on. A third node has only the first 10 entries.
func parted(t *testing.T, names ...string) []*replica {
	t.Helper()
	all := network(t, names...)
	var c raft.Configuration
	for _, n := range names {
		c.Servers = append(c.Servers, raft.Server{ID: raft.ServerID(n), Address: raft.ServerAddress(n)})
	}
	config := raft.EncodeConfiguration(c)
	write := func(m *replica, from, to, term uint64) {
		for i := from; i <= to; i++ {
			l := &raft.Log{Index: i, Term: term, Type: raft.LogCommand, Data: add(term)}
			if i == 1 {
				l.Type, l.Data = raft.LogConfiguration, config
			}
			if err := m.log.Group(1).StoreLog(l); err != nil {
				t.Fatal(err)
			}
		}
		if err := m.log.Group(1).SetUint64([]byte("CurrentTerm"), term); err != nil {
			t.Fatal(err)
		}
	}
	leader := all[0]
	write(leader, 51, 60, 2)
	leader.fsm.at, leader.fsm.sum, leader.fsm.durable.at = position{50, 2}, 9+2*40, position{50, 2}
	store, err := openSnapshots(leader.log.Group(1), leader.fsm)
	if err != nil {
		t.Fatal(err)
	}
	if err := store.saveMetadata(&metadata{Format: 1, Index: 50, Term: 2, Configuration: config, ConfigurationIndex: 1, FSMIndex: 50, FSMTerm: 2}); err != nil {
		t.Fatal(err)
	}
	for i, m := range all[1:] {
		write(m, 1, []uint64{70, 10}[i], 1)
		m.fsm.at, m.fsm.sum = position{5, 1}, 4
	}
	return all
}

// Raft v1.8.0 installs snapshots forever on a follower whose log diverges from the snapshot
// (hashicorp/raft #697). The no-op that repair writes ends the loop.
func TestDivergentFollowerTakesOneSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := parted(t, "n1", "n2")
		leader, follower := all[0], all[1]
		for _, m := range all {
			m.start(t)
		}
		leader.lead(t)
		propose(t, leader.group, 1000)
		want := uint64(9 + 2*50 + 1000)
		await(t, "the follower catches up", func() bool { sum, _ := follower.fsm.total(); return sum == want })
		if sum, _ := leader.fsm.total(); sum != want {
			t.Errorf("leader: got %d, want %d", sum, want)
		}
		if follower.fsm.n != 1 {
			t.Errorf("the follower received %d states, want 1", follower.fsm.n)
		}
		if m := follower.group.store.newest(); m == nil || m.Spool != "" || m.Index != 50 {
			t.Errorf("got snapshot %+v, want one at 50 whose copy is gone", m)
		}
		for _, m := range all {
			m.stop(t)
		}
		// The follower can restart from its new state.
		follower.log = openLog(t, follower.log.Dir())
		follower.connect()
		follower.start(t)
		follower.stop(t)
	})
}

// A member that receives a snapshot must drop the log entries that the sender did not have, or it
// would replicate them as a leader.
func TestReceivedStateEndsADivergentLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := parted(t, "n1", "n2", "n3")
		all[0].wires.Refuse(true)
		all[0].wires.Isolate("n3", "n1", "n2")
		for _, m := range all {
			m.start(t)
		}
		all[0].lead(t)
		propose(t, all[0].group, 1000)
		want := uint64(9 + 2*50 + 1000)
		await(t, "n2 has received the state", func() bool { sum, _ := all[1].fsm.total(); return sum == want })
		all[0].wires.Heal()
		all[0].wires.Isolate("n1", "n2", "n3")
		all[1].lead(t)
		propose(t, all[1].group, 5000)
		await(t, "n3 has applied all", func() bool { return all[2].group.AppliedIndex() >= all[1].group.AppliedIndex() })
		if sum, _ := all[2].fsm.total(); sum != want+5000 {
			t.Errorf("n3: got %d, want %d", sum, want+5000)
		}
		for _, m := range all {
			m.stop(t)
		}
	})
}

// The spool file is kept until the FSM is durable, so a snapshot survives a crash between its
// receipt and its restore.
func TestReceivedStateIsRestoredAfterCrash(t *testing.T) {
	l := openLog(t, t.TempDir())
	sender := &counter{sum: 77, n: 7, at: position{40, 3}}
	st, err := sender.Stream(context.Background(), 0)
	if err != nil {
		t.Fatal(err)
	}
	fsm := &restores{}
	store, err := openSnapshots(l.Group(1), fsm)
	if err != nil {
		t.Fatal(err)
	}
	c := raft.Configuration{Servers: []raft.Server{{ID: "n1", Address: "n1"}}}
	k, err := store.Create(1, 40, 3, c, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := io.Copy(k, st.Data); err != nil {
		t.Fatal(err)
	}
	if err := k.Close(); err != nil {
		t.Fatal(err)
	}
	g := startAlone(t, l, 1, fsm)
	if sum, n := fsm.total(); sum != 77 || n != 7 || fsm.n != 1 {
		t.Errorf("got sum %d of %d after %d restores, want 77 of 7 after one", sum, n, fsm.n)
	}
	if sum, index := propose(t, g, 3); sum != 80 || index <= 40 {
		t.Errorf("got sum %d at index %d, want 80 after 40", sum, index)
	}
	shutdown(t, g)
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
}

func TestStateAndLogThatDoNotBelongTogether(t *testing.T) {
	for name, at := range map[string]position{
		"the log lost its end":        {500, 2},
		"the state is of another log": {5, 9},
	} {
		t.Run(name, func(t *testing.T) {
			l := openLog(t, t.TempDir())
			g := startAlone(t, l, 1, &counter{})
			for range 20 {
				propose(t, g, 1)
			}
			shutdown(t, g)
			_, err := Start(Config{ID: 1, Node: "n1", Log: l.Group(1), FSM: &counter{at: at}})
			if dberr.CodeOf(err) != dberr.DataCorrupted {
				t.Errorf("got %v, want %v", err, dberr.DataCorrupted)
			}
			l.Close()
		})
	}
	t.Run("the state lost what was truncated", func(t *testing.T) {
		l := openLog(t, t.TempDir())
		g := startAlone(t, l, 1, &counter{})
		for range 20 {
			propose(t, g, 1)
		}
		if err := g.Snapshot(context.Background()); err != nil {
			t.Fatal(err)
		}
		propose(t, g, 1)
		shutdown(t, g)
		_, err := Start(Config{ID: 1, Node: "n1", Log: l.Group(1), FSM: &counter{}})
		if dberr.CodeOf(err) != dberr.DataCorrupted {
			t.Errorf("got %v, want %v", err, dberr.DataCorrupted)
		}
		l.Close()
	})
}

func TestManyGroupsShareOneLog(t *testing.T) {
	const groups = 64
	dir := t.TempDir()
	fsms := make([]*counter, groups)
	for i := range fsms {
		fsms[i] = &counter{}
	}
	for round := range uint64(2) {
		l := openLog(t, dir)
		var wg sync.WaitGroup
		errs := make([]error, groups)
		all := make([]*Group, groups)
		began := time.Now()
		for i := range fsms {
			wg.Go(func() {
				g, err := Start(Config{ID: uint64(i + 1), Node: "n1", Log: l.Group(uint64(i + 1)), FSM: fsms[i]})
				if err != nil {
					errs[i] = err
					return
				}
				all[i] = g
				if _, err := g.WaitLeading(context.Background()); err != nil {
					errs[i] = err
					return
				}
				for range 20 {
					if _, _, err := g.Propose(add(uint64(i))).Wait(context.Background()); err != nil {
						errs[i] = err
						return
					}
				}
			})
		}
		wg.Wait()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
		t.Logf("round %d took %v, %d syncs", round, time.Since(began), l.Stats().Syncs)
		for i, g := range all {
			shutdown(t, g)
			if sum, _ := fsms[i].total(); sum != uint64(i)*20*(round+1) {
				t.Errorf("round %d, group %d: got %d, want %d", round, i+1, sum, uint64(i)*20*(round+1))
			}
			fsms[i] = fsms[i].crash()
		}
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// After the log fails, no call hangs and no proposal reports success.
func TestFailedLogEndsTheGroup(t *testing.T) {
	f := newFailing(t)
	g := startAlone(t, f.log, 1, &counter{})
	propose(t, g, 1)
	f.fail()
	_, _, err := g.Propose(add(2)).Wait(context.Background())
	if dberr.CodeOf(err) != dberr.IOError {
		t.Errorf("got %v, want %v", err, dberr.IOError)
	}
	await(t, "the group stops leading", func() bool { l, _ := g.Leadership(); return !l })
	if _, _, err := g.Propose(add(3)).Wait(context.Background()); dberr.CodeOf(err) != dberr.IOError {
		t.Errorf("later: got %v, want %v", err, dberr.IOError)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if err := g.Shutdown(ctx); err != nil {
		t.Error(err)
	}
	if err := f.log.Close(); err == nil {
		t.Error("close of a failed log: got no error")
	}
}

// A streamed snapshot that is newer than the snapshot metadata carries the configuration at its own
// index, because the receiver never gets the configuration entries.
func TestSnapshotBringsTheNewestMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := network(t, "n1", "n2", "n3")
		leader := all[0]
		leader.start(t, "n1")
		leader.lead(t)
		propose(t, leader.group, 1)
		if err := leader.group.Snapshot(context.Background()); err != nil {
			t.Fatal(err)
		}
		for _, m := range all[1:] {
			g, err := Start(Config{ID: 1, Node: m.name, Log: m.log.Group(1), FSM: m.fsm, Network: m.net, Join: true})
			if err != nil {
				t.Fatal(err)
			}
			m.group = g
			m.wires.Refuse(true)
			m.wires.Isolate(m.name, "n1", "n2", "n3") // delay the snapshot until it includes the change
			if err := leader.group.Raft().AddNonvoter(raft.ServerID(m.name), raft.ServerAddress(m.name), 0, 0).Error(); err != nil {
				t.Fatal(err)
			}
			propose(t, leader.group, 10)
			m.wires.Heal()
			await(t, m.name+" catches up", func() bool { sum, _ := m.fsm.total(); want, _ := leader.fsm.total(); return sum == want })
			if m.fsm.n != 1 {
				t.Errorf("%s received %d states, want 1", m.name, m.fsm.n)
			}
			servers := m.group.store.newest().toRaftMeta().Configuration.Servers
			found := false
			for _, s := range servers {
				found = found || s.ID == raft.ServerID(m.name)
			}
			if !found {
				t.Errorf("%s received the members %v, without itself", m.name, servers)
			}
		}
		for _, m := range all {
			m.stop(t)
		}
	})
}

// A snapshot that the FSM rejects leaves nothing behind.
func TestRefusedStateLeavesNoTrace(t *testing.T) {
	l := openLog(t, t.TempDir())
	defer l.Close()
	store, err := openSnapshots(l.Group(1), &picky{})
	if err != nil {
		t.Fatal(err)
	}
	k, err := store.Create(1, 40, 3, raft.Configuration{}, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := k.Write([]byte("whatever")); err != nil {
		t.Fatal(err)
	}
	if err := k.Close(); err == nil {
		t.Error("got no error")
	}
	fs, dir := store.spoolDir()
	if names, err := fs.List(dir); err != nil || len(names) > 0 || store.newest() != nil {
		t.Errorf("left behind: %v, %v, snapshot %v", names, err, store.newest())
	}
	// A spool file left by a crash is removed at the next start.
	k, _ = store.Create(1, 40, 3, raft.Configuration{}, 1, nil)
	k.Write([]byte("whatever"))
	if _, err := openSnapshots(l.Group(1), &picky{}); err != nil {
		t.Fatal(err)
	}
	if names, err := fs.List(dir); err != nil || len(names) > 0 {
		t.Errorf("left by a crash: %v, %v", names, err)
	}
}

// picky is an FSM that rejects every snapshot.
type picky struct{ counter }

func (*picky) Verify(io.Reader, int64, uint64, uint64) error { return errors.New("not this one") }
