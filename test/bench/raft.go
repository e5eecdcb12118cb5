package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"nodedb.internal/services/cluster/raftgroup"
	"nodedb.internal/services/cluster/raftlog"
	"nodedb.internal/services/cluster/raftnet"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/testkit/memnet"
)

const rawName = "raw 4 KiB fdatasync"

func init() {
	register(
		Benchmark{Name: "log/1-writer", Unit: "op/s", Reference: rawName, AtLeast: 0.7, Start: logRun(1)},
		Benchmark{Name: "log/16-groups", Unit: "op/s", Reference: rawName, AtLeast: 1.5, Start: logRun(16)},
		Benchmark{Name: "log/validation", Unit: "MB/s", Reference: "300 MB/s", AtLeast: 1, Start: logScanRun},
		Benchmark{Name: "raft/1-node-1-proposer", Unit: "op/s", Reference: rawName, AtLeast: 0.6, Start: raftRun(load{nodes: 1, groups: 1, proposers: 1}, perSecond)},
		Benchmark{Name: "raft/1-node-16x16", Unit: "op/s", Reference: rawName, AtLeast: 4, Start: raftRun(load{nodes: 1, groups: 16, proposers: 16}, perSecond)},
		Benchmark{Name: "raft/1-node-16x128-coalesced", Unit: "op/s", Reference: rawName, AtLeast: 10, Start: raftRun(load{nodes: 1, groups: 16, proposers: 128, coalesce: true}, perSecond)},
		Benchmark{Name: "raft/1-node-16x128-syncs", Unit: "sync", Reference: "operations", AtMost: 0.05, Start: raftRun(load{nodes: 1, groups: 16, proposers: 128, coalesce: true}, syncsPerOp)},
		Benchmark{Name: "raft/1-node-16x128-raft-wal", Unit: "op/s", Reference: "raft on raft-wal", AtLeast: 2.5, Start: compareWithRaftWAL(load{nodes: 1, groups: 16, proposers: 128, coalesce: true})},
		Benchmark{Name: "raft/3-nodes-1-proposer", Unit: "op/s", Reference: rawName, AtLeast: 0.2, Start: raftRun(load{nodes: 3, groups: 1, proposers: 1}, perSecond)},
		Benchmark{Name: "raft/3-nodes-16x512-coalesced", Unit: "op/s", Reference: rawName, AtLeast: 8, Start: raftRun(load{nodes: 3, groups: 16, proposers: 512, coalesce: true}, perSecond)},
		Benchmark{Name: "raft/3-nodes-16x512-syncs", Unit: "sync", Reference: "operations", AtMost: 0.03, Start: raftRun(load{nodes: 3, groups: 16, proposers: 512, coalesce: true}, syncsPerOp)},
		Benchmark{Name: "raft/3-nodes-16x512-slow-disk", Unit: "op/s", Reference: rawName + " + 2 ms", AtLeast: 40, Start: raftRun(load{nodes: 3, groups: 16, proposers: 512, coalesce: true, slow: 2 * time.Millisecond}, perSecond)},
		Benchmark{Name: "raft/3-nodes-128-readers", Unit: "read/s", Reference: "VerifyLeader each", AtLeast: 3, Start: raftRun(load{nodes: 3, groups: 1}, readsPerSecond)},
		Benchmark{Name: "raft/3-nodes-128-readers-calls", Unit: "call", Reference: "reads", AtMost: 0.05, Start: raftRun(load{nodes: 3, groups: 1}, callsPerRead)},
		Benchmark{Name: "raft/3-nodes-64-groups-idle", Unit: "core", Reference: "0.08 core", AtMost: 1, Start: idleGroupsRun(3)},
		Benchmark{Name: "raft/64-groups-idle", Unit: "core", Reference: "0.08 core", AtMost: 1, Start: idleGroupsRun(1)},
		Benchmark{Name: "raft/ready", Unit: "ms", Reference: "100 ms", AtMost: 1, Start: groupsReadyRun},
	)
}

// logRun measures StoreLog with 200-byte entries and one writer per group.
func logRun(groups int) func(string) (Run, error) {
	return func(dir string) (Run, error) {
		raw, err := newRawSync(dir)
		if err != nil {
			return Run{}, err
		}
		l, err := raftlog.Open(filepath.Join(dir, "log"), raftlog.Options{})
		if err != nil {
			return Run{}, err
		}
		next := make([]uint64, groups)
		round := func() (ours, f float64, err error) {
			f, err = raw.meanRateAround(func() error {
				ours = logRound(l, next)
				return l.Err()
			})
			return ours, f, err
		}
		return Run{Round: round, Stop: func() { l.Close() }}, nil
	}
}

// logRound runs one writer per group and returns the entries stored per second.
func logRound(l *raftlog.Log, next []uint64) float64 {
	var wg sync.WaitGroup
	var n atomic.Int64
	began := time.Now()
	for i := range next {
		wg.Go(func() {
			g := l.Group(uint64(i + 1))
			for time.Since(began) < roundTime {
				next[i]++
				if g.StoreLog(&raft.Log{Index: next[i], Term: 1, Data: make([]byte, 200)}) != nil {
					return
				}
				n.Add(1)
			}
			if g.DeleteRange(1, next[i]-1) != nil {
				return
			}
		})
	}
	wg.Wait()
	return float64(n.Load()) / time.Since(began).Seconds()
}

// logScanRun measures how fast Open scans a 128 MiB log.
func logScanRun(dir string) (Run, error) {
	dir = filepath.Join(dir, "log")
	l, err := raftlog.Open(dir, raftlog.Options{})
	if err != nil {
		return Run{}, err
	}
	logs := make([]*raft.Log, 256)
	index := uint64(0)
	for l.Stats().Bytes < 128<<20 {
		for i := range logs {
			index++
			logs[i] = &raft.Log{Index: index, Term: 1, Data: make([]byte, 1000)}
		}
		if err := l.Group(1).StoreLogs(logs); err != nil {
			return Run{}, err
		}
	}
	if err := l.Close(); err != nil {
		return Run{}, err
	}
	return Run{Round: func() (float64, float64, error) {
		began := time.Now()
		r, err := raftlog.Check(vfs.Default, dir)
		if err != nil {
			return 0, 0, err
		}
		var size int64
		for _, s := range r.Segments {
			size += s.Size
		}
		return float64(size) / 1e6 / time.Since(began).Seconds(), 300, nil
	}}, nil
}

// load describes the workload of a Raft benchmark.
type load struct {
	nodes, groups int
	proposers     int // in total, divided evenly among the groups
	coalesce      bool
	slow          time.Duration // added to each sync
}

// slowDisk is a filesystem whose syncs take longer.
type slowDisk struct {
	vfs.FS
	by time.Duration
}

// Create implements vfs.FS.
func (d slowDisk) Create(path string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := d.FS.Create(path, c)
	return slowFile{f, d.by}, err
}

// OpenReadWrite implements vfs.FS.
func (d slowDisk) OpenReadWrite(path string, c vfs.DiskWriteCategory, o ...vfs.OpenOption) (vfs.File, error) {
	f, err := d.FS.OpenReadWrite(path, c, o...)
	return slowFile{f, d.by}, err
}

type slowFile struct {
	vfs.File
	by time.Duration
}

// SyncData implements vfs.File.
func (f slowFile) SyncData() error {
	time.Sleep(f.by)
	return f.File.SyncData()
}

// sink is a state machine without state.
type sink struct{ last atomic.Uint64 }

// ApplyBatch implements raftgroup.FSM.
func (s *sink) ApplyBatch(entries []*raft.Log) []any {
	s.last.Store(entries[len(entries)-1].Index)
	return make([]any, len(entries))
}

// Persisted implements raftgroup.FSM.
func (s *sink) Persisted(context.Context) (uint64, uint64, error) { return s.last.Load(), 0, nil }

// Restore implements raftgroup.FSM.
func (s *sink) Restore(io.Reader) error { return nil }

// replicas is a set of nodes in this process, each with its own log on disk.
type replicas struct {
	logs    []*raftlog.Log
	nets    []*raftnet.Network // set only if there are several nodes
	wires   *memnet.Net        // the in-memory network that connects them
	groups  []*raftgroup.Group // all of them
	leaders []*raftgroup.Group // one per group
}

func startReplicas(dir string, l load) (*replicas, error) {
	c := &replicas{}
	names := make([]string, l.nodes)
	for n := range names {
		names[n] = fmt.Sprintf("n%d", n)
		o := raftlog.Options{}
		if l.slow > 0 {
			o.FS = slowDisk{vfs.Default, l.slow}
		}
		lg, err := raftlog.Open(filepath.Join(dir, names[n]), o)
		if err != nil {
			return nil, err
		}
		c.logs = append(c.logs, lg)
	}
	if l.nodes > 1 {
		c.wires = memnet.New(1)
		for _, n := range names {
			net := raftnet.New(raftnet.Config{Node: n, Peers: c.wires.From(n)})
			c.wires.Serve(n, net.Handle)
			c.nets = append(c.nets, net)
		}
	}
	var led []<-chan *raftgroup.Group
	for id := uint64(1); id <= uint64(l.groups); id++ {
		ch, err := c.startGroup(id, names)
		if err != nil {
			return nil, err
		}
		led = append(led, ch)
	}
	for i, ch := range led {
		select {
		case g := <-ch:
			c.leaders = append(c.leaders, g)
		case <-time.After(20 * time.Second):
			return nil, fmt.Errorf("group %d got no leader", i+1)
		}
	}
	return c, nil
}

// startGroup starts a group and returns a channel that receives its leaders.
func (c *replicas) startGroup(id uint64, names []string) (<-chan *raftgroup.Group, error) {
	led := make(chan *raftgroup.Group, 16)
	for n := range names {
		cfg := raftgroup.Config{ID: id, Node: names[n], Log: c.logs[n].Group(id), FSM: &sink{}, Voters: names, SnapshotBytes: 32 << 20}
		if len(names) > 1 {
			cfg.Network = c.nets[n]
		}
		g, err := raftgroup.Start(cfg)
		if err != nil {
			return nil, err
		}
		c.groups = append(c.groups, g)
		g.Subscribe(func(v raftgroup.Leadership) {
			if v.Leading {
				select {
				case led <- g:
				default:
				}
			}
		})
	}
	return led, nil
}

func (c *replicas) stop() {
	var wg sync.WaitGroup
	for _, g := range c.groups {
		wg.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
			defer cancel()
			g.Shutdown(ctx)
		})
	}
	wg.Wait()
	for _, n := range c.nets {
		n.Close()
	}
	for _, l := range c.logs {
		l.Close()
	}
}

// driveLoad proposes 200-byte commands for one round. It returns the number of commands applied, the
// number of syncs that the first node made for them, and the elapsed time.
func (c *replicas) driveLoad(l load) (ops float64, syncs float64, took time.Duration) {
	var wg sync.WaitGroup
	var n atomic.Int64
	before := c.logs[0].Stats().Syncs
	began := time.Now()
	for _, g := range c.leaders {
		propose := func(chan bool) bool {
			_, _, err := g.Propose(commands[:commandSize]).Wait(context.Background())
			return err == nil
		}
		if l.coalesce {
			propose = newCoalescer(func(data []byte) func() error {
				f := g.Propose(data)
				return func() error { _, _, err := f.Wait(context.Background()); return err }
			}).propose
		}
		l.startProposers(&wg, &n, began, propose)
	}
	wg.Wait()
	took = time.Since(began)
	return float64(n.Load()), float64(c.logs[0].Stats().Syncs - before), took
}

// startProposers starts a group's proposers. Each proposes one command after another until the round ends.
// n counts the successful proposals.
func (l load) startProposers(wg *sync.WaitGroup, n *atomic.Int64, began time.Time, propose func(done chan bool) bool) {
	for range l.proposers / l.groups {
		wg.Go(func() {
			done, mine := make(chan bool, 1), int64(0)
			for time.Since(began) < roundTime && propose(done) {
				mine++
			}
			n.Add(mine)
		})
	}
}

const commandSize = 200

// commands is the read-only payload that all entries share.
var commands [1024 * commandSize]byte

// coalescer batches waiting commands into one entry, as a shard does.
type coalescer struct {
	enter   func(data []byte) (wait func() error) // proposes an entry
	mu      sync.Mutex
	waiting []chan bool // guarded by mu
	flying  int         // guarded by mu: entries in flight
}

func newCoalescer(enter func([]byte) func() error) *coalescer { return &coalescer{enter: enter} }

// propose waits for a command's outcome on the proposer's own reusable channel. That keeps the
// benchmark's overhead low, which matters because it affects both sides of the ratio.
func (c *coalescer) propose(done chan bool) bool {
	c.mu.Lock()
	c.waiting = append(c.waiting, done)
	c.mu.Unlock()
	c.sendBatch()
	return <-done
}

func (c *coalescer) sendBatch() {
	c.mu.Lock()
	if c.flying >= 2 || len(c.waiting) == 0 {
		c.mu.Unlock()
		return
	}
	n := min(len(c.waiting), len(commands)/commandSize)
	batch := append([]chan bool(nil), c.waiting[:n]...)
	c.waiting = append(c.waiting[:0], c.waiting[n:]...)
	c.flying++
	c.mu.Unlock()
	wait := c.enter(commands[:commandSize*n])
	go func() {
		err := wait()
		c.mu.Lock()
		c.flying--
		c.mu.Unlock()
		c.sendBatch()
		for _, done := range batch {
			done <- err == nil
		}
	}()
}

// measure runs one round of a load and returns the results to compare.
type measure func(c *replicas, raw *rawSync, l load) (ours, reference float64, err error)

func perSecond(c *replicas, raw *rawSync, l load) (ours, reference float64, err error) {
	reference, err = raw.meanRateAround(func() error {
		ops, _, took := c.driveLoad(l)
		ours = ops / took.Seconds()
		return nil
	})
	return ours, reference, err
}

func syncsPerOp(c *replicas, _ *rawSync, l load) (float64, float64, error) {
	ops, syncs, _ := c.driveLoad(l)
	return syncs, max(ops, 1), nil
}

func raftRun(l load, m measure) func(string) (Run, error) {
	return func(dir string) (Run, error) {
		raw, err := newRawSync(dir)
		if err != nil {
			return Run{}, err
		}
		c, err := startReplicas(dir, l)
		if err != nil {
			return Run{}, err
		}
		raw.slow = l.slow
		return Run{Round: func() (float64, float64, error) { return m(c, raw, l) }, Stop: c.stop}, nil
	}
}

// idleGroupsRun measures the CPU usage of 64 idle groups, summed over all nodes.
func idleGroupsRun(nodes int) func(dir string) (Run, error) {
	return func(dir string) (Run, error) {
		c, err := startReplicas(dir, load{nodes: nodes, groups: 64})
		if err != nil {
			return Run{}, err
		}
		return Run{Round: func() (float64, float64, error) {
			before, err := cpuTime()
			if err != nil {
				return 0, 0, err
			}
			time.Sleep(2 * time.Second)
			after, err := cpuTime()
			return (after - before).Seconds() / 2, 0.08, err
		}, Stop: c.stop}, nil
	}
}

// measureReads has 128 readers confirm leadership for one round, and returns the reads per second.
func (c *replicas) measureReads(confirm func() error) (float64, error) {
	const readers = 128
	var wg sync.WaitGroup
	var n atomic.Int64
	errs := make([]error, readers)
	began := time.Now()
	for i := range readers {
		wg.Go(func() {
			for time.Since(began) < roundTime {
				if errs[i] = confirm(); errs[i] != nil {
					return
				}
				n.Add(1)
			}
		})
	}
	wg.Wait()
	return float64(n.Load()) / time.Since(began).Seconds(), errors.Join(errs...)
}

func (c *replicas) confirmLeadership() error { return c.leaders[0].Confirm(context.Background()) }

func readsPerSecond(c *replicas, _ *rawSync, _ load) (ours, reference float64, err error) {
	reference, err = c.measureReads(func() error { return c.leaders[0].Raft().VerifyLeader().Error() })
	if err == nil {
		ours, err = c.measureReads(c.confirmLeadership)
	}
	return ours, reference, err
}

func callsPerRead(c *replicas, _ *rawSync, _ load) (ours, reference float64, err error) {
	before := c.wires.Calls(wire.RaftConfirm)
	began := time.Now()
	rate, err := c.measureReads(c.confirmLeadership)
	return float64(c.wires.Calls(wire.RaftConfirm) - before), max(1, rate*time.Since(began).Seconds()), err
}

func cpuTime() (time.Duration, error) {
	var u syscall.Rusage
	err := syscall.Getrusage(syscall.RUSAGE_SELF, &u)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano()), err
}

// groupsReadyRun measures the time from an empty directory until all groups have a leader.
func groupsReadyRun(dir string) (Run, error) {
	n := 0
	return Run{Round: func() (float64, float64, error) {
		n++
		began := time.Now()
		c, err := startReplicas(filepath.Join(dir, fmt.Sprint(n)), load{nodes: 1, groups: 8})
		if err != nil {
			return 0, 0, err
		}
		took := time.Since(began)
		c.stop()
		return float64(took.Microseconds()) / 1e3, 100, nil
	}}, nil
}
