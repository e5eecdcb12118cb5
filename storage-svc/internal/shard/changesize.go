package shard

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// logKind says which size limit applies to a log. The limits are separate, so that a full topic never
// costs a table's consumers their position.
type logKind int

const (
	// tableLogs are trimmed at the limit, because the writes of a table must not fail.
	tableLogs logKind = iota
	// topicLogs refuse new messages at the limit, because a message exists nowhere else.
	topicLogs
)

func kindOfLog(class change.Class) logKind {
	if class == change.Message {
		return topicLogs
	}
	return tableLogs
}

// logBytes holds a size for each logKind.
type logBytes [2]int64

// addRecord counts a record with the given stored key and value.
func (b *logBytes) addRecord(key, val []byte) {
	b[kindOfLog(change.Class(mvcc.Version{Value: val}.Payload()[0]))] += int64(len(key) + len(val))
}

// logSizes is the leader's estimate of the size of its logs. The leader measures the store only when
// the estimate reaches a limit, and at each garbage collection. Guarded by Shard.mu.
type logSizes struct {
	// measuring has room for one value, and is held while the logs are measured or trimmed to size.
	measuring chan struct{}
	limit     int64    // this shard's share of Config.MaxChangeLog, or 0 before the first measurement
	measured  logBytes // as of the last measurement
	grown     logBytes // applied since the last measurement began
	owed      int64    // bytes that table logs have gained on a full disk since the last trim began
	shrunk    bool     // Records may have been removed since the last measurement began.
	trimming  bool     // A goroutine is trimming the table logs to size.
}

// logSize is the measured size of one log.
type logSize struct {
	log   catalog.ID
	kind  logKind
	bytes int64
}

// recordGrowth counts applied records. Caller holds Shard.mu.
func (cl *changeLogs) recordGrowth(added logBytes) {
	z := &cl.sizes
	z.grown[tableLogs] += added[tableLogs]
	z.grown[topicLogs] += added[topicLogs]
	if added[tableLogs] == 0 {
		return
	}
	if cl.s.checkDiskSpace(plan.Writes) != nil {
		z.owed += added[tableLogs]
	}
	cl.startTrimIfDue()
}

// startTrimIfDue trims the table logs in the background if they may be too large. Caller holds Shard.mu.
func (cl *changeLogs) startTrimIfDue() {
	s, z := cl.s, &cl.sizes
	// If a trim cannot reach the limit, the second condition keeps every entry from starting another.
	over := z.measured[tableLogs]+z.grown[tableLogs] > z.limit && z.grown[tableLogs] > z.limit/16
	if z.trimming || !over && z.owed == 0 {
		return
	}
	z.trimming = true
	s.tasks.Go(func() {
		err := s.LimitChangeLogs(s.ctx)
		if err != nil && s.ctx.Err() == nil {
			s.log.Debug("cannot trim the change logs to their size limit", "shard", s.id, "error", err)
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		if z.trimming = false; err == nil && s.lead.ready { // The records that arrived meanwhile may call for another trim.
			cl.startTrimIfDue()
		}
	})
}

// recordShrinking notes that records may have been removed. Caller holds Shard.mu.
func (cl *changeLogs) recordShrinking() { cl.sizes.shrunk = true }

// recordMoved is called when a committed area has been converted. Caller holds Shard.mu.
func (cl *changeLogs) recordMoved(a *area) {
	cl.wakeAllWaiters()
	if len(a.colls) == 0 { // The size of a former leader's area is unknown.
		cl.forgetSizes()
	}
	cl.recordGrowth(a.logBytes)
}

// forgetSizes discards the estimate, so that the next write measures the logs. Caller holds Shard.mu.
func (cl *changeLogs) forgetSizes() {
	cl.setMeasured(logBytes{})
	cl.sizes.limit, cl.sizes.grown = 0, logBytes{}
}

// setMeasured stores a measurement and updates the process's metrics. Caller holds Shard.mu.
func (cl *changeLogs) setMeasured(now logBytes) {
	for kind, was := range cl.sizes.measured {
		cl.s.metrics.logs.bytes[kind].Add(float64(now[kind] - was))
	}
	cl.sizes.measured = now
}

// LimitChangeLogs measures the change logs, and trims those of tables if they exceed this shard's share
// of Config.MaxChangeLog or have grown while the disk is full. It does nothing on a follower.
func (s *Shard) LimitChangeLogs(ctx context.Context) error {
	return s.changes.exclusively(ctx, s.changes.trimToSize)
}

// exclusively calls f while no other goroutine measures the logs.
func (cl *changeLogs) exclusively(ctx context.Context, f func(context.Context) error) error {
	select {
	case cl.sizes.measuring <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-cl.sizes.measuring }()
	return f(ctx)
}

// trimToSize implements LimitChangeLogs. Above the limit it trims to three quarters of it, so that it
// need not run again at once.
func (cl *changeLogs) trimToSize(ctx context.Context) error {
	s := cl.s
	s.mu.Lock()
	ready, owed := s.lead.ready, cl.sizes.owed
	cl.sizes.owed = 0
	s.mu.Unlock()
	if !ready {
		return nil
	}
	logs, total, limit, err := cl.measure(ctx)
	if err != nil {
		return err
	}
	target := total[tableLogs] - owed
	if target > limit {
		target = limit / 4 * 3
	}
	if target == total[tableLogs] {
		return nil
	}
	logs = slices.DeleteFunc(logs, func(l logSize) bool { return l.kind != tableLogs })
	level := fairLevel(logs, max(0, target))
	for _, l := range logs {
		if l.bytes > level {
			if err := cl.trimBytes(ctx, l.log, l.bytes-level); err != nil {
				return err
			}
		}
	}
	_, _, _, err = cl.measure(ctx)
	return err
}

// fairLevel returns the size to which the largest logs must be cut so that all logs together have at
// most target bytes. The smaller logs lose nothing. It sorts logs.
func fairLevel(logs []logSize, target int64) int64 {
	slices.SortFunc(logs, func(a, b logSize) int { return cmp.Compare(a.bytes, b.bytes) })
	for i, l := range logs {
		if level := target / int64(len(logs)-i); l.bytes > level {
			return level
		}
		target -= l.bytes
	}
	return math.MaxInt64
}

// trimBytes removes the oldest timestamps of a log, which together have at least n bytes.
func (cl *changeLogs) trimBytes(ctx context.Context, log catalog.ID, n int64) error {
	s := cl.s
	lower, upper := mvcc.ChangeBounds(s.id, log, change.Beginning, change.End(math.MaxUint64))
	it, err := s.db.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: upper})
	if err != nil {
		return err
	}
	var upTo uint64
	for ok := it.First(); ok && n > 0 && ctx.Err() == nil; ok = it.Next() {
		val := it.LazyValue()
		upTo, n = mvcc.TimestampOfChange(it.Key()), n-int64(len(it.Key())+val.Len())
	}
	if err := errors.Join(it.Close(), ctx.Err()); err != nil {
		return err
	}
	trimmed, removed, err := cl.trim(ctx, s.lead.internalRequest(), log, upTo)
	if err == nil && removed {
		s.metrics.logs.sizeTrims.Inc()
		s.log.Debug("trimmed a change log to its size limit", "shard", s.id, "log", log, "timestamp", trimmed)
	}
	return err
}

// measure returns the size of each log and the totals, and makes them the estimate. The caller must be
// within exclusively.
func (cl *changeLogs) measure(ctx context.Context) (logs []logSize, total logBytes, limit int64, err error) {
	s := cl.s
	s.mu.Lock()
	run := s.lead.run
	cl.sizes.grown, cl.sizes.shrunk = logBytes{}, false
	s.mu.Unlock()
	logs, err = s.listLogs(ctx)
	for _, l := range logs {
		total[l.kind] += l.bytes
	}
	replicas := int64(0)
	for _, d := range s.opts.Catalog.Current().Shards() {
		if d.On(s.opts.Node) {
			replicas++
		}
	}
	limit = max(1, s.cfg.MaxChangeLog/max(1, replicas))
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil || !s.lead.ready || s.lead.run != run {
		cl.forgetSizes()
		return nil, total, 0, cmp.Or(err, s.lead.errNotLeader())
	}
	cl.setMeasured(total)
	cl.sizes.limit = limit
	return logs, total, limit, nil
}

// listLogs finds the logs that have records in the store. It does not use the catalog, which may be stale.
// It leaves out the schema log, which is small and which every reader needs.
func (s *Shard) listLogs(ctx context.Context) (logs []logSize, err error) {
	_, end := mvcc.ShardSpan(s.id)
	it, err := s.db.NewIter(&pebble.IterOptions{UpperBound: end})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	for id := change.SchemaLog + 1; id != 0; {
		lower, upper := mvcc.ChangeBounds(s.id, id, change.Beginning, change.End(math.MaxUint64))
		if !it.SeekGE(lower) {
			break
		}
		if found := mvcc.CollectionOf(it.Key()); found != id {
			id = found
			continue
		}
		if mvcc.IsChange(it.Key()) {
			body, err := storedPayload(it)
			if err != nil {
				return nil, err
			}
			l := logSize{log: id, kind: kindOfLog(change.Class(body[0]))}
			// The files may still have trimmed records, which are before the first key.
			if l.bytes, err = s.db.Size(ctx, slices.Clone(it.Key()), upper); err != nil {
				return nil, err
			}
			logs = append(logs, l)
		}
		id++
	}
	return logs, nil
}

// admitMessages returns an error while the shard's topics are at their size limit. It does not count the
// messages of open transactions.
func (cl *changeLogs) admitMessages(ctx context.Context) error {
	s, z := cl.s, &cl.sizes
	estimate := func() (fits, exact bool, limit int64) {
		s.mu.Lock()
		defer s.mu.Unlock()
		return z.measured[topicLogs]+z.grown[topicLogs] < z.limit, z.limit != 0 && z.grown[topicLogs] == 0 && !z.shrunk, z.limit
	}
	if fits, _, _ := estimate(); fits {
		return nil
	}
	return cl.exclusively(ctx, func(ctx context.Context) error {
		fits, exact, limit := estimate() // Another request may have measured meanwhile.
		if !fits && !exact {
			_, total, measuredLimit, err := cl.measure(ctx)
			if err != nil {
				return err
			}
			fits, limit = total[topicLogs] < measuredLimit, measuredLimit
		}
		if fits {
			return nil
		}
		return dberr.New(dberr.ConfigurationLimitExceeded, "cannot publish: the topics of shard %d have reached their limit of %d kB", s.id, limit>>10).
			WithHint("Shorten the retention of a topic, drop a topic, or raise max-change-log.")
	})
}
