package jobs

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/membership-svc/internal/schema"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// filler computes the values of new and retyped columns for the rows that are copied.
type filler struct {
	to    *wholeRows
	env   *value.Env
	now   time.Time
	types value.Types

	drawing   []filling // use sequences; evaluated in advance, in key order
	plain     []filling // evaluated over the old row
	generated []filling // evaluated last, over the new row

	sequences sequenceAllocator
	drawn     map[string][]value.Value // results of drawing, by the row's old key
}

// filling computes the values of one column.
type filling struct {
	at   int // position in the row
	eval expr.Func
}

func newFiller(e *Engine, j *metagroup.Job, from, to *wholeRows, w *schema.CopyRows) (*filler, error) {
	added, now := w.Added, time.UnixMicro(j.Created)
	f := &filler{to: to, now: now, types: e.deps.Group.State().Catalog.SeenBy(j.Draft), sequences: newSequenceAllocator(e)}
	for i := range added {
		if err := f.addColumn(&added[i]); err != nil {
			return nil, dberr.Wrap(err, dberr.InvalidObjectDefinition, "the values of column %q cannot be computed", added[i].Name)
		}
	}
	for _, x := range w.Retyped {
		if err := f.addTypeConversion(from, x); err != nil {
			return nil, dberr.Wrap(err, dberr.InvalidObjectDefinition, "the values of column %d cannot be computed", x.Column)
		}
	}
	return f, nil
}

func (f *filler) addTypeConversion(from *wholeRows, t *catalog.SetType) error {
	at := slices.Index(f.to.Columns, t.Column)
	x, among, err := f.decodeFill(t.Using)
	if err != nil || at < 0 {
		return err
	}
	x = expr.MapColumns(x, func(id int) int {
		if from.of.Column(uint32(id)) == nil || among == &f.drawing {
			err = dberr.New(dberr.UndefinedColumn, "column %d is not available to the conversion expression", id)
		}
		return slices.Index(from.Columns, uint32(id))
	})
	if err != nil {
		return err
	}
	eval, err := expr.Compile(x)
	*among = append(*among, filling{at, eval})
	return err
}

// decodeFill decodes an expression and applies the session settings stored with it. It also returns the
// list to which the expression belongs.
func (f *filler) decodeFill(fill *catalog.Fill) (x expr.Expr, among *[]filling, err error) {
	if x, _, err = expr.Decode(fill.Bound); err != nil {
		return nil, nil, err
	}
	among = &f.plain
	expr.Relations(x, func(uint32) { among = &f.drawing })
	settings := map[string]string{"timezone": cmp.Or(fill.TimeZone, "UTC")}
	maps.Copy(settings, fill.Styles)
	f.env, err = value.NewEnv(settings)
	return x, among, err
}

func (f *filler) addColumn(col *catalog.Column) (err error) {
	at := slices.Index(f.to.Columns, col.ID)
	var x expr.Expr
	among := &f.plain
	switch {
	case col.Sequence != 0:
		f.drawing = append(f.drawing, filling{at, func(c *expr.Ctx, _ *value.Batch, _ int) (value.Value, error) {
			n, err := c.Sequences.Next(c.Context, uint32(col.Sequence))
			return value.NewInt(col.Type.Kind, n), err
		}})
		return nil
	case col.Generated != nil:
		if x, _, err = expr.Decode(col.Generated.Bound); err != nil {
			return err
		}
		x, among = expr.MapColumns(x, func(id int) int {
			if f.to.of.Column(uint32(id)) == nil {
				err = dberr.New(dberr.UndefinedColumn, "column %d does not exist", id)
			}
			return slices.Index(f.to.Columns, uint32(id))
		}), &f.generated
	case col.Fill != nil:
		x, among, err = f.decodeFill(col.Fill)
	case col.Missing != nil:
		one := []value.Value{{}}
		err = value.DecodeTuple(col.Missing, []uint32{1}, []value.Type{col.Type}, one)
		x = &expr.Const{Value: one[0], Typ: col.Type}
	}
	if x == nil || err != nil {
		return err
	}
	eval, err := expr.Compile(x)
	*among = append(*among, filling{at, eval})
	return err
}

func (f *filler) evalContext(ctx context.Context) *expr.Ctx {
	return &expr.Ctx{Context: ctx, Env: f.env, Types: f.types, TxnTime: f.now, StmtTime: f.now}
}

// usesSequences reports whether any column uses a sequence, in which case draw must be called before rows
// are filled.
func (f *filler) usesSequences() bool { return len(f.drawing) > 0 }

// allocateSequenceValues evaluates the expressions that use sequences for the rows with the given keys. It discards
// the results of the previous call.
func (f *filler) allocateSequenceValues(ctx context.Context, keys []string) (err error) {
	c := f.evalContext(ctx)
	c.Sequences, f.drawn = &f.sequences, make(map[string][]value.Value, len(keys))
	for i, key := range keys {
		f.sequences.wanted = int64(len(keys) - i)
		vals := make([]value.Value, len(f.drawing))
		for k, x := range f.drawing {
			if vals[k], err = x.eval(c, nil, 0); err != nil {
				return err
			}
		}
		f.drawn[key] = vals
	}
	return nil
}

// newRowFiller returns a function that completes a new row, given the old row's key and its position i in
// the batch old. The function is for use by one goroutine.
func (f *filler) newRowFiller(ctx context.Context) func(key []byte, old *value.Batch, i int, row []value.Value) error {
	c := f.evalContext(ctx)
	var b value.Batch
	return func(key []byte, old *value.Batch, i int, row []value.Value) (err error) {
		for k, v := range f.drawn[string(key)] {
			row[f.drawing[k].at] = v
		}
		for _, x := range f.plain {
			if row[x.at], err = x.eval(c, old, i); err != nil {
				return err
			}
		}
		if len(f.generated) > 0 {
			b.Reset(f.to.Types)
			b.AppendRow(row)
		}
		for _, x := range f.generated {
			if row[x.at], err = x.eval(c, &b, 0); err != nil {
				return err
			}
		}
		return nil
	}
}
