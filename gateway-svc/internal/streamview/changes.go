package streamview

import (
	"context"
	"slices"

	"nodedb.internal/gateway-svc/internal/feed"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

const (
	// stepChanges is the number of changes after which a step ends at the next commit.
	stepChanges = 16384
	// maxCommitBytes limits the memory for the changes of one commit. A larger commit causes a rebuild.
	maxCommitBytes = 128 << 20
	// changeOverhead and valueOverhead estimate the memory of a decoded change, besides its images.
	changeOverhead = 256
	valueOverhead  = 32
)

// readCommits returns the next whole commits above the timestamp after.
func readCommits(ctx context.Context, f *feed.Feed, logs []catalog.ID, after, upTo uint64) (*feed.Batch, error) {
	req := feed.Request{Logs: slices.Compact(slices.Clone(logs)), After: feed.At(after), UpTo: upTo, Limit: stepChanges, WholeCommits: true}
	var changes []feed.Change
	for bytes := 0; bytes <= maxCommitBytes; {
		batch, err := f.Read(ctx, req)
		if err != nil {
			return nil, err
		}
		for i := range batch.Changes {
			switch c := &batch.Changes[i]; {
			case c.Op == feed.Truncate || c.Op == feed.Rewrite || c.Op == feed.Drop:
				return nil, errRebuild
			case !c.Op.IsMarker():
				bytes += changeOverhead + 2*(len(c.Record.Before)+len(c.Record.After)) + valueOverhead*(len(c.Before)+len(c.After))
			}
		}
		if changes = append(changes, batch.Changes...); batch.Whole {
			return &feed.Batch{Changes: changes, Next: batch.Next, Whole: true, CaughtUp: batch.CaughtUp}, nil
		}
		req.After = batch.Next
	}
	return nil, errRebuild
}

// awaitCommits waits until every commit to the logs up to the timestamp upTo has been applied. All further
// commits get a higher timestamp.
func awaitCommits(ctx context.Context, f *feed.Feed, logs []catalog.ID, upTo uint64) error {
	for req := (feed.Request{Logs: logs, After: feed.At(upTo - 1), UpTo: upTo}); ; {
		batch, err := f.Read(ctx, req)
		if err != nil || batch.CaughtUp {
			return err
		}
		req.After = batch.Next
	}
}

// delta is the net effect of some commits on a table. An updated row is both lost and gained.
type delta struct{ lost, gained [][]value.Value }

// netDelta returns the delta of the table that has the given log, reduced to some of its columns. It omits
// the rows in which these columns end up unchanged.
func netDelta(changes []feed.Change, log catalog.ID, columns []uint32) (d delta, err error) {
	type span struct{ first, last *feed.Change }
	var rows []span
	byKey := map[string]int{}
	for i := range changes {
		c := &changes[i]
		if c.Op.IsMarker() || c.Log != log {
			continue
		}
		key := string(c.Position.Key())
		if at, seen := byKey[key]; seen {
			rows[at].last = c
		} else {
			byKey[key], rows = len(rows), append(rows, span{c, c})
		}
	}
	var encodedBefore, encodedAfter []byte
	for _, r := range rows {
		var before, after []value.Value
		if r.first.Op != feed.Insert {
			before, err = pickColumns(r.first, r.first.Before, columns)
		}
		if r.last.Op != feed.Delete && err == nil {
			after, err = pickColumns(r.last, r.last.After, columns)
		}
		if err != nil {
			return d, err
		}
		if before != nil && after != nil { // Values that are equal, such as 1.0 and 1.00, can still look different.
			encodedBefore, encodedAfter = appendValues(encodedBefore[:0], before), appendValues(encodedAfter[:0], after)
			if slices.Equal(encodedBefore, encodedAfter) {
				continue
			}
		}
		if before != nil {
			d.lost = append(d.lost, before)
		}
		if after != nil {
			d.gained = append(d.gained, after)
		}
	}
	return d, nil
}

// pickColumns returns the given columns of one of a change's images. The result is not nil.
func pickColumns(c *feed.Change, image []value.Value, columns []uint32) (_ []value.Value, err error) {
	row := make([]value.Value, len(columns))
	for i, id := range columns {
		if id == catalog.RowID {
			if row[i], _, err = value.DecodeKey(value.Of(value.Int8), []byte(c.Position.Key()), false, false); err != nil {
				return nil, err
			}
			continue
		}
		at := slices.IndexFunc(c.Layout.Columns, func(col catalog.Column) bool { return col.ID == id })
		if at < 0 {
			return nil, errRebuild
		}
		row[i] = image[at]
	}
	return row, nil
}

// A term is one run of the view's query, with changed rows in place of one or both tables.
type term struct {
	instead [2][][]value.Value
	effect  effect
}

// effect says what the result of a term means for the view.
type effect uint8

const (
	// gain is a set of rows that are in the result now. It includes all that were not before.
	gain effect = iota
	// loss is a set of rows that includes all that have left the result.
	loss
	// overcount and undercount correct for the rows that a join has put into two terms or into the wrong
	// one. They matter only for counts and sums.
	overcount
	undercount
)

// termsOf returns the terms that turn the old result into the new one, beginning with the losses. It omits
// those that are empty.
//
// For a join, with the tables A and B as they are after the changes, the difference is
// ΔA⋈B + A⋈ΔB − ΔA⋈ΔB. Each Δ is the gained rows minus the lost ones, so that makes eight terms.
func termsOf(deltas []delta) (terms []term) {
	one := func(table int, rows [][]value.Value, e effect) {
		if rows != nil {
			t := term{effect: e}
			t.instead[table] = rows
			terms = append(terms, t)
		}
	}
	both := func(a, b [][]value.Value, e effect) {
		if a != nil && b != nil {
			terms = append(terms, term{[2][][]value.Value{a, b}, e})
		}
	}
	for i, d := range deltas {
		one(i, d.lost, loss)
	}
	if len(deltas) == 2 {
		a, b := deltas[0], deltas[1]
		both(a.lost, b.lost, loss)
		both(a.gained, b.gained, overcount)
		both(a.gained, b.lost, undercount)
		both(a.lost, b.gained, undercount)
	}
	for i, d := range deltas {
		one(i, d.gained, gain)
	}
	return terms
}
