package keyspaces

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"
)

const (
	consumers = 2
	burst     = 160 // more elements than a small object can hold
)

// queue has one client add jobs, numbered from 1, while other clients consume them.
type queue struct {
	way queueImpl
	ledger
}

// queueImpl is one implementation of a queue with Redis commands.
type queueImpl interface {
	setup(c *client) error
	addJobCommand(job int64) []string
	// consumeJobs consumes a few jobs, or waits briefly for some.
	consumeJobs(c *client, l *ledger, consumer int) error
	// remainingJobs returns the unfinished jobs.
	remainingJobs(c *client) ([]int64, error)
}

// ledger records what the clients of a queue know.
type ledger struct {
	mu      sync.Mutex // guards all fields
	added   []outcome  // outcomes of adding jobs 1, 2, ...
	taken   [consumers][]int64
	perhaps []int64 // jobs that may have been taken
	unnamed int     // this many unidentified jobs may also have been taken
}

// recordTake records the outcome of an attempt to finish a job. job is 0 if it is not known which job
// that was.
func (l *ledger) recordTake(consumer int, job int64, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch o := outcomeOf(err); {
	case o == done:
		l.taken[consumer] = append(l.taken[consumer], job)
	case o == unknown && job == 0:
		l.unnamed++
	case o == unknown:
		l.perhaps = append(l.perhaps, job)
	}
}

// checkJobs checks that each acknowledged job was either consumed once and in order, or is still in
// rest.
func (l *ledger) checkJobs(rest []int64) error {
	found := map[int64]bool{}
	for _, job := range slices.Concat(append(l.taken[:], rest)...) {
		if job < 1 || job > int64(len(l.added)) || l.added[job-1] == refused {
			return fmt.Errorf("job %d is there, though it was refused", job)
		}
		if found[job] {
			return fmt.Errorf("job %d is there twice", job)
		}
		found[job] = true
	}
	for _, jobs := range l.taken {
		if !slices.IsSorted(slices.DeleteFunc(slices.Clone(jobs), func(job int64) bool { return l.added[job-1] != done })) {
			return fmt.Errorf("jobs were taken out of turn: %v", jobs)
		}
	}
	var lost []int64
	for i, o := range l.added {
		if job := int64(i + 1); o == done && !found[job] && !slices.Contains(l.perhaps, job) {
			lost = append(lost, job)
		}
	}
	if len(lost) > l.unnamed {
		return fmt.Errorf("jobs %v are lost, of which %d may have been taken", lost, l.unnamed)
	}
	return nil
}

func (q *queue) setup(c *client) error { return q.way.setup(c) }

func (q *queue) clients() []operation {
	pieces := []operation{q.produce}
	for i := range consumers {
		pieces = append(pieces, func(_ context.Context, c *client) error { return q.way.consumeJobs(c, &q.ledger, i) })
	}
	return pieces
}

// produce usually adds a single job, so that consumers have to wait, and occasionally adds a
// backlog.
func (q *queue) produce(_ context.Context, c *client) (err error) {
	q.mu.Lock()
	first, n := len(q.added)+1, 1
	backlog := len(q.added)
	for _, jobs := range q.taken {
		if len(jobs) > 0 {
			backlog = min(backlog, len(q.added)-int(jobs[len(jobs)-1]))
		}
	}
	q.mu.Unlock()
	if first == 1 || backlog < burst/4 && c.rng.IntN(40) == 0 {
		n = burst
	} else if backlog > 2*burst {
		time.Sleep(pollInterval)
	}
	var commands [][]string
	for i := range n {
		commands = append(commands, q.way.addJobCommand(int64(first+i)))
	}
	replies := c.sendPipeline(commands...)
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, r := range replies {
		q.added, err = append(q.added, outcomeOf(r.err)), cmp.Or(err, r.err)
	}
	return err
}

func (q *queue) check(c *client) error {
	rest, err := q.way.remainingJobs(c)
	if err != nil {
		return err
	}
	return q.checkJobs(rest)
}

func listJobs(c *client, lists ...string) (jobs []int64, err error) {
	for _, list := range lists {
		r := c.do("LRANGE", list, 0, -1)
		jobs, err = append(jobs, r.numbers()...), cmp.Or(err, r.err)
	}
	return jobs, err
}

// popped is a queue that uses BRPOP on a list.
type popped struct{}

func (popped) setup(*client) error                      { return nil }
func (popped) addJobCommand(job int64) []string         { return formatCommand("LPUSH", "popped", job) }
func (popped) remainingJobs(c *client) ([]int64, error) { return listJobs(c, "popped") }

func (popped) consumeJobs(c *client, l *ledger, consumer int) error {
	r := c.do("BRPOP", "popped", 0.2)
	if r.err != nil {
		l.recordTake(consumer, 0, r.err)
	} else if !r.null {
		l.recordTake(consumer, r.items[1].number(), nil)
	}
	return r.err
}

// moved is a queue that moves each job to a second list until it is finished, so a lost reply
// cannot lose a job.
type moved struct{}

func (moved) setup(*client) error                      { return nil }
func (moved) addJobCommand(job int64) []string         { return formatCommand("LPUSH", "waiting", job) }
func (moved) remainingJobs(c *client) ([]int64, error) { return listJobs(c, "waiting", "active") }

func (moved) consumeJobs(c *client, l *ledger, consumer int) error {
	job := c.do("BLMOVE", "waiting", "active", "RIGHT", "LEFT", 0.2)
	if job.err != nil || job.null {
		return job.err
	}
	r := c.do("LREM", "active", 0, job.text)
	if r.err == nil && r.number() != 1 {
		return fmt.Errorf("job %s was moved, and is there %s times", job.text, r.text)
	}
	l.recordTake(consumer, job.number(), r.err)
	return r.err
}

// streamed is a queue that uses a stream and a consumer group.
type streamed struct {
	finished [consumers][]string // entries that have not been deleted yet
}

func (*streamed) setup(c *client) error {
	return c.do("XGROUP", "CREATE", "stream", "group", 0, "MKSTREAM").err
}

func (*streamed) addJobCommand(job int64) []string {
	return formatCommand("XADD", "stream", "*", "job", job)
}

// parseStreamEntries returns the IDs and jobs in a reply to XREADGROUP.
func parseStreamEntries(r reply) (ids []string, jobs []int64) {
	for _, stream := range r.items {
		for _, e := range stream.items[1].items {
			job := int64(0) // stays 0 for a pending entry that was deleted
			if fields := e.items[1].items; len(fields) > 0 {
				job = fields[1].number()
			}
			ids, jobs = append(ids, e.items[0].text), append(jobs, job)
		}
	}
	return ids, jobs
}

func (s *streamed) consumeJobs(c *client, l *ledger, consumer int) error {
	read := c.do("XREADGROUP", "GROUP", "group", consumer, "COUNT", 3, "BLOCK", 200, "STREAMS", "stream", ">")
	if read.err != nil {
		return read.err
	}
	ids, jobs := parseStreamEntries(read)
	finished := &s.finished[consumer]
	for i, id := range ids {
		r := c.do("XACK", "stream", "group", id)
		if r.err == nil && r.number() != 1 {
			return fmt.Errorf("job %d was delivered as %s, and is not pending", jobs[i], id)
		}
		if l.recordTake(consumer, jobs[i], r.err); r.err == nil {
			*finished = append(*finished, id)
		}
	}
	if len(*finished) < 100 { // keep them for a while, so that a redelivery would be detected
		return nil
	}
	old := (*finished)[:50]
	*finished = (*finished)[50:]
	return c.send(append([]string{"XDEL", "stream"}, old...)).err
}

func (*streamed) remainingJobs(c *client) (rest []int64, err error) {
	read := func(consumer any, from string) {
		r := c.do("XREADGROUP", "GROUP", "group", consumer, "STREAMS", "stream", from)
		_, jobs := parseStreamEntries(r)
		rest, err = append(rest, jobs...), cmp.Or(err, r.err)
	}
	for i := range consumers {
		read(i, "0")
	}
	read("last", ">")
	return rest, err
}
