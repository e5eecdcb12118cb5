// Package stmtstats collects a gateway's statement statistics for pg_stat_statements. Statements of
// one user that differ only in their constants are counted together. The package stores no
// constants and writes nothing to disk.
//
// A Collector is safe for concurrent use.
package stmtstats

import (
	"cmp"
	"hash/maphash"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/services/rpc/wire"
)

const (
	pages, pageLines = 16, 320 // A Collector holds pages * pageLines statements.
	textBytes        = 2048    // maximum stored length of a statement
	knownBytes       = 8192    // maximum length of a text whose fingerprint is cached
)

// Collector holds the statistics of all statements. The zero Collector is empty.
type Collector struct {
	pages [pages]page
	known [512]atomic.Pointer[known]
}

type page struct {
	mu    sync.Mutex
	lines map[wire.StatsFilter]*line // guarded by mu
}

type line struct {
	wire.StatementStats
	use float64 // call count, in which older calls have less weight
}

type known struct {
	text string
	id   int64
}

var seed = maphash.MakeSeed()

// fingerprint returns the fingerprint of a text. It caches the result for prepared statements,
// which are likely to recur.
func (b *Collector) fingerprint(text string, prepared bool) int64 {
	if !prepared || len(text) > knownBytes {
		return sql.Fingerprint(text)
	}
	at := &b.known[maphash.String(seed, text)%uint64(len(b.known))]
	k := at.Load()
	if k == nil || k.text != text {
		k = &known{strings.Clone(text), sql.Fingerprint(text)}
		at.Store(k)
	}
	return k.id
}

// Count records a successful statement. prepared is true if it has parameters.
func (b *Collector) Count(user, text string, prepared bool, took time.Duration, rows int64) {
	k := wire.StatsFilter{User: user, ID: b.fingerprint(text, prepared)}
	p := &b.pages[uint64(k.ID)>>32%pages]
	p.mu.Lock()
	defer p.mu.Unlock()
	l := p.lines[k]
	if l == nil {
		p.makeRoom()
		l = &line{StatementStats: wire.StatementStats{User: user, ID: k.ID, Query: sql.Normalize(text, textBytes)}}
		p.lines[k] = l
	}
	ms := float64(took) / float64(time.Millisecond)
	mergeStats(&l.StatementStats, &wire.StatementStats{Calls: 1, Rows: rows, Total: ms, Min: ms, Max: ms})
	l.use++
}

// makeRoom evicts the least used tenth of a full page.
func (p *page) makeRoom() {
	if p.lines == nil {
		p.lines = map[wire.StatsFilter]*line{}
	}
	if len(p.lines) < pageLines {
		return
	}
	for i, l := range slices.SortedFunc(maps.Values(p.lines), func(a, b *line) int { return cmp.Compare(a.use, b.use) }) {
		if l.use *= 0.95; i < pageLines/10 {
			delete(p.lines, wire.StatsFilter{User: l.User, ID: l.ID})
		}
	}
}

// mergeStats adds b to a. It combines the sums of squares as in Chan, Golub and LeVeque (1979), "Updating
// formulae and a pairwise algorithm for computing sample variances".
func mergeStats(a, b *wire.StatementStats) {
	if a.Calls == 0 {
		a.Min = b.Min
	} else {
		m, n := float64(a.Calls), float64(b.Calls)
		d := b.Total/n - a.Total/m
		a.Squares += d * d * m * n / (m + n)
	}
	a.Calls, a.Rows, a.Total, a.Squares = a.Calls+b.Calls, a.Rows+b.Rows, a.Total+b.Total, a.Squares+b.Squares
	a.Min, a.Max = min(a.Min, b.Min), max(a.Max, b.Max)
}

// All returns the statistics of all statements.
func (b *Collector) All() (all wire.StatementStatsList) {
	for i := range b.pages {
		p := &b.pages[i]
		p.mu.Lock()
		for _, l := range p.lines {
			all = append(all, l.StatementStats)
		}
		p.mu.Unlock()
	}
	return all
}

// Reset deletes the statistics that match f.
func (b *Collector) Reset(f *wire.StatsFilter) {
	for i := range b.pages {
		p := &b.pages[i]
		p.mu.Lock()
		maps.DeleteFunc(p.lines, func(k wire.StatsFilter, _ *line) bool {
			return cmp.Or(f.User, k.User) == k.User && cmp.Or(f.ID, k.ID) == k.ID
		})
		p.mu.Unlock()
	}
}

// Merge combines the statistics of several gateways into one list.
func Merge(lists []wire.StatementStatsList) (all wire.StatementStatsList) {
	at := map[wire.StatsFilter]int{}
	for _, t := range slices.Concat(lists...) {
		k := wire.StatsFilter{User: t.User, ID: t.ID}
		if i, ok := at[k]; ok {
			mergeStats(&all[i], &t)
		} else {
			at[k] = len(all)
			all = append(all, t)
		}
	}
	return all
}
