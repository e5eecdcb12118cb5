package planner

import (
	"context"
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// StreamingView plans the statements with which package streamview maintains a streaming materialized
// view. The plans contain their input rows, so they cannot be cached. They require the privileges of the
// view's owner.
type StreamingView struct{ ID catalog.ID }

// Planning plans one statement.
type Planning func(*Context) (*physical.Prepared, error)

// StreamingShape describes the query of a streaming view.
type StreamingShape struct {
	// Tables has one entry for each table in FROM.
	Tables []StreamingTable
	// Keys is the number of leading columns that identify a result row of Select. They are the GROUP BY
	// expressions if Grouped is set, and otherwise the primary keys of the tables.
	Keys       int
	Grouped    bool
	Aggregates []StreamingAggregate
	// Buckets is set for a continuous aggregate.
	Buckets *Buckets
}

// StreamingTable is a table that a streaming view reads, with the columns that maintenance needs.
// They may include catalog.RowID.
type StreamingTable struct {
	ID      catalog.ID
	Columns []uint32
}

// StreamingInput says which rows a query of a streaming view reads.
type StreamingInput struct {
	// Instead holds the rows that replace each table, with the columns of its StreamingTable. A table
	// without such rows is read at the timestamp At.
	Instead [2][][]value.Value
	At      uint64
	// Groups, unless it is nil, lists the keys of the groups that are wanted. The result may have more.
	Groups [][]value.Value
	// KeysOnly omits the view's columns from the result of a query without groups.
	KeysOnly bool
}

// plan returns a Planning that binds the view's query and lets complete derive the statement from it.
func (v StreamingView) plan(complete func(*streamingQuery, *physical.Prepared) error) Planning {
	return func(ctx *Context) (*physical.Prepared, error) {
		c := ctx.Snapshot.Collection(v.ID)
		switch {
		case c == nil || c.Life != catalog.InUse || !c.IsStreamingView():
			return nil, dberr.New(dberr.UndefinedTable, "could not open relation with OID %d", v.ID)
		case c.Closed:
			return nil, catalog.ErrRewriting
		}
		q, err := bindStreaming(ctx, c)
		if err != nil {
			return nil, err
		}
		p := &physical.Prepared{}
		if err := complete(q, p); err != nil {
			return nil, err
		}
		return q.finishPlan(p)
	}
}

// Describe fills in the shape of the view's query. The plan returns no rows, but running it checks the
// privileges on the tables and locks them against schema changes.
func (v StreamingView) Describe(shape *StreamingShape) Planning {
	return v.plan(func(q *streamingQuery, p *physical.Prepared) (err error) {
		*shape = StreamingShape{Grouped: q.group != nil}
		for i, scan := range q.scans {
			shape.Tables = append(shape.Tables, StreamingTable{ID: scan.Collection.ID, Columns: q.neededColumns(i)})
			shape.Keys += len(scan.Collection.PrimaryKey)
		}
		if q.isContinuousAggregate() {
			shape.Buckets, err = q.findBuckets()
		} else if q.group != nil {
			shape.Keys = len(q.group.By)
			shape.Aggregates, _, err = q.aggregateStates()
		}
		if err != nil {
			return err
		}
		return q.planResult(p, scanGivenRows(nil, nil))
	})
}

// neededColumns returns the IDs of the columns of a table that maintenance needs.
func (q *streamingQuery) neededColumns(table int) (ids []uint32) {
	c := q.scans[table].Collection
	for _, source := range q.view.View.Sources {
		if source.ID == c.ID {
			ids = append(ids, source.Columns...)
		}
	}
	if q.group == nil {
		ids = append(ids, c.PrimaryKey...)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// Select plans a query over the given input. Each result row begins with its key. Without groups, the
// view's columns follow. With groups, the number of rows in the group follows, and then the state of each
// aggregate. HAVING is not applied.
func (v StreamingView) Select(in StreamingInput) Planning {
	return v.plan(func(q *streamingQuery, p *physical.Prepared) error {
		p.AsOfTimestamp = in.At
		keys := &logical.Project{}
		for i, scan := range q.scans {
			if q.group == nil && scan.Collection.HiddenKey {
				scan.RowKey = q.opt.NewColumn("", int8Type).ID
			}
			for _, c := range scan.Key() {
				keys.Exprs, keys.Out = append(keys.Exprs, c.Ref()), append(keys.Out, q.opt.NewColumn(c.Name, c.Type))
			}
			if in.Instead[i] != nil {
				q.replaceScan(i, in.Instead[i])
			}
		}
		if q.group != nil {
			return q.planGroups(p, in.Groups)
		}
		if keys.Input = *q.input; !in.KeysOnly {
			keys.Exprs, keys.Out = append(keys.Exprs, q.output.Exprs...), append(keys.Out, q.output.Out...)
		}
		return q.planResult(p, keys)
	})
}

// replaceScan makes the query read the given rows instead of one of its tables.
func (q *streamingQuery) replaceScan(table int, rows [][]value.Value) {
	scan := q.scans[table]
	var columns []logical.Column
	for _, id := range q.neededColumns(table) {
		if id == catalog.RowID {
			columns = append(columns, scan.Key()[0])
		} else {
			columns = append(columns, scan.Out[slices.IndexFunc(scan.Out, func(c logical.Column) bool { return c.Attr == id })])
		}
	}
	given := scanGivenRows(columns, rows)
	given.Conds, *q.slots[table] = scan.Conds, given
}

func (q *streamingQuery) planGroups(p *physical.Prepared, wanted [][]value.Value) error {
	_, calls, err := q.aggregateStates()
	if err != nil {
		return err
	}
	states := &logical.Group{Input: q.group.Input, By: q.group.By, Calls: calls, Out: slices.Clone(q.group.Out[:len(q.group.By)])}
	for i := range calls {
		states.Out = append(states.Out, q.opt.NewColumn("", calls[i].Typ))
	}
	for i := 0; wanted != nil && i < len(states.By); i++ {
		cond, err := q.matchGroupKeys(states.By[i], wanted, i)
		if err != nil {
			return err
		}
		states.Input = q.opt.Filter(states.Input, []expr.Expr{cond})
	}
	return q.planResult(p, logical.KeepColumns(states, states.Out))
}

// matchGroupKeys returns a condition that is true if x has a value that one of the keys has at a position.
func (q *streamingQuery) matchGroupKeys(x expr.Expr, keys [][]value.Value, position int) (expr.Expr, error) {
	var values []value.Value
	hasNull := false
	for _, key := range keys {
		if key[position].IsNull() {
			hasNull = true
		} else {
			values = append(values, key[position])
		}
	}
	isNull := &expr.IsNull{X: x}
	if values == nil {
		return isNull, nil
	}
	slices.SortFunc(values, value.Compare)
	in := &expr.In{X: x}
	for _, v := range slices.CompactFunc(values, value.Equal) {
		in.List = append(in.List, &expr.Const{Value: v, Typ: x.Type().Bare()})
	}
	equals, err := expr.ResolveOperator("=", x.Type(), x.Type())
	if err != nil {
		return nil, err
	}
	if in.Eq = equals.Func.ID; hasNull {
		return &expr.Or{Args: []expr.Expr{in, isNull}}, nil
	}
	return in, nil
}

// Present plans HAVING and the select list. Each given row has the key of a group, the results of its
// aggregates, and a bigint. Each result row has that bigint and the view's columns.
func (v StreamingView) Present(groups [][]value.Value) Planning {
	return v.plan(func(q *streamingQuery, p *physical.Prepared) error {
		number := q.opt.NewColumn("", int8Type)
		given := scanGivenRows(append(slices.Clip(q.group.Out), number), groups)
		given.Conds = q.having
		out := &logical.Project{Input: given}
		out.PassThrough(number)
		out.Exprs, out.Out = append(out.Exprs, q.output.Exprs...), append(out.Out, q.output.Out...)
		return q.planResult(p, out)
	})
}

// planWrite returns a Planning for a statement that writes to the view.
func (v StreamingView) planWrite(complete func(*streamingQuery, *physical.Prepared) error) Planning {
	return v.plan(func(q *streamingQuery, p *physical.Prepared) error {
		q.requirePrivilege(q.newRelationUse(q.view), 0)
		q.addDependency(q.view)
		p.Command, p.Shape.Writes = "REFRESH MATERIALIZED VIEW", physical.Many
		return complete(q, p)
	})
}

// Put plans writing rows to the view, which replace the rows with the same row IDs.
func (v StreamingView) Put(ids []int64, rows [][]value.Value) Planning {
	return v.planWrite(func(q *streamingQuery, p *physical.Prepared) (err error) {
		n, input := &physical.PutViewRows{IDs: ids, Rows: rows}, map[uint32]int{}
		for i := range q.view.Columns {
			input[q.view.Columns[i].ID] = i
		}
		n.Maker, err = q.newRowMaker(q.view, input)
		p.Root = n
		return err
	})
}

// Delete plans deleting the rows of the view that have the given row IDs.
func (v StreamingView) Delete(ids []int64) Planning {
	return v.planWrite(func(q *streamingQuery, p *physical.Prepared) (err error) {
		keys := make([][]value.Value, len(ids))
		for i, id := range ids {
			keys[i] = []value.Value{value.NewInt(value.Int8, id)}
		}
		n := &physical.DeleteKeys{Coll: q.view, KeyTypes: []value.Type{int8Type}}
		n.Input, err = q.opt.NewLowerer(p).LowerRoot(scanGivenRows([]logical.Column{q.opt.NewColumn("", int8Type)}, keys))
		p.Root = n
		return err
	})
}

// DeleteAll plans deleting all rows of the view. Unlike TRUNCATE, it does not block readers.
func (v StreamingView) DeleteAll() Planning {
	return v.planWrite(func(q *streamingQuery, p *physical.Prepared) error { return q.planDeleteScanned(p, q.newScan(q.view)) })
}

// planDeleteScanned plans deleting the rows that a scan of the view finds. Shards must be able to evaluate its
// conditions.
func (q *streamingQuery) planDeleteScanned(p *physical.Prepared, scan *logical.Scan) error {
	l, err := q.opt.NewLowerer(p).LowerScan(scan, nil)
	if err != nil {
		return err
	}
	read := l.Open.Read
	p.Root = &physical.BulkDelete{Coll: q.view, Source: read.Source, Access: read.Access, Dynamic: read.Dynamic}
	return nil
}

// givenRows is a table whose rows are part of the plan.
type givenRows struct {
	columns []physical.VirtualColumn
	rows    [][]value.Value
}

func scanGivenRows(columns []logical.Column, rows [][]value.Value) *logical.VirtualScan {
	table := &givenRows{rows: rows}
	for _, c := range columns {
		table.columns = append(table.columns, physical.VirtualColumn{Name: c.Name, Type: c.Type})
	}
	return &logical.VirtualScan{Table: table, Name: "changes", Out: columns, KnownRows: len(rows)}
}

func (*givenRows) ID() catalog.ID                      { return 0 }
func (*givenRows) ReadsSessionObjects() bool           { return false }
func (t *givenRows) Columns() []physical.VirtualColumn { return t.columns }

func (t *givenRows) Rows(_ context.Context, _ *physical.VirtualCtx, yield func([]value.Value) error) error {
	for _, row := range t.rows {
		if err := yield(row); err != nil {
			return err
		}
	}
	return nil
}
