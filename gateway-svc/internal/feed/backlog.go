package feed

import (
	"slices"
	"sort"
	"sync"
	"time"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
)

const (
	// The backlog cache is emptied when it reaches maxBacklogBytes or maxBacklogPages, and backlogLifetime
	// after it has received its first page. Trimmed records therefore stay readable only for a moment.
	maxBacklogBytes = 32 << 20
	maxBacklogPages = 256
	backlogLifetime = time.Second
)

// backlog caches pages that were cut, which is what readers get while they are behind. Such a reader
// usually takes a small batch, and then asks every shard for almost the same records again. The members of
// a consumer group also read the same records, each for its own partitions.
//
// A page stays valid, because a shard never adds a record before the end of a page that it has sent.
// Readers must not modify the records.
type backlog struct {
	mu     sync.Mutex
	pages  []backlogPage // oldest first
	bytes  int
	expiry *time.Timer // is set while there are pages
}

// backlogPage has all records of some logs in a range of vshards from after to Through.
type backlogPage struct {
	*change.Page
	first, last uint16
	logs        []catalog.ID
	after       change.Position
}

// find returns the start of a shard's records after a position and up to a timestamp, with about maxBytes
// of data. If there is no such page, continues reports whether the position is the end of a cached one.
func (b *backlog) find(shard catalog.Shard, logs []catalog.ID, after change.Position, upTo uint64, maxBytes int) (_ *change.Page, continues bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, p := range slices.Backward(b.pages) {
		if p.first != shard.First || p.last != shard.Last || after < p.after || after > p.Through || !slices.Equal(p.logs, logs) {
			continue
		}
		if after < p.Through {
			return firstRecords(p.Page, after, upTo, maxBytes), false
		}
		continues = true
	}
	return nil, continues
}

// firstRecords returns the part of p that a shard could send for these arguments. It is cut unless it
// reaches upTo.
func firstRecords(p *change.Page, after change.Position, upTo uint64, maxBytes int) *change.Page {
	out := &change.Page{Through: max(after, min(p.Through, change.End(upTo))), Resolved: upTo, Trimmed: p.Trimmed}
	rest := p.Records[sort.Search(len(p.Records), func(i int) bool { return p.Records[i].Position > after }):]
	n := 0
	for size := 0; n < len(rest) && rest[n].Position <= out.Through; n++ {
		if size >= maxBytes {
			out.Through = rest[n-1].Position
			break
		}
		size += sizeOf(&rest[n]) - recordOverhead
	}
	out.Records = rest[:n:n]
	return out
}

// add caches a page that a shard has sent for the records after a position, if the page was cut.
func (b *backlog) add(shard catalog.Shard, logs []catalog.ID, after change.Position, page *change.Page) {
	size := 0
	for i := range page.Records {
		size += sizeOf(&page.Records[i])
	}
	// A read from the beginning skips trimmed records, which a read from a position must not do.
	if !page.Cut() || after == change.Beginning || size > maxBacklogBytes/8 {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.bytes+size > maxBacklogBytes || len(b.pages) == maxBacklogPages {
		b.pages, b.bytes = nil, 0
	}
	b.pages, b.bytes = append(b.pages, backlogPage{page, shard.First, shard.Last, slices.Clone(logs), after}), b.bytes+size
	if b.expiry == nil {
		b.expiry = time.AfterFunc(backlogLifetime, b.clear)
	}
}

func (b *backlog) clear() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.expiry != nil {
		b.expiry.Stop()
	}
	b.pages, b.bytes, b.expiry = nil, 0, nil
}
