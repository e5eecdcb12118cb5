package feed

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"time"

	"nodedb.internal/gateway-svc/internal/router"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
)

const (
	// minPageBytes is the smallest page that a reader asks for.
	minPageBytes = 4 << 10
	// recordOverhead estimates the memory of a record and of its decoded form, besides its images.
	recordOverhead = 192
)

var errNoShards = dberr.New(dberr.NoLeader, "there is no shard map yet")

// pageSource provides the pages that a merger merges.
type pageSource interface {
	// readPage returns a shard's next records after a position, with about maxBytes of data.
	readPage(ctx context.Context, shard catalog.Shard, after change.Position, maxBytes int) (*change.Page, error)
	// awaitResolved waits until a shard's resolved timestamp can pass resolved.
	awaitResolved(ctx context.Context, shard catalog.Shard, resolved uint64) error
}

// cursor is a merger's progress in one shard.
type cursor struct {
	shard   catalog.Shard
	records []change.Record // received, but not returned yet
	through change.Position // the shard has no other records up to this position
	// pageLen is the number of records in the last page.
	pageLen int
	// held is set if the last page ended at a resolved timestamp below the one that was requested.
	held bool
}

// merger merges the records of several shards in the order of their positions.
//
// A record can be returned only when every shard has reported all its records up to that position. The
// merger keeps the rest of each page for the next step, so no record is requested twice.
type merger struct {
	f         *Feed
	source    pageSource
	cursors   []*cursor
	through   change.Position // all records up to this position have been returned
	end       change.Position
	pageBytes int
	budget    *exec.Budget
	returned  int    // bytes of the records that the last step returned
	trimmed   uint64 // the highest change.Page.Trimmed so far
}

func (f *Feed) newMerger(shards []catalog.Shard, after change.Position, upTo uint64, source pageSource, pageBytes int, budget *exec.Budget) *merger {
	m := &merger{f: f, source: source, through: after, end: change.End(upTo), pageBytes: pageBytes, budget: budget}
	for _, shard := range shards {
		m.cursors = append(m.cursors, &cursor{shard: shard, through: after})
	}
	return m
}

// firstPageBytes returns the size of the first pages for a batch of about limit records. A reader that
// wants few records should not make the shards send many.
func firstPageBytes(limit, shards int) int {
	const typicalRecord = 256
	return min(limit, batchBytes/typicalRecord) * typicalRecord / max(shards, 1)
}

func (m *merger) done() bool { return m.through >= m.end }

// next returns the records up to the new frontier, which it stores in m.through. There may be none.
func (m *merger) next(ctx context.Context) ([]*change.Record, error) {
	if len(m.cursors) == 0 {
		return nil, errNoShards
	}
	_ = m.budget.Use(-m.returned, "") // Releasing memory cannot fail.
	m.returned = 0
	if err := m.refill(ctx); err != nil {
		return nil, err
	}
	m.through = slices.MinFunc(m.cursors, func(a, b *cursor) int { return cmp.Compare(a.through, b.through) }).through
	var ready []*change.Record
	for _, c := range m.cursors {
		for len(c.records) > 0 && c.records[0].Position <= m.through {
			m.returned += sizeOf(&c.records[0])
			ready, c.records = append(ready, &c.records[0]), c.records[1:]
		}
	}
	slices.SortFunc(ready, func(a, b *change.Record) int { return cmp.Compare(a.Position, b.Position) })
	return ready, nil
}

func sizeOf(r *change.Record) int {
	return recordOverhead + len(r.Position) + len(r.Before) + len(r.After)
}

// refill requests a page from the shards that limit the frontier, and from those that will soon do so.
func (m *merger) refill(ctx context.Context) error {
	var due []*cursor
	for _, c := range m.cursors {
		if c.through >= m.end || c.through > m.through && (c.held || 2*len(c.records) > c.pageLen) {
			continue
		}
		if due = append(due, c); c.held {
			// If the wait fails, the read below finds the new leader or reports the error.
			_ = m.source.awaitResolved(ctx, c.shard, c.through.Timestamp())
		}
	}
	m.pageBytes = max(minPageBytes, min(m.pageBytes, change.PageBytes, batchBytes/len(m.cursors)))
	pages, errs, err := m.readPages(ctx, due)
	m.pageBytes *= 2
	for i := 0; err == nil && i < len(due); i++ {
		switch err = errs[i]; {
		case err == nil:
			err = m.addPage(due[i], pages[i])
		case dberr.CodeOf(err) == dberr.ShardMoved:
			err = m.followSplit(due[i], err)
		}
	}
	return err
}

// readPages requests the next page of each cursor concurrently.
func (m *merger) readPages(ctx context.Context, due []*cursor) (pages []*change.Page, errs []error, _ error) {
	select {
	case m.f.rounds <- struct{}{}:
		defer func() { <-m.f.rounds }()
	case <-ctx.Done():
		return nil, nil, ctx.Err()
	}
	pages, errs = make([]*change.Page, len(due)), make([]error, len(due))
	var wg panics.WaitGroup
	for i, c := range due {
		read := func() { pages[i], errs[i] = m.source.readPage(ctx, c.shard, c.through, m.pageBytes) }
		if i < len(due)-1 {
			wg.Go(read)
		} else {
			read()
		}
	}
	wg.Wait()
	return pages, errs, ctx.Err()
}

func (m *merger) addPage(c *cursor, page *change.Page) error {
	if len(c.records) == 0 {
		c.records = page.Records
	} else {
		c.records = slices.Concat(c.records, page.Records)
	}
	c.through, c.pageLen = max(c.through, page.Through), len(page.Records)
	c.held = !page.Cut() && c.through < m.end
	m.trimmed = max(m.trimmed, page.Trimmed)
	size := 0
	for i := range page.Records {
		size += sizeOf(&page.Records[i])
	}
	m.f.metrics.records.Add(float64(len(page.Records)))
	m.f.metrics.bytes.Add(float64(size - recordOverhead*len(page.Records)))
	return m.budget.Use(size, "read of changes")
}

// followSplit replaces the cursor of a shard that was split by one for each of its successors. They
// start where it stood, because positions do not depend on shards. why is the error that showed the split.
func (m *merger) followSplit(c *cursor, why error) error {
	parts := router.PartsAfterSplit(m.f.deps.Catalog.Current(), &router.Part{Shard: c.shard})
	if len(parts) < 2 {
		return why
	}
	c.shard, c.held = parts[0].Shard, false
	for _, p := range parts[1:] {
		m.cursors = append(m.cursors, &cursor{shard: p.Shard, through: c.through})
	}
	return nil
}

// logPages is the pageSource for change logs.
type logPages struct {
	f    *Feed
	logs []catalog.ID
	upTo uint64
}

// send sends an operation that needs no privileges to the leader of a shard.
func (f *Feed) send(ctx context.Context, shard catalog.Shard, op plan.Op) (*wire.ExecuteReply, error) {
	return f.deps.Shards.Send(ctx, &router.Part{Shard: shard, Op: op, VShard: shard.First}, &wire.ExecuteRequest{}, nil)
}

func (l *logPages) readPage(ctx context.Context, shard catalog.Shard, after change.Position, maxBytes int) (*change.Page, error) {
	cached, continues := l.f.backlog.find(shard, l.logs, after, l.upTo, maxBytes)
	if cached != nil {
		return cached, nil
	}
	size := maxBytes
	if continues { // A reader is working through a backlog, so reading ahead pays.
		size = max(size, min(change.PageBytes, batchBytes/len(l.f.deps.Catalog.Current().Shards())))
	}
	page, err := l.requestPage(ctx, shard, after, size)
	if err != nil {
		return nil, err
	}
	l.f.backlog.add(shard, l.logs, after, page)
	if size > maxBytes && page.Cut() {
		return firstRecords(page, after, l.upTo, maxBytes), nil
	}
	return page, nil
}

func (l *logPages) requestPage(ctx context.Context, shard catalog.Shard, after change.Position, maxBytes int) (*change.Page, error) {
	reply, err := l.f.send(ctx, shard, &plan.ReadChanges{Logs: l.logs, After: after, UpTo: l.upTo, MaxBytes: uint32(maxBytes)})
	if dberr.CodeOf(err) == dberr.SnapshotTooOld {
		return nil, errLost(trimmedDetail)
	} else if err != nil {
		return nil, err
	}
	page, err := change.DecodePage(reply.Data)
	if err == nil { // Shards check no privileges here, so the gateway must not use older ones than they would.
		_, err = l.f.deps.Catalog.AtLeast(ctx, page.Catalog)
	}
	return page, err
}

func (l *logPages) awaitResolved(ctx context.Context, shard catalog.Shard, resolved uint64) error {
	op, began := &plan.AwaitChanges{}, time.Now()
	for _, log := range l.logs {
		op.Watches = append(op.Watches, change.Watch{Log: log, After: resolved, Held: true})
	}
	_, err := l.f.send(ctx, shard, op)
	l.f.metrics.heldBack.WithLabelValues(strconv.Itoa(int(shard.ID))).Add(time.Since(began).Seconds())
	return err
}
