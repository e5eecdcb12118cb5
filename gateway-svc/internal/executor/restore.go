package executor

import (
	"context"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/txn"
	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/backup"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// restoreCatalog makes objects of a backup.
func (x *execution) restoreCatalog(ctx context.Context) error {
	var objects []backup.Object
	if err := x.argument(&objects); err != nil {
		return err
	}
	roles := restoredRoles{}
	for _, o := range objects {
		if o.Restorer != "" {
			if err := x.restoredBy(ctx, o.Restorer); err != nil {
				return err
			}
			continue
		}
		if o.Collection != nil {
			if err := x.restoreCollection(ctx, &o, roles); err != nil {
				return err
			}
			continue
		}
		if o.User != nil {
			if err := x.restoreUser(ctx, *o.User, roles); err != nil {
				return err
			}
			continue
		}
		if err := x.relocate(ctx, &o, roles); err != nil {
			return err
		}
		if err := x.apply(ctx, &catalog.Change{PutSetting: o.Setting, Record: o.Record}); err != nil {
			return err
		}
	}
	return x.tagged("RESTORE")
}

// seen is how long a change of the catalog may take until this gateway has it.
const seen = 5 * time.Second

// restoredBy returns an error unless it is that restorer who restores the cluster now.
func (x *execution) restoredBy(ctx context.Context, who string) error {
	there, err := x.sees(ctx, func() bool {
		now, _ := x.view.snap.Setting(backup.RestoreSetting)
		return strings.HasSuffix(now, " "+who)
	})
	if err == nil && !there {
		err = dberr.New(dberr.ObjectNotInPrerequisiteState, "another restore has taken over, or has ended").
			WithHint("Let one run to its end.")
	}
	return err
}

// restored returns the collection of that name, which was created before.
func (x *execution) restored(ctx context.Context, n backup.Name) (c *catalog.Collection, err error) {
	there, err := x.sees(ctx, func() bool { c = x.view.snap.Lookup(n.Schema, n.Name); return c != nil })
	if err == nil && !there {
		err = dberr.New(dberr.UndefinedTable, "relation \"%s.%s\" does not exist", n.Schema, n.Name)
	}
	return c, err
}

// sees waits until the catalog is so, if a change may yet be on its way here.
func (x *execution) sees(ctx context.Context, so func() bool) (bool, error) {
	wait, cancel := context.WithTimeout(ctx, seen)
	defer cancel()
	for !so() {
		next, err := x.g.deps.Catalog.AtLeast(wait, x.view.snap.Version+1)
		if ctx.Err() != nil {
			return false, ctx.Err()
		} else if err != nil {
			return false, nil
		}
		x.view.see(next)
	}
	return true, nil
}

const (
	// restoreBytes is about how much is written to a shard at once.
	restoreBytes = 256 << 10
	// restoreWrites is how many such writes are under way.
	restoreWrites = 32
)

// restoreRows writes rows of a backup over what is there. Each write stands for itself:
// who has no answer for all of them repeats them.
func (x *execution) restoreRows(ctx context.Context) error {
	var to backup.Target
	if err := x.argument(&to); err != nil {
		return err
	}
	if err := x.restoredBy(ctx, to.Restorer); err != nil {
		return err
	}
	c := x.view.snap.Lookup(to.Schema, to.Name)
	if c == nil {
		return dberr.New(dberr.UndefinedTable, "relation \"%s.%s\" does not exist", to.Schema, to.Name)
	}
	if c.Engine.Has(catalog.Objects) {
		return x.restoreKeys(ctx, c, []byte(x.req.Params[1].Str()))
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(restoreWrites)
	by := wire.Authority{User: x.view.User(), Catalog: x.rights().Version()}
	err := x.eachWrite(c, []byte(x.req.Params[1].Str()), func(op plan.Op) {
		g.Go(func() error {
			remote, err := x.g.deps.Coordinator.Auto().Statement(ctx, txn.Statement{
				By:       by,
				Snapshot: x.view.snap, Shape: physical.Shape{Writes: physical.One}, Now: micros(clock.Now()),
			})
			if err != nil {
				return err
			}
			n, err := remote.Write(ctx, &physical.Request{Op: op}, nil)
			return remote.Finish(ctx, n, err)
		})
	})
	if failed := g.Wait(); failed != nil {
		return failed
	}
	x.res.Tag = "RESTORE"
	return err
}

// eachWrite makes of rows the operations that write them, each for one shard.
func (x *execution) eachWrite(c *catalog.Collection, rows []byte, write func(plan.Op)) error {
	l := newLayout(c)
	gathered := map[uint32]*plan.BatchInsert{}
	size := map[uint32]int{}
	now := micros(clock.Now())
	for len(rows) > 0 {
		row, rest, err := backup.NextRow(rows)
		if err != nil {
			return err
		}
		rows = rest
		vals := make([]value.Value, len(l.ids))
		if err := value.DecodeTuple(row, l.ids, l.types, vals); err != nil {
			return err
		}
		key := plan.Key{Key: l.keyOf(vals)}
		if key.VShard, err = l.vshardOf(vals, key.Key); err != nil {
			return err
		}
		if l.entries {
			if op := l.putEntry(key, vals, now); op != nil {
				write(op)
			}
			continue
		}
		ids := l.ids
		if c.HiddenKey {
			ids, vals = ids[1:], vals[1:]
		}
		d := x.view.snap.ShardOf(key.VShard)
		if d == nil {
			return dberr.New(dberr.NoLeader, "no shard owns vshard %d", key.VShard)
		}
		op := gathered[d.ID]
		if op == nil {
			op = &plan.BatchInsert{Write: plan.Write{Table: l.table, Overwrite: true}}
			gathered[d.ID] = op
		}
		op.Rows = append(op.Rows, plan.Row{VShard: key.VShard, Key: key.Key, Tuple: value.AppendTuple(nil, ids, vals)})
		if size[d.ID] += len(key.Key) + len(row); size[d.ID] >= restoreBytes {
			write(op)
			delete(gathered, d.ID)
			delete(size, d.ID)
		}
	}
	for _, op := range gathered {
		write(op)
	}
	return nil
}
