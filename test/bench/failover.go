package main

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/test/cluster"
)

// failing is the cluster whose storage processes the failover benchmarks kill or stop.
var failing struct {
	fixture
	c   *cluster.Cluster
	sql *store
}

func init() {
	failing.start = func(o *owner) (err error) {
		failing.c = cluster.Start(o, clusterOf(1, 1, 4))
		failing.sql, err = sqlStore(o, failing.c)
		return err
	}
	register(
		Benchmark{Name: "cluster/failover-kill", Unit: "ms", Reference: "1000 ms", AtMost: 1, With: &failing.fixture,
			Start: failoverRun((*cluster.Process).Kill, 1000)},
		Benchmark{Name: "cluster/failover-stop", Unit: "ms", Reference: "200 ms", AtMost: 1, With: &failing.fixture,
			Start: failoverRun((*cluster.Process).Stop, 200)},
	)
}

// failoverRun measures how long writes stall when the storage process that leads the most shards
// ends. It reports the longest wait of any write, until every key has been written again.
func failoverRun(end func(*cluster.Process), bound float64) func(string) (Run, error) {
	return func(string) (Run, error) {
		return Run{Round: func() (ms, reference float64, err error) {
			err = failing.owner.catchFatal(func() error {
				p := failing.c.ShardLeader()
				w, err := startWriters()
				if err != nil {
					return err
				}
				signalled := time.Now()
				end(p)
				longest, err := w.finishWrites(signalled)
				ms = float64(longest.Microseconds()) / 1e3
				p.Start()
				return err
			})
			return ms, bound, err
		}}, nil
	}
}

const (
	writers       = 16
	keysOfWriters = 64 // enough for each of four shards to have several
	writerPause   = 10 * time.Millisecond
	writerTimeout = 30 * time.Second
)

// writing is a group of clients that each write their keys in a loop.
type writing struct {
	done  []chan struct{} // per writer; closed when it has finished
	ended chan struct{}   // one token per writer, which asks it for a final round
	puts  [][]span        // per writer
	errs  []error
}

// span is the duration of one write, from its first attempt to its success.
type span struct{ from, to time.Time }

// startWriters starts the writers and waits until each key was written once.
func startWriters() (*writing, error) {
	clients, err := failing.sql.ensureClients(writers)
	if err != nil {
		return nil, err
	}
	w := &writing{ended: make(chan struct{}, writers), puts: make([][]span, writers), errs: make([]error, writers)}
	var first sync.WaitGroup
	first.Add(writers)
	for i, c := range clients {
		done := make(chan struct{})
		w.done = append(w.done, done)
		go func() {
			defer close(done)
			w.errs[i] = w.writeKeys(c, i)
			first.Done()
			for w.errs[i] == nil {
				select {
				case <-w.ended:
					w.errs[i] = w.writeKeys(c, i)
					return
				default:
					w.errs[i] = w.writeKeys(c, i)
				}
			}
		}()
	}
	first.Wait()
	return w, nil
}

// writeKeys writes each of writer i's keys once.
func (w *writing) writeKeys(c client, i int) error {
	for k := i; k < keysOfWriters; k += writers {
		s := span{from: time.Now()}
		for {
			err := c.put(keyOf(k), make([]byte, valueSize))
			if s.to = time.Now(); err == nil {
				break
			}
			var answer *pgconn.PgError
			if !errors.As(err, &answer) || s.to.Sub(s.from) > writerTimeout {
				return fmt.Errorf("writer %d after %v: %w", i, s.to.Sub(s.from), err)
			}
		}
		w.puts[i] = append(w.puts[i], s)
		time.Sleep(writerPause)
	}
	return nil
}

// finishWrites makes the writers write all keys once more, and returns the longest wait after since.
func (w *writing) finishWrites(since time.Time) (longest time.Duration, err error) {
	for range writers {
		w.ended <- struct{}{}
	}
	for i, done := range w.done {
		<-done
		err = errors.Join(err, w.errs[i])
		for _, s := range w.puts[i] {
			if s.from.Before(since) {
				s.from = since
			}
			longest = max(longest, s.to.Sub(s.from))
		}
	}
	return longest, err
}
