package api

import (
	"context"
	"encoding/binary"
	"slices"
	"strconv"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/plancache"
	"nodedb.internal/gateway-svc/internal/planner"
	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/services/dberr"
	"nodedb.internal/services/value"
)

// key names the plan of a text in this session.
func (v *sessionView) key(text string, types []uint32) plancache.Key {
	k := plancache.Key{SQL: text, SearchPath: v.get("search_path"), User: v.User(), Database: v.Database()}
	k.WrittenOrder, k.LookupKeys = v.joins()
	if slices.ContainsFunc(types, func(t uint32) bool { return t != 0 }) {
		b := make([]byte, 0, 4*len(types))
		for _, t := range types {
			b = binary.LittleEndian.AppendUint32(b, t)
		}
		k.Params = string(b)
	}
	return k
}

// joins returns what the settings say about joins.
func (v *sessionView) joins() (writtenOrder bool, lookupKeys int32) {
	n, _ := strconv.Atoi(v.get("lookup_join_keys"))
	return v.get("join_collapse_limit") == "1", int32(n)
}

// paramTypes returns the types that a client gave by OID.
func paramTypes(oids []uint32) ([]value.Type, error) {
	if len(oids) == 0 {
		return nil, nil
	}
	types := make([]value.Type, len(oids))
	for i, oid := range oids {
		if oid == 0 {
			continue
		}
		t, ok := value.ByOID(oid)
		if !ok {
			return nil, dberr.New(dberr.UndefinedObject, "type with OID %d does not exist", oid)
		}
		if t.Kind != value.Unknown {
			types[i] = t
		}
	}
	return types, nil
}

// planFor returns the plan of a statement: a cached one, or a new one. stmt is nil where
// the text was not parsed yet. Without the values of its parameters the plan only tells
// what the statement takes and yields.
func (v *sessionView) planFor(ctx context.Context, text string, types []uint32, stmt sql.Stmt, params []value.Value) (*physical.Prepared, error) {
	k := v.key(text, types)
	return v.planFrom(ctx, v.x.g.deps.Plans.Get(k, v.snap), text, types, stmt, params)
}

// planFrom is planFor for one who has asked the cache: e is what it had, or nil.
func (v *sessionView) planFrom(ctx context.Context, e *plancache.Entry, text string, types []uint32, stmt sql.Stmt, params []value.Value) (*physical.Prepared, error) {
	past := v.x.readAt != 0 // such plans are not kept
	if len(params) == 0 {
		params = nil
	}
	var err error
	if e != nil && !past && e.Valid(v.snap) {
		if params == nil {
			return e.Plan, nil
		}
		if params, err = v.x.bind(e.Plan, params); err != nil {
			return nil, err
		}
		if p := e.For(params); p != nil {
			return p, nil
		}
	}
	if stmt == nil {
		if stmt, err = sql.ParseOne(text); err != nil {
			return nil, err
		}
	}
	given, err := paramTypes(types)
	if err != nil {
		return nil, err
	}
	p, err := v.planBy(ctx, func(c *planner.Context) (*physical.Prepared, error) {
		c.Params, c.Estimates = cloneValues(params), params != nil
		p, err := planner.Plan(c, text, stmt, given)
		if err != nil || params == nil || len(p.Guards) == 0 {
			return p, err
		}
		bound, err := v.x.bind(p, params)
		if err != nil || slices.Equal(bound, params) {
			return p, err
		}
		c.Params = cloneValues(bound) // names have become object IDs
		return planner.Plan(c, text, stmt, given)
	})
	if err != nil {
		return nil, err
	}
	_, explains := stmt.(*sql.Explain)
	switch cache, k := v.x.g.deps.Plans, v.key(text, types); {
	case p.Root == nil || past || explains: // a change of the catalog runs once; estimates are those of now
	case len(p.Params) == 0:
		cache.Offer(k, plancache.NewEntry(p, v.snap))
	case params == nil:
		cache.Put(k, plancache.NewEntry(p, v.snap))
	default:
		cache.Put(k, e.With(p, v.snap))
	}
	return p, nil
}

// cloneValues returns values that a plan may keep.
func cloneValues(vals []value.Value) []value.Value {
	own := slices.Clone(vals)
	for i := range own {
		own[i] = own[i].Clone()
	}
	return own
}

// plan plans a statement for the view's snapshot.
func (v *sessionView) plan(ctx context.Context, text string, stmt sql.Stmt, types []value.Type) (*physical.Prepared, error) {
	return v.planBy(ctx, func(c *planner.Context) (*physical.Prepared, error) { return planner.Plan(c, text, stmt, types) })
}

// planBy has f plan for the view's snapshot.
func (v *sessionView) planBy(ctx context.Context, f func(*planner.Context) (*physical.Prepared, error)) (p *physical.Prepared, err error) {
	written, keys := v.joins()
	err = v.unlocked(ctx, func() error {
		p, err = f(&planner.Context{
			Snapshot: v.snap, SearchPath: v.SearchPath(), User: v.User(), Database: v.Database(), Virtual: v.x.g.deps.Virtual, Objects: v.x.objects(),
			Alone: v.x.block == nil, ReadAt: v.x.readAt, WrittenOrder: written, LookupKeys: int(keys),
		})
		return err
	})
	return p, err
}
