package executor

import (
	"context"
	"encoding/binary"
	"slices"
	"strconv"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/plancache"
	"nodedb.internal/gateway-svc/internal/planner"
	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/gateway-svc/internal/statcache"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

// planCacheKey returns the plan cache key for a statement text in this session.
func (v *sessionView) planCacheKey(text string, types []uint32) plancache.Key {
	k := plancache.Key{SQL: text, Draft: v.snap.Viewer(), SearchPath: v.getSetting("search_path"), Temp: v.TempSchema(), User: v.User(), Database: v.Database()}
	k.SkippedSchemas, k.Replica, k.Internal = v.unusableSchemas(), v.isReplica(), v.internal
	k.WrittenOrder, k.LookupKeys = v.joinSettings()
	if slices.ContainsFunc(types, func(t uint32) bool { return t != 0 }) {
		b := make([]byte, 0, 4*len(types))
		for _, t := range types {
			b = binary.LittleEndian.AppendUint32(b, t)
		}
		k.Params = string(b)
	}
	return k
}

// joinSettings returns the settings that affect join planning.
func (v *sessionView) joinSettings() (writtenOrder bool, lookupKeys int32) {
	n, _ := strconv.Atoi(v.getSetting("lookup_join_keys"))
	return v.getSetting("join_collapse_limit") == "1", int32(n)
}

// paramTypes resolves the parameter types that the client has specified as OIDs.
func (v *sessionView) paramTypes(oids []uint32) ([]value.Type, error) {
	if len(oids) == 0 {
		return nil, nil
	}
	types := make([]value.Type, len(oids))
	for i, oid := range oids {
		if oid == 0 {
			continue
		}
		t, ok := typeByOID(v.snap, oid)
		if !ok {
			return nil, dberr.New(dberr.UndefinedObject, "type with OID %d does not exist", oid)
		}
		if t.Kind != value.Unknown {
			types[i] = t
		}
	}
	return types, nil
}

// planFor returns a cached or new plan for a statement. stmt is nil if the text has not been parsed
// yet. Without parameter values, the plan only describes the statement's parameters and result
// columns.
func (v *sessionView) planFor(ctx context.Context, text string, types []uint32, stmt ast.Stmt, params []value.Value) (*physical.Prepared, error) {
	k := v.planCacheKey(text, types)
	return v.planFrom(ctx, v.x.g.deps.Plans.Get(k, v.snap), text, types, stmt, params)
}

// planFrom is like planFor, for a caller that has already consulted the cache. e is the cache
// entry, or nil.
func (v *sessionView) planFrom(ctx context.Context, e *plancache.Entry, text string, types []uint32, stmt ast.Stmt, params []value.Value) (*physical.Prepared, error) {
	past := v.x.readAt != 0 // Plans for an old snapshot are not cached.
	known := e != nil
	if len(params) == 0 {
		params = nil
	}
	var err error
	switch {
	case !known || past || !e.Valid(v.snap) || !v.samePolicies(e.Plan) || v.x.statisticsChanged(ctx, e) || v.checkUncommittedDDL(ctx, e.Plan) != nil:
		e = nil
	case params == nil:
		return e.Plan, nil
	default:
		if params, err = v.x.bindParams(e.Plan, params); err != nil {
			return nil, err
		}
		if p := e.For(params); p != nil && v.samePolicies(p) {
			return p, nil
		} else if p != nil {
			e = nil
		}
	}
	if stmt == nil {
		if stmt, err = sql.ParseOneWithin(text, v.x.meter); err != nil {
			return nil, err
		}
	}
	given, err := v.paramTypes(types)
	if err != nil {
		return nil, err
	}
	p, basis, err := v.planBy(ctx, func(c *planner.Context) (*physical.Prepared, error) {
		c.Params, c.Estimates = cloneValues(params), e != nil
		p, err := planner.Plan(c, text, stmt, given)
		if err != nil || e != nil || params == nil || len(p.Guards) == 0 {
			return p, err
		}
		// The plan depends on the parameter values. Plan again with the bound values. The result is
		// cached as one of several variants.
		bound, err := v.x.bindParams(p, params)
		if err != nil {
			return nil, err
		}
		c.Params, c.Estimates = cloneValues(bound), true
		v.x.meter.StartPass(0)
		return planner.Plan(c, text, stmt, given)
	})
	if err != nil {
		return nil, err
	}
	_, explains := stmt.(*ast.Explain)
	switch cache, k, size := v.x.g.deps.Plans, v.planCacheKey(text, types), v.x.meter.Used(); {
	case p.Root == nil || past || explains: // DDL runs only once, and EXPLAIN must show current estimates.
	case len(p.Params) == 0 && !known:
		cache.Offer(k, plancache.NewEntry(p, v.snap, basis...).Sized(size))
	case params == nil:
		cache.Put(k, plancache.NewEntry(p, v.snap, basis...).Sized(size))
	default:
		cache.Put(k, e.With(p, v.snap, basis...).Sized(size))
	}
	return p, nil
}

// cloneValues returns a deep copy of vals, which a plan may retain.
func cloneValues(vals []value.Value) []value.Value {
	own := slices.Clone(vals)
	for i := range own {
		own[i] = own[i].Clone()
	}
	return own
}

// planStatement plans a statement against the view's catalog snapshot.
func (v *sessionView) planStatement(ctx context.Context, text string, stmt ast.Stmt, types []value.Type) (*physical.Prepared, error) {
	p, _, err := v.planBy(ctx, func(c *planner.Context) (*physical.Prepared, error) { return planner.Plan(c, text, stmt, types) })
	return p, err
}

// planBy calls f to plan against the view's snapshot. It plans a second time if the statistics that
// f requested arrive in time.
func (v *sessionView) planBy(ctx context.Context, f func(*planner.Context) (*physical.Prepared, error)) (p *physical.Prepared, _ []statcache.Basis, err error) {
	figures := &requestedStats{cache: v.x.g.deps.Stats}
	written, keys := v.joinSettings()
	err = v.retryWhileLocked(ctx, func() error {
		c := &planner.Context{
			Snapshot: v.snap, Privileges: v.x.privileges(), User: v.User(), Database: v.Database(), Virtual: v.x.g.deps.Virtual, Objects: v.x.objects(),
			Autocommit: v.x.block == nil, Rewrite: v.rewrite, ReadAt: v.x.readAt, WrittenOrder: written, LookupKeys: int(keys), Stats: figures.cachedStats,
			NoRowSecurity: v.noRowSecurity(), Replica: v.isReplica(), Meter: v.x.meter,
		}
		v.x.meter.StartPass(0)
		if n := v.x.nested; n != nil {
			c.Variables = n.variables
		}
		c.SessionUser, c.Setting = v.SessionUser(), v.getSetting
		c.Env = func() *value.Env {
			env := *v.valueEnv()
			if env.Now = v.x.evalContext(ctx, nil).TxnTime; c.Objects != nil {
				env.RegOID = c.Objects.RegOID
			}
			env.Types = v.snap
			return &env
		}
		v.setSearchPath(c)
		if p, err = f(c); err == nil && len(figures.basis) > 0 && figures.awaitNewer(ctx, v.x.statisticsDeadline()) {
			v.x.meter.StartPass(0)
			p, err = f(c)
		}
		if err != nil {
			return err
		}
		return v.checkUncommittedDDL(ctx, p)
	})
	return p, figures.basis, err
}
