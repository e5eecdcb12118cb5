package txn

import (
	"cmp"
	"context"
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/router"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/index"
	indexkind "nodedb.internal/services/schema/index/kind"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/lock"
	"nodedb.internal/services/sql/value"
)

// childKeys is the maximum number of keys that one request searches for.
const childKeys = 256

// childWork describes an operation on the rows that refer to a set of keys.
type childWork struct {
	src plan.Source
	// op builds the operation from src, with its filter set, and an access path.
	op     func(plan.Source, plan.Access) plan.Op
	params []value.Value
	sink   func(*value.Batch) error
}

// forChildren applies w to the rows that refer to the given keys. It reads at s.ts, which is fetched
// after the parent rows were locked. Any transaction that added a child held that lock earlier, so
// it has committed and its row is visible.
func (s *constraintWork) forChildren(ctx context.Context, l link, keys [][]byte, w childWork) (err error) {
	if len(keys) == 0 {
		return nil
	}
	if l.Child.Life == catalog.Rewriting {
		return catalog.ErrRewriting
	}
	src, mode := w.src, lock.RowExclusive
	if src.Lock == plan.ForKeyShare {
		mode = lock.RowShare
	}
	if err := s.x.lockRelatedTable(ctx, l.Child.ID, mode); err != nil {
		return err
	}
	if err := s.x.s.Snapshot.Held(l.Child.ID, true); err != nil {
		return err
	}
	if s.ts == 0 {
		if s.ts, err = s.x.t.c.oracle.Fetch(ctx); err != nil {
			return err
		}
	}
	ix := l.childIndex(s.ts)
	for some := range slices.Chunk(keys, childKeys) {
		vals, err := l.childValues(some)
		if err != nil {
			return err
		}
		if len(vals) == 0 {
			continue
		}
		if src.Filter, err = l.refersToAny(&src, vals); err != nil {
			return err
		}
		access, err := l.accessForKeys(ix, vals)
		if err != nil {
			return err
		}
		parts, err := router.Split(s.x.s.Snapshot, w.op(src, access), nil)
		if err == nil {
			parts, err = s.withRows(ctx, parts, src, access)
		}
		if err == nil && len(parts) > 0 {
			_, err = s.x.writeParts(ctx, parts, s.ts, w.params, w.sink, true)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// withRows drops the parts whose shards have no matching rows, so that the transaction does not
// depend on the leaders of those shards. It takes no locks.
func (s *constraintWork) withRows(ctx context.Context, parts []router.Part, src plan.Source, a plan.Access) ([]router.Part, error) {
	if len(parts) < 2 {
		return parts, nil
	}
	one := plan.Source{Table: src.Table, Columns: src.Columns, Types: src.Types, Filter: src.Filter, Limit: 1}
	looks, err := router.Split(s.x.s.Snapshot, readOf(one, a), nil)
	if err != nil {
		return nil, err
	}
	now, found := s.x.withOwnWrites(), make([]bool, len(looks))
	err = cmp.Or(runConcurrently(len(looks), func(i int) error {
		return now.readPart(ctx, &looks[i], s.ts, nil, false, func(b *value.Batch) error {
			found[i] = found[i] || b.N > 0
			return nil
		})
	})...)
	has := map[uint32]bool{}
	for i, p := range looks {
		has[p.Shard.ID] = has[p.Shard.ID] || found[i]
	}
	return slices.DeleteFunc(parts, func(p router.Part) bool { return !has[p.Shard.ID] }), err
}

// requireNoChildren fails with the error from violation if any row refers to one of the keys.
func (s *constraintWork) requireNoChildren(ctx context.Context, l link, keys [][]byte, violation func(*catalog.Collection, []value.Value) error) error {
	src := plan.SourceOf(l.Child, l.Key.Columns)
	src.Lock, src.Limit = plan.ForKeyShare, 1
	var found error
	look := childWork{src: src, op: readOf, sink: func(b *value.Batch) error {
		if b.N > 0 && found == nil {
			found = violation(l.parent, b.Row(nil, 0))
		}
		return nil
	}}
	for some := range slices.Chunk(keys, childKeys) { // The first child row ends the search.
		if err := s.forChildren(ctx, l, some, look); err != nil || found != nil {
			return cmp.Or(err, found)
		}
	}
	return nil
}

func readOf(src plan.Source, a plan.Access) plan.Op {
	if a.Spans == nil {
		return &plan.Scan{Source: src}
	}
	return &plan.Expand{Source: src, Index: a.Index, Spans: a.Spans}
}

// childValues converts keys to the types of the child's columns. It omits keys that those columns
// cannot represent.
func (l link) childValues(keys [][]byte) (all [][]value.Value, err error) {
	for _, key := range keys {
		vals, err := l.decodeKey(key)
		if err != nil {
			return nil, err
		}
		if vals, ok := l.ChildKey(vals); ok {
			all = append(all, vals)
		}
	}
	return all, nil
}

// childIndex returns an index of the child table that begins with the foreign key's columns, or nil if
// there is none. The index may be the primary key.
func (l link) childIndex(ts uint64) *catalog.Index {
	n := len(l.Key.Columns)
	for i := range n {
		if l.ignoresPadding(i) {
			return nil
		}
	}
	all := append([]catalog.Index{*index.Primary(l.Child)}, l.Child.Indexes...)
	for i := range all {
		ix := &all[i]
		kind, _ := index.Of(ix.Method)
		fits := ix.Readable(ts) && kind == index.Kinds[0] && ix.Where == nil && len(ix.Parts) >= n
		for p := 0; fits && p < n; p++ {
			fits = slices.Contains(l.Key.Columns, ix.Parts[p].Column)
		}
		if fits {
			return ix
		}
	}
	return nil
}

// accessForKeys returns the index spans that contain the given keys. If ix is nil, it returns a full scan.
func (l link) accessForKeys(ix *catalog.Index, keys [][]value.Value) (a plan.Access, err error) {
	if ix == nil {
		return a, nil
	}
	kind, ok := index.As[indexkind.Ranged](ix)
	if !ok {
		return a, dberr.New(dberr.Internal, "index %q cannot be read by ranges", ix.Name)
	}
	equal := make([]value.Value, len(l.Key.Columns))
	for _, key := range keys {
		for i := range equal {
			equal[i] = key[slices.Index(l.Key.Columns, ix.Parts[i].Column)]
		}
		span, _ := kind.Span(ix, &indexkind.Range{Equal: equal})
		a.Spans = append(a.Spans, span)
	}
	a.Spans = physical.MergeSpans(a.Spans)
	if ix.ID != l.Child.PrimaryKeyID {
		a.Index = ix.ID
	}
	return a, nil
}

// ignoresPadding reports whether column i of the foreign key is text that refers to character(n). Many
// values of such a column, with any number of trailing spaces, refer to the same key.
func (l link) ignoresPadding(i int) bool {
	return l.parent.KeyType(l.parentColumns()[i]).Kind == value.Bpchar && l.Child.KeyType(l.Key.Columns[i]).Kind != value.Bpchar
}

// refersToAny is the condition that a child row refers to one of some keys, which childValues returned.
func (l link) refersToAny(src *plan.Source, keys [][]value.Value) (expr.Expr, error) {
	columns, equal := l.Key.Columns, make([][]expr.Expr, len(keys))
	for i, id := range columns {
		at := slices.Index(src.Columns, id)
		var col expr.Expr = &expr.Column{Index: at, Typ: src.Types[at]}
		if l.ignoresPadding(i) {
			col = &expr.Cast{X: col, To: value.Of(value.Bpchar)}
		}
		eq, ok := expr.CompareFunc(expr.EQ, col.Type(), col.Type())
		if !ok {
			return nil, dberr.New(dberr.Internal, "values of column %d of collection %d cannot be compared", id, src.Table.ID)
		}
		list := make([]expr.Expr, len(keys))
		for k := range keys {
			v := keys[k][i]
			if l.ignoresPadding(i) {
				v = value.NewString(value.Bpchar, v.Str())
			}
			list[k] = &expr.Const{Value: v, Typ: col.Type()}
		}
		if len(columns) == 1 {
			return &expr.In{X: col, List: list, Eq: eq}, nil
		}
		for k := range keys {
			equal[k] = append(equal[k], &expr.Call{Func: eq, Args: []expr.Expr{col, list[k]}, Typ: value.Of(value.Bool)})
		}
	}
	each := make([]expr.Expr, len(keys))
	for k := range keys {
		each[k] = &expr.And{Args: equal[k]}
	}
	if len(each) == 1 {
		return each[0], nil
	}
	return &expr.Or{Args: each}, nil
}
