package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	raftwal "github.com/hashicorp/raft-wal"
)

// walGroups are single-member groups on unmodified hashicorp/raft, each with its own raft-wal.
type walGroups struct {
	rafts []*raft.Raft
	logs  []*raftwal.WAL
}

// noState is a state machine without state.
type noState struct{}

// Apply implements raft.FSM.
func (noState) Apply(*raft.Log) any { return nil }

// ApplyBatch implements raft.BatchingFSM.
func (noState) ApplyBatch(logs []*raft.Log) []any { return make([]any, len(logs)) }

// Snapshot implements raft.FSM.
func (noState) Snapshot() (raft.FSMSnapshot, error) { return nil, errors.New("there is no state") }

// Restore implements raft.FSM.
func (noState) Restore(io.ReadCloser) error { return nil }

func startWALGroups(dir string, groups int) (*walGroups, error) {
	w := &walGroups{}
	for i := range groups {
		dir := filepath.Join(dir, "wal", fmt.Sprint(i))
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return nil, err
		}
		log, err := raftwal.Open(dir)
		if err != nil {
			return nil, err
		}
		w.logs = append(w.logs, log)
		cfg := raft.DefaultConfig()
		cfg.LocalID, cfg.BatchApplyCh, cfg.MaxAppendEntries, cfg.LogOutput = "n", true, 256, io.Discard
		addr, trans := raft.NewInmemTransport("")
		members := raft.Configuration{Servers: []raft.Server{{ID: cfg.LocalID, Address: addr}}}
		snaps := raft.NewInmemSnapshotStore()
		if err := raft.BootstrapCluster(cfg, log, log, snaps, trans, members); err != nil {
			return nil, err
		}
		r, err := raft.NewRaft(cfg, noState{}, log, log, snaps, trans)
		if err != nil {
			return nil, err
		}
		w.rafts = append(w.rafts, r)
	}
	for i, r := range w.rafts {
		select {
		case <-r.LeaderCh():
		case <-time.After(20 * time.Second):
			return nil, fmt.Errorf("group %d of the reference got no leader", i)
		}
	}
	return w, nil
}

func (w *walGroups) stop() {
	for i, r := range w.rafts {
		r.Shutdown().Error()
		w.logs[i].Close()
	}
}

// driveLoad proposes 200-byte commands for one round and returns the commands applied per second.
// Waiting commands share an entry, as they do on NodeDB's side.
func (w *walGroups) driveLoad(l load) float64 {
	var wg sync.WaitGroup
	var n atomic.Int64
	began := time.Now()
	for _, r := range w.rafts {
		l.startProposers(&wg, &n, began, newCoalescer(func(data []byte) func() error { return r.Apply(data, 0).Error }).propose)
	}
	wg.Wait()
	return float64(n.Load()) / time.Since(began).Seconds()
}

// compareWithRaftWAL compares a load with the same load on raft-wal.
func compareWithRaftWAL(l load) func(string) (Run, error) {
	return func(dir string) (Run, error) {
		w, err := startWALGroups(dir, l.groups)
		if err != nil {
			return Run{}, err
		}
		c, err := startReplicas(dir, l)
		if err != nil {
			w.stop()
			return Run{}, err
		}
		return Run{
			Round: func() (float64, float64, error) {
				ops, _, took := c.driveLoad(l)
				return ops / took.Seconds(), w.driveLoad(l), nil
			},
			Stop: func() { c.stop(); w.stop() },
		}, nil
	}
}
