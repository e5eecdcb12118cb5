package wire

import (
	"encoding/binary"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

// documentOps holds the codecs of the operations on rows.
var documentOps = map[plan.Kind]opForm{
	plan.KindPointGet: newOpForm(func(op *plan.PointGet) readForm {
		return readForm{Source: appendSource(nil, &op.Source), Keys: packKeys(op.Keys)}
	}, func(w *readForm) (*plan.PointGet, error) {
		var f fields
		return &plan.PointGet{Source: f.unpackSource(w.Source), Keys: f.unpackKeys(w.Keys)}, f.err
	}),
	plan.KindScan: newOpForm(func(op *plan.Scan) readForm {
		return readForm{Source: appendSource(nil, &op.Source)}
	}, func(w *readForm) (*plan.Scan, error) {
		var f fields
		return &plan.Scan{Source: f.unpackSource(w.Source)}, f.err
	}),
	plan.KindRangeScan: newOpForm(func(op *plan.RangeScan) readForm {
		return readForm{Source: appendSource(nil, &op.Source), Span: appendSpan(nil, op.Span), Reverse: op.Reverse}
	}, func(w *readForm) (*plan.RangeScan, error) {
		var f fields
		return &plan.RangeScan{Source: f.unpackSource(w.Source), Span: f.unpackSpan(w.Span), Reverse: w.Reverse}, f.err
	}),
	plan.KindIndexLookup: newOpForm(func(op *plan.IndexLookup) readForm {
		return readForm{Source: appendSource(nil, &op.Source), Index: uint32(op.Index), Span: appendSpan(nil, op.Span), Reverse: op.Reverse}
	}, func(w *readForm) (*plan.IndexLookup, error) {
		var f fields
		return &plan.IndexLookup{Source: f.unpackSource(w.Source), Index: catalog.ID(w.Index), Span: f.unpackSpan(w.Span), Reverse: w.Reverse}, f.err
	}),
	plan.KindExpand: newOpForm(func(op *plan.Expand) expandForm {
		return expandForm{
			Source: appendSource(nil, &op.Source), Index: uint32(op.Index), Spans: packList(op.Spans, appendSpan), Reverse: op.Reverse, Top: op.Top,
			Groups: packGroups(op.Groups), Homes: packHomes(op.Spans),
		}
	}, func(w *expandForm) (*plan.Expand, error) {
		var f fields
		return &plan.Expand{
			Source: f.unpackSource(w.Source), Index: catalog.ID(w.Index), Spans: f.unpackHomes(w.Homes, f.unpackSpans(w.Spans)), Reverse: w.Reverse, Top: w.Top,
			Groups: f.unpackGroups(w.Groups),
		}, f.err
	}),

	plan.KindPointInsert: newOpForm(func(op *plan.PointInsert) writeForm { return packWrite(&op.Write) },
		func(w *writeForm) (*plan.PointInsert, error) {
			op, err := w.unpackWrite()
			return &plan.PointInsert{Write: op}, err
		}),
	plan.KindPointUpsert: newOpForm(func(op *plan.PointUpsert) writeForm { return packWrite(&op.Write) },
		func(w *writeForm) (*plan.PointUpsert, error) {
			op, err := w.unpackWrite()
			return &plan.PointUpsert{Write: op}, err
		}),
	plan.KindBatchInsert: newOpForm(func(op *plan.BatchInsert) writeForm { return packWrite(&op.Write) },
		func(w *writeForm) (*plan.BatchInsert, error) {
			op, err := w.unpackWrite()
			return &plan.BatchInsert{Write: op}, err
		}),

	plan.KindPointUpdate: newOpForm(func(op *plan.PointUpdate) changeForm {
		f := packUpdate(&op.Update)
		f.Keys = packKeys(op.Keys)
		return f
	}, func(w *changeForm) (*plan.PointUpdate, error) {
		var f fields
		return &plan.PointUpdate{Update: f.unpackUpdate(w), Keys: f.unpackKeys(w.Keys)}, f.err
	}),
	plan.KindBulkUpdate: newOpForm(func(op *plan.BulkUpdate) changeForm {
		f := packUpdate(&op.Update)
		f.Index, f.Span, f.Spans = uint32(op.Access.Index), appendSpan(nil, op.Access.Span), packList(op.Access.Spans, appendSpan)
		f.Groups = packGroups(op.Access.Groups)
		return f
	}, func(w *changeForm) (*plan.BulkUpdate, error) {
		var f fields
		return &plan.BulkUpdate{Update: f.unpackUpdate(w), Access: f.unpackAccess(w)}, f.err
	}),
	plan.KindPointDelete: newOpForm(func(op *plan.PointDelete) changeForm {
		return changeForm{Source: appendSource(nil, &op.Source), Keys: packKeys(op.Keys), Returning: packReturning(op.Returning)}
	}, func(w *changeForm) (*plan.PointDelete, error) {
		var f fields
		return &plan.PointDelete{Source: f.unpackSource(w.Source), Keys: f.unpackKeys(w.Keys), Returning: f.unpackReturning(w.Returning)}, f.err
	}),
	plan.KindBulkDelete: newOpForm(func(op *plan.BulkDelete) changeForm {
		return changeForm{
			Source: appendSource(nil, &op.Source), Returning: packReturning(op.Returning),
			Index: uint32(op.Access.Index), Span: appendSpan(nil, op.Access.Span), Spans: packList(op.Access.Spans, appendSpan),
			Groups: packGroups(op.Access.Groups),
		}
	}, func(w *changeForm) (*plan.BulkDelete, error) {
		var f fields
		return &plan.BulkDelete{Source: f.unpackSource(w.Source), Access: f.unpackAccess(w), Returning: f.unpackReturning(w.Returning)}, f.err
	}),

	plan.KindTruncate: newOpForm(func(op *plan.Truncate) tableForm { return packTable(op.Table) },
		func(w *tableForm) (*plan.Truncate, error) { return &plan.Truncate{Table: w.table()}, nil }),
	plan.KindStatistics: newOpForm(packStatistics, (*statisticsForm).unpack),
	plan.KindSize:       newOpForm(packSize, (*sizeForm).unpack),
	plan.KindBackfillIndex: newOpForm(func(op *plan.BackfillIndex) tableForm {
		f := packTable(op.Table)
		f.Index, f.After, f.Rows = uint32(op.Index), op.After, op.Rows
		return f
	}, func(w *tableForm) (*plan.BackfillIndex, error) {
		if w.Rows < 0 {
			return nil, malformedError("a backfill of %d rows", w.Rows)
		}
		return &plan.BackfillIndex{Table: w.table(), Index: catalog.ID(w.Index), After: w.After, Rows: w.Rows}, nil
	}),
	plan.KindDropIndex: newOpForm(func(op *plan.DropIndex) tableForm {
		return tableForm{Table: uint32(op.Collection), Index: uint32(op.Index)}
	}, func(w *tableForm) (*plan.DropIndex, error) {
		return &plan.DropIndex{Collection: catalog.ID(w.Table), Index: catalog.ID(w.Index)}, nil
	}),
	plan.KindOwners: newOpForm(func(op *plan.Owners) ownersForm {
		return ownersForm{Table: uint32(op.Table.ID), Version: op.Table.Version, Index: uint32(op.Index), Keys: packKeys(op.Keys)}
	}, func(w *ownersForm) (*plan.Owners, error) {
		var f fields
		return &plan.Owners{Table: plan.Table{ID: catalog.ID(w.Table), Version: w.Version}, Index: catalog.ID(w.Index), Keys: f.unpackKeys(w.Keys)}, f.err
	}),
	plan.KindDropKeys: newOpForm(func(op *plan.DropKeys) tableForm { return tableForm{Table: uint32(op.Keys)} },
		func(w *tableForm) (*plan.DropKeys, error) { return &plan.DropKeys{Keys: catalog.ID(w.Table)}, nil }),
	plan.KindClaim: newOpForm(func(op *plan.Claim) claimForm {
		return claimForm{Table: uint32(op.Table.ID), Version: op.Table.Version, Ask: op.Ask, Keys: packOwned(op.Keys)}
	}, func(w *claimForm) (*plan.Claim, error) {
		keys, err := unpackOwned(w.Keys)
		return &plan.Claim{Table: plan.Table{ID: catalog.ID(w.Table), Version: w.Version}, Ask: w.Ask, Keys: keys}, err
	}),
	plan.KindBackfillKeys: newOpForm(func(op *plan.BackfillKeys) backfillKeysForm {
		return backfillKeysForm{Table: uint32(op.Table.ID), Version: op.Table.Version, At: op.At, Keys: packOwned(op.Keys)}
	}, func(w *backfillKeysForm) (*plan.BackfillKeys, error) {
		keys, err := unpackOwned(w.Keys)
		return &plan.BackfillKeys{Table: plan.Table{ID: catalog.ID(w.Table), Version: w.Version}, At: w.At, Keys: keys}, err
	}),
	plan.KindFloor: newOpForm(func(op *plan.Floor) tableForm {
		return tableForm{Table: uint32(op.Collection), Version: op.Version}
	}, func(w *tableForm) (*plan.Floor, error) {
		return &plan.Floor{Collection: catalog.ID(w.Table), Version: w.Version}, nil
	}),
}

type ownersForm struct {
	Table   uint32
	Version uint32
	Index   uint32
	Keys    []byte
}

type claimForm struct {
	Table   uint32
	Version uint32
	Keys    []byte
	Ask     bool
}

type backfillKeysForm struct {
	Table   uint32
	Version uint32
	Keys    []byte
	At      uint64
}

func packOwned(keys plan.OwnedKeys) []byte {
	return packList(keys, func(dst []byte, k plan.OwnedKey) []byte {
		dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(k.Index)), uint64(k.VShard))
		return appendBytes(appendBytes(appendBytes(dst, k.Key), k.From), k.To)
	})
}

func unpackOwned(b []byte) (plan.OwnedKeys, error) {
	return unpackList(b, 5, func(r *reader) plan.OwnedKey {
		return plan.OwnedKey{Index: catalog.ID(r.UpTo(1<<32 - 1)), VShard: r.readVShard(), Key: r.Bytes(), From: r.readOwner(), To: r.readOwner()}
	})
}

// readOwner reads the reference to the row that owns a unique key. It returns nil if there is none.
func (r *reader) readOwner() plan.Owner {
	b := r.Bytes()
	switch {
	case len(b) == 0:
		return nil
	case len(b) < 2:
		r.fail("an owner of one byte")
		return nil
	}
	return b
}

// readForm is the form of PointGet, Scan, RangeScan and IndexLookup.
type readForm struct {
	Source  []byte
	Keys    []byte
	Index   uint32
	Span    []byte
	Reverse bool
}

type expandForm struct {
	Source  []byte
	Index   uint32
	Spans   []byte
	Reverse bool
	Top     int64
	Groups  []byte
	Homes   []byte
}

func packGroups(groups [][]uint32) []byte {
	return packList(groups, func(dst []byte, g []uint32) []byte { return appendBytes(dst, packUint32s(g)) })
}

func (f *fields) unpackGroups(p []byte) [][]uint32 {
	groups, err := unpackList(p, 1, func(r *reader) []uint32 { return f.unpackUint32s(r.Bytes()) })
	return keepFirstError(f, groups, err)
}

// writeForm is the form of PointInsert, PointUpsert and BatchInsert.
type writeForm struct {
	Table     uint32
	Version   uint32
	Rows      []byte
	Conflict  []byte
	Overwrite bool
	Returning []byte
}

func packWrite(op *plan.Write) writeForm {
	f := writeForm{
		Table: uint32(op.Table.ID), Version: op.Table.Version, Overwrite: op.Overwrite,
		Returning: packReturning(op.Returning),
		Rows:      packList(op.Rows, appendRow),
	}
	if op.Conflict != nil {
		f.Conflict = appendConflict(nil, op.Conflict)
	}
	return f
}

func (w *writeForm) unpackWrite() (plan.Write, error) {
	var f fields
	op := plan.Write{
		Table:     plan.Table{ID: catalog.ID(w.Table), Version: w.Version},
		Overwrite: w.Overwrite, Returning: f.unpackReturning(w.Returning),
	}
	rows, err := unpackList(w.Rows, 3, (*reader).readRow)
	op.Rows = keepFirstError(&f, rows, err)
	if len(w.Conflict) > 0 {
		c, err := decodeConflict(w.Conflict)
		op.Conflict = keepFirstError(&f, c, err)
	}
	return op, f.err
}

type conflictForm struct {
	Columns []byte
	Set     []byte
	Where   []byte
	Checks  []byte
	Arbiter uint32
}

func appendConflict(dst []byte, c *plan.Conflict) []byte {
	return marshal(dst, &conflictForm{
		Columns: packUint32s(c.Columns), Set: packAssigns(c.Set), Where: packExpr(c.Where), Checks: packChecks(c.Checks), Arbiter: uint32(c.Arbiter),
	})
}

func decodeConflict(b []byte) (*plan.Conflict, error) {
	var w conflictForm
	if err := unmarshal(b, &w); err != nil {
		return nil, err
	}
	var f fields
	c := &plan.Conflict{
		Columns: f.unpackUint32s(w.Columns), Set: f.unpackAssigns(w.Set), Where: f.unpackExpr(w.Where), Checks: f.unpackChecks(w.Checks),
		Arbiter: catalog.ID(w.Arbiter),
	}
	return c, f.err
}

func packAssigns(as []plan.Assign) []byte {
	return packList(as, func(dst []byte, a plan.Assign) []byte {
		return appendExpr(binary.AppendUvarint(dst, uint64(a.Column)), a.Value)
	})
}

func (f *fields) unpackAssigns(p []byte) []plan.Assign {
	as, err := unpackList(p, 2, func(r *reader) plan.Assign {
		return plan.Assign{Column: uint32(r.UpTo(1<<32 - 1)), Value: r.readExpr()}
	})
	for _, a := range as {
		if a.Value == nil && err == nil {
			err = malformedError("an assignment without a value")
		}
	}
	return keepFirstError(f, as, err)
}

type checkForm struct {
	Name    string
	Expr    []byte
	NotNull uint32
}

func packChecks(cs []plan.RowCheck) []byte {
	return packList(cs, func(dst []byte, c plan.RowCheck) []byte {
		return appendBytes(dst, marshal(nil, &checkForm{Name: c.Name, Expr: packExpr(c.Expr), NotNull: c.NotNull}))
	})
}

func (f *fields) unpackChecks(p []byte) []plan.RowCheck {
	cs, err := unpackForms(p, func(b []byte) (plan.RowCheck, error) {
		var w checkForm
		if err := unmarshal(b, &w); err != nil {
			return plan.RowCheck{}, err
		}
		var f fields
		return plan.RowCheck{Name: w.Name, Expr: f.unpackExpr(w.Expr), NotNull: w.NotNull}, f.err
	})
	return keepFirstError(f, cs, err)
}

type returningForm struct {
	Columns []byte
	Project []byte
}

func packReturning(r *plan.Returning) []byte {
	if r == nil {
		return nil
	}
	return marshal(nil, &returningForm{Columns: packUint32s(r.Columns), Project: packExprs(r.Project)})
}

func (f *fields) unpackReturning(p []byte) *plan.Returning {
	if len(p) == 0 {
		return nil
	}
	var w returningForm
	err := unmarshal(p, &w)
	keepFirstError(f, w, err)
	if err != nil {
		return nil
	}
	return &plan.Returning{Columns: f.unpackUint32s(w.Columns), Project: f.unpackExprs(w.Project)}
}

// changeForm is the form of PointUpdate, BulkUpdate, PointDelete and BulkDelete.
type changeForm struct {
	Source    []byte
	Set       []byte
	Checks    []byte
	Returning []byte
	Keys      []byte
	Index     uint32
	Span      []byte
	Spans     []byte
	Groups    []byte
}

func packUpdate(u *plan.Update) changeForm {
	return changeForm{
		Source: appendSource(nil, &u.Source), Set: packAssigns(u.Set), Checks: packChecks(u.Checks),
		Returning: packReturning(u.Returning),
	}
}

func (f *fields) unpackUpdate(w *changeForm) plan.Update {
	return plan.Update{Source: f.unpackSource(w.Source), Set: f.unpackAssigns(w.Set), Checks: f.unpackChecks(w.Checks), Returning: f.unpackReturning(w.Returning)}
}

func (f *fields) unpackAccess(w *changeForm) plan.Access {
	return plan.Access{Index: catalog.ID(w.Index), Span: f.unpackSpan(w.Span), Spans: f.unpackSpans(w.Spans), Groups: f.unpackGroups(w.Groups)}
}

// tableForm is the form of operations on a whole collection.
type tableForm struct {
	Table   uint32
	Version uint32
	Index   uint32
	After   []byte
	Rows    int64
}

func packTable(t plan.Table) tableForm { return tableForm{Table: uint32(t.ID), Version: t.Version} }

func (w *tableForm) table() plan.Table {
	return plan.Table{ID: catalog.ID(w.Table), Version: w.Version}
}
