package executor

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"slices"
	"strconv"
	"sync"

	"golang.org/x/sync/errgroup"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/gateway-svc/internal/txn"
	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/backup"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/sequence"
	"nodedb.internal/services/sql/value"
)

// backup runs the statements of package services/schema/backup.
func (x *execution) backup(ctx context.Context, s *ast.Backup) error {
	what := "back up"
	if s.Restore {
		what = "restore"
	}
	if err := x.superuser(what); err != nil {
		return err
	}
	if x.block != nil && !x.block.implicit {
		return dberr.New(dberr.ActiveTransaction, "BACKUP and RESTORE cannot run inside a transaction block")
	}
	if want := len(backupParams(s)); len(x.req.Params) != want {
		return dberr.New(dberr.ProtocolViolation, "the statement has %d parameters, and %d were given", want, len(x.req.Params))
	}
	switch {
	case s.Restore && s.Rows:
		return x.restoreRows(ctx)
	case s.Restore:
		return x.restoreCatalog(ctx)
	case s.Rows:
		return x.backupRows(ctx)
	}
	return x.backupCatalog(ctx)
}

func backupParams(s *ast.Backup) []value.Type {
	text, bytes := value.Of(value.Text), value.Of(value.Bytea)
	switch {
	case s.Restore && s.Rows:
		return []value.Type{text, bytes}
	case s.Restore || s.Rows:
		return []value.Type{text}
	}
	return nil
}

func backupColumns(s *ast.Backup) []rpcclient.Column {
	switch {
	case s.Restore:
		return nil
	case s.Rows:
		return []rpcclient.Column{{Name: "key", Type: value.Of(value.Bytea)}, {Name: "row", Type: value.Of(value.Bytea)}}
	}
	return []rpcclient.Column{textColumn("object")}
}

// argument reads the JSON in the statement's first parameter.
func (x *execution) argument(to any) error {
	if err := json.Unmarshal([]byte(x.req.Params[0].Str()), to); err != nil {
		return dberr.Wrap(err, dberr.InvalidParameterValue, "the statement's argument cannot be read")
	}
	return nil
}

// backupCatalog yields the catalog, and a timestamp at which it was so. Every backup and
// every restore begins with it.
func (x *execution) backupCatalog(ctx context.Context) error {
	format, _ := strconv.Atoi(x.req.Session.Settings[backup.FormatSetting]) // 0 if none is told
	if err := backup.SameFormat(format, catalog.Format); err != nil {
		return err
	}
	var ts uint64
	var standing map[catalog.ID]sequence.State
	err := x.view.unlocked(ctx, func() error {
		for attempt := 1; ; attempt++ {
			for _, c := range x.view.snap.AllCollections() {
				if c.Life == catalog.Rewriting {
					return catalog.ErrRewriting
				}
			}
			for _, c := range x.view.snap.Collections() {
				if err := x.view.snap.Held(c.ID, true); err != nil && !catalog.IsTemp(c.Schema) {
					return err
				}
			}
			before, err := x.standing(ctx)
			if err != nil {
				return err
			}
			if ts, err = x.g.deps.Coordinator.Timestamp(ctx); err != nil {
				return err
			}
			// Read behind the timestamp, they cover what rows have; unless one was set back.
			if standing, err = x.standing(ctx); err != nil {
				return err
			}
			now := x.g.deps.Catalog.Current()
			still := maps.EqualFunc(before, standing, sameEpoch) || attempt >= patientAttempts
			if still && !slices.ContainsFunc(catalog.Changes(x.view.snap, now.SeenBy(x.ongoing().DraftID())), x.backedUp) {
				x.view.see(now) // a draft may have begun and committed meanwhile
				return x.view.behind(ctx)
			}
			x.view.see(now)
		}
	})
	if err != nil {
		return err
	}
	records, err := x.withSecrets(ctx)
	if err != nil {
		return err
	}
	objects := []backup.Object{{Time: ts, Format: catalog.Format}}
	for _, r := range records {
		switch v := r.Value.(type) {
		case *catalog.Collection:
			if r.Kind == catalog.Collections.Name() && v.Life == catalog.InUse && !catalog.IsTemp(v.Schema) {
				o := backup.Object{Collection: asSeen(v)}
				if at := standing[v.ID]; at.Stamp != 0 {
					o.Standing = &backup.Standing{Last: at.Last, Called: at.Called}
				}
				objects = append(objects, o)
			}
		case *catalog.Schema:
			if !catalog.IsTemp(v.Name) {
				objects = append(objects, backup.Object{Record: &r})
			}
		case *catalog.Type:
			t := *v
			t.Version = 0 // so that it is restored, and not taken for a change
			objects = append(objects, backup.Object{Record: new(catalog.Types.Put(&t))})
		case *catalog.User:
			objects = append(objects, backup.Object{User: v})
		case *catalog.Setting:
			objects = append(objects, backup.Object{Setting: (*catalog.PutSetting)(v)})
		default:
			if !r.Places() {
				objects = append(objects, backup.Object{Record: &r})
			}
		}
	}
	objects = withNames(x.view.snap, objects)
	t := newTable(backupColumns(&ast.Backup{})...)
	for i := range objects {
		b, err := json.Marshal(&objects[i])
		if err != nil {
			return err
		}
		t.add(string(b))
	}
	return x.yield(t, "BACKUP")
}

// backedUp tells that a change of the catalog concerns a backup. Temporary tables may come and go
// all the time.
func (x *execution) backedUp(r catalog.Record) bool {
	switch r.Kind {
	case catalog.Schemas.Name():
		return !catalog.IsTemp(r.Key)
	case catalog.Previous.Name():
		return false
	case catalog.Collections.Name():
		c, _ := r.Value.(*catalog.Collection)
		return !catalog.IsTemp(cmp.Or(c, catalog.Collections.Get(x.view.snap, r.Key)).Schema)
	}
	return !r.Places()
}

// patientAttempts is how often a moment is looked for in which nobody sets a sequence: some
// clients do so all the time.
const patientAttempts = 20

func sameEpoch(a, b sequence.State) bool { return a.Epoch == b.Epoch }

// standing returns where all sequences stand, but for those that are gone meanwhile.
func (x *execution) standing(ctx context.Context) (map[catalog.ID]sequence.State, error) {
	all, deps := map[catalog.ID]sequence.State{}, x.g.deps.Sequences
	var mu sync.Mutex // guards all
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(sequencesAtOnce)
	for _, c := range x.view.snap.Collections() {
		if !c.IsSequence() || catalog.IsTemp(c.Schema) {
			continue
		}
		g.Go(func() error {
			var at sequence.State
			err := deps.Cache.GiveBack(ctx, c.ID) // so that fewer values are left out after a restore
			if err == nil {
				at, err = deps.Storage.State(ctx, c.ID)
			}
			if dberr.CodeOf(err) == dberr.UndefinedTable {
				return nil
			} else if err != nil {
				return err
			}
			mu.Lock()
			defer mu.Unlock()
			all[c.ID] = at
			return nil
		})
	}
	return all, g.Wait()
}

// sequencesAtOnce is how many sequences are asked at a time.
const sequencesAtOnce = 16

// asSeen returns a collection without what changes of the schema have begun to make, or
// to remove.
func asSeen(c *catalog.Collection) *catalog.Collection {
	n := *c
	n.Columns = slices.DeleteFunc(slices.Clone(c.Columns), func(c catalog.Column) bool { return c.State != catalog.Public })
	n.Indexes = slices.DeleteFunc(slices.Clone(c.Indexes), func(i catalog.Index) bool { return i.State != catalog.Public })
	n.Checks = slices.DeleteFunc(slices.Clone(c.Checks), func(k catalog.Check) bool { return k.State != "" && k.State != catalog.Public })
	return &n
}

// backupBytes is from how many bytes of rows on an answer ends.
const backupBytes = 8 << 20

// backupRows yields rows of a collection as they were at a timestamp, or has the oracle
// know that they are read.
func (x *execution) backupRows(ctx context.Context) error {
	var p backup.Part
	if err := x.argument(&p); err != nil {
		return err
	}
	if err := x.describe(backupColumns(&ast.Backup{Rows: true})); err != nil {
		return err
	}
	c := x.view.snap.At(p.Collection, p.Version)
	if c == nil && p.Collection != 0 {
		return errAltered
	}
	if err := x.logUse(ctx, "back up", x.auditedTables([]plan.Table{{ID: p.Collection}}, false), false); err != nil {
		return err
	}
	st := txn.Statement{
		By:       wire.Authority{User: x.view.User(), Catalog: x.rights().Version()},
		Snapshot: x.view.snap, Shape: physical.Shape{Reads: physical.Many}, Now: micros(clock.Now()), AsOf: p.Time,
	}
	if c != nil && c.Engine.Lacks(catalog.Versions) {
		st.AsOf = 0
	}
	remote, err := x.g.deps.Coordinator.Auto().Statement(ctx, st)
	if err != nil {
		return err
	}
	if c == nil {
		_, err = x.g.deps.Coordinator.Timestamp(ctx)
	} else {
		err = x.sendRows(ctx, remote, asSeen(c), p.After)
	}
	if err = remote.Finish(ctx, 0, err); dberr.CodeOf(err) == dberr.SchemaChanged {
		return errAltered
	}
	x.res.Tag = "BACKUP"
	return err
}

var errAltered = dberr.New(dberr.ObjectNotInPrerequisiteState, "a table was altered, truncated or dropped while it was backed up").
	WithHint("Run the backup again: it goes on with what has not changed.")

// sendRows merges what the shards have, in the order of keys.
func (x *execution) sendRows(ctx context.Context, remote *txn.Stmt, c *catalog.Collection, after []byte) error {
	if c.Engine.Has(catalog.Objects) {
		return x.sendKeys(ctx, remote, c, after)
	}
	l := newLayout(c)
	streams, err := remote.ReadEach(ctx, &physical.Request{Op: l.scan(after)})
	if err != nil {
		return err
	}
	order := make([]expr.SortKey, len(l.key))
	for i, at := range l.key {
		order[i] = expr.SortKey{X: &expr.Column{Index: at, Typ: l.types[at]}}
	}
	keys, err := exec.CompileKeys(order)
	if err != nil {
		return err
	}
	rows := &exec.Merge{Inputs: streams, Keys: keys, C: x.context(ctx, nil)}
	var in, out value.Batch
	types := []value.Type{value.Of(value.Bytea), value.Of(value.Bytea)}
	var vals []value.Value
	for sent := 0; sent < backupBytes; {
		if err := rows.Next(ctx, &in); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		out.Reset(types)
		for i := range in.N {
			vals = in.Row(vals[:0], i)
			key, row := l.keyOf(vals), value.AppendTuple(nil, l.ids, vals)
			out.AppendRow([]value.Value{value.NewString(value.Bytea, string(key)), value.NewString(value.Bytea, string(row))})
			sent += len(key) + len(row)
		}
		if err := x.sink.Batch(&out); err != nil {
			return err
		}
	}
	return nil
}
