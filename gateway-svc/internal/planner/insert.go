package planner

import (
	"cmp"

	"nodedb.internal/gateway-svc/internal/engine"
	"nodedb.internal/gateway-svc/internal/engine/engines"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// insertion holds the state of an INSERT or UPSERT while it is bound.
type insertion struct {
	stmt *ast.Insert
	coll *catalog.Collection
	// cols holds the target column for each source value. A nil entry stands for a field of a
	// schemaless collection, whose name is in fields.
	cols   []*catalog.Column
	fields []string
	in     logical.Rel
	// input maps the ID of each target column to its position in the output of in.
	input map[uint32]int
}

// planInsert plans INSERT and UPSERT.
func (b *binder) planInsert(p *physical.Prepared, q *ast.Insert) error {
	c, err := b.resolveWriteTarget(&q.Table, inserting)
	if err != nil {
		return err
	}
	if (b.viewChains[c] != nil || c.IsView()) && (q.Upsert || q.Documents != nil) {
		return b.unsupportedError(-1, "UPSERT and INSERT of documents are not supported on views")
	}
	returning := b.viewChains[c].returningList(q.Returning)
	if q.OnConflict != nil {
		if err := engines.Of(c).CheckUse(c, engine.OnConflict); err != nil {
			return b.withPosition(err, q.OnConflict.Pos())
		}
	}
	if q.Returning != nil {
		if err := engines.Of(c).CheckUse(c, engine.InsertReturning); err != nil {
			return err
		}
	}
	s := b.outermostScope()
	if err := b.bindWith(s, q.With); err != nil {
		return err
	}
	if q.Publish && !c.IsTopic() {
		return checkKind(c, ast.Topic)
	}
	ins := &insertion{stmt: q, coll: c, input: map[uint32]int{}}
	if q.Documents != nil {
		err = b.bindDocuments(s, ins)
	} else if err = b.insertColumns(ins); err == nil {
		err = b.insertSource(s, ins)
	}
	if err != nil {
		return err
	}
	b.needToInsert(ins)
	maker, err := b.newRowMaker(c, ins.input)
	if err != nil {
		return err
	}
	n := &physical.Insert{Maker: maker, Overwrite: q.Upsert, Returning: returning != nil}
	if q.OnConflict != nil {
		if err := b.bindOnConflict(n, ins, s); err != nil {
			return err
		}
	}
	if err := b.prepareInsertTriggers(n); err != nil {
		return err
	}
	updateTriggers, err := b.prepareUpsert(n, q)
	if err != nil {
		return err
	}
	lo := b.opt.NewLowerer(p)
	if n.Input, err = lo.LowerRoot(ins.in); err != nil {
		return err
	}
	if p.Command, p.Counted = "INSERT", true; q.Publish {
		p.Command = "PUBLISH"
	}
	p.Shape = physical.Shape{Reads: requestCount(lo.Reads), Writes: physical.Many, Locks: b.lockedReads}
	rows := countRows(ins.in)
	if rows >= 0 && rows <= maxRowsInOneWrite && len(n.Arbiters) == 0 && !n.RowByRow {
		p.Shape.Writes = physical.One
	}
	if n.Update != nil {
		p.Shape = partsShape // The gateway locks and reads conflicting rows between its writes.
	}
	p.Root = withStatementTriggers(engines.Of(c).PlanInsert(n, &p.Shape, rows), n.Triggers, updateTriggers)
	if err := b.secureInsert(lo, n, ins, s.ctes); err != nil || returning == nil {
		return err
	}
	n.Out = maker.Types
	return b.bindReturning(p, returning, c, maker, insertedAs(q), s.ctes, nil, lo)
}

// insertedAs returns the name by which an INSERT refers to its table: the alias, or else the table
// name.
func insertedAs(q *ast.Insert) string { return cmp.Or(q.Alias.Name, q.Table.Name) }

// maxRowsInOneWrite is the length of the longest VALUES list that is planned as a single request.
const maxRowsInOneWrite = 100

// countRows returns the number of rows in the input of an INSERT, or -1 if it is not a constant list.
func countRows(r logical.Rel) int {
	switch r := r.(type) {
	case *logical.Project:
		return countRows(r.Input)
	case logical.OneRow:
		return 1
	case *logical.Values:
		return len(r.Rows)
	}
	return -1
}

// insertColumns resolves the column list of an INSERT. The default is all columns, in order.
func (b *binder) insertColumns(ins *insertion) error {
	c, q := b.visibleTarget(ins.coll), ins.stmt
	if len(q.Columns) == 0 {
		for i := range c.Columns {
			if c.Columns[i].State == catalog.Public {
				ins.cols = append(ins.cols, &c.Columns[i])
				ins.fields = append(ins.fields, "")
			}
		}
		return nil
	}
	for i := range q.Columns {
		t := &q.Columns[i]
		col := c.ColumnNamed(t.Name)
		if len(t.Path) > 0 {
			return b.unsupportedError(t.Pos(), "assignment to a part of a column is not supported in INSERT")
		}
		if col == nil && !c.Schemaless {
			return b.noColumn(c, t.Name, t.Pos())
		}
		for j := range q.Columns[:i] {
			if q.Columns[j].Name == t.Name {
				return b.errorf(t.Pos(), dberr.DuplicateColumn, "column \"%s\" specified more than once", t.Name)
			}
		}
		field := ""
		if col == nil {
			field = t.Name
		}
		ins.cols = append(ins.cols, col)
		ins.fields = append(ins.fields, field)
	}
	return nil
}

// insertSource binds the source of an INSERT's rows, which is a query, VALUES or DEFAULT VALUES.
func (b *binder) insertSource(s *scope, ins *insertion) error {
	q := ins.stmt
	if q.Query == nil {
		ins.in = logical.OneRow{}
		return nil
	}
	src := q.Query
	plain := src.Values != nil && src.With == nil && src.OrderBy == nil && src.Limit == nil && src.Offset == nil && len(src.Locking) == 0
	if plain {
		return b.insertValues(s, ins, src)
	}
	want := make([]value.Type, len(ins.cols))
	for i, c := range ins.cols {
		if c != nil {
			want[i] = c.Type
		}
	}
	inner := &scope{parent: nil, ctes: s.ctes}
	src, err := b.allowGroupRead(src)
	if err != nil {
		return err
	}
	r, err := b.bindQuery(inner, src, want)
	if err != nil {
		return err
	}
	cols := r.Columns()
	if err := b.checkInsertWidth(ins, len(cols), func(i int) int { return targetOffset(src, i) }); err != nil {
		return err
	}
	exprs := make([]expr.Expr, len(cols))
	for i := range cols {
		if err := b.checkIdentityValue(ins.cols[i], q.Overriding); err != nil {
			return err
		}
		exprs[i] = cols[i].Ref()
	}
	return b.insertRows(ins, r, [][]expr.Expr{exprs}, func(_, i int) int { return targetOffset(src, i) })
}

// checkInsertWidth checks the number of values against the number of target columns.
func (b *binder) checkInsertWidth(ins *insertion, n int, offset func(i int) int) error {
	if n > len(ins.cols) {
		return b.errorf(offset(len(ins.cols)), dberr.SyntaxError, "INSERT has more expressions than target columns")
	}
	if n < len(ins.cols) && len(ins.stmt.Columns) > 0 {
		return b.errorf(ins.stmt.Columns[n].Pos(), dberr.SyntaxError, "INSERT has more target columns than expressions")
	}
	ins.cols, ins.fields = ins.cols[:n], ins.fields[:n]
	return b.viewChains[ins.coll].checkAssignable(ins.coll, ins.cols)
}

// insertValues binds the VALUES list of an INSERT, which may contain DEFAULT. For MERGE, the values
// are computed for each row of ins.in, whose columns are in the scope s.
func (b *binder) insertValues(s *scope, ins *insertion, q *ast.Select) error {
	vs := &scope{items: s.items, unseen: s.unseen, ctes: s.ctes, clause: clauseValues}
	q = b.expandValueStars(vs, q)
	if len(q.Values) == 1 && ins.in == nil { // PostgreSQL treats a single row as a select list
		vs.sets = &setCalls{}
	}
	n := len(q.Values[0])
	for _, row := range q.Values {
		if len(row) != n {
			return b.errorf(startOffset(row[0]), dberr.SyntaxError, "VALUES lists must all be the same length")
		}
	}
	if err := b.checkInsertWidth(ins, n, func(i int) int { return startOffset(q.Values[0][i]) }); err != nil {
		return err
	}
	rows := make([][]expr.Expr, len(q.Values))
	for r, row := range q.Values {
		rows[r] = make([]expr.Expr, n)
		for i, e := range row {
			var err error
			switch {
			case isDefault(e) && ins.cols[i] == nil:
				rows[r][i] = &expr.Const{Typ: jsonbType}
			case isDefault(e):
				rows[r][i], err = b.defaultOf(ins.cols[i])
			default:
				if ins.cols[i] != nil && ins.cols[i].Generated != nil {
					return b.generatedOnly(ins.cols[i], "cannot insert a non-DEFAULT value into column \""+ins.cols[i].Name+"\"", startOffset(e))
				}
				if err := b.checkIdentityValue(ins.cols[i], ins.stmt.Overriding); err != nil {
					return err
				}
				if a, ok := e.(*ast.ArrayCtor); ok && ins.cols[i] != nil && ins.cols[i].Type.Kind == value.Array {
					rows[r][i], err = b.insertArray(vs, a, ins.cols[i].Type)
				} else {
					rows[r][i], err = b.bindExpr(vs, e)
				}
			}
			if err != nil {
				return err
			}
		}
	}
	in := ins.in
	if vs.sets != nil && len(vs.sets.calls) > 0 {
		in = vs.sets.applyTo(logical.OneRow{})
	}
	return b.insertRows(ins, in, rows, func(r, i int) int { return startOffset(q.Values[r][i]) })
}

// insertArray binds an array constructor. An empty array gets the column's type t.
func (b *binder) insertArray(s *scope, a *ast.ArrayCtor, t value.Type) (expr.Expr, error) {
	if len(a.Elems) > 0 {
		return b.arrayCtor(s, a, value.Type{})
	}
	return b.arrayCtor(s, a, t)
}

// insertRows converts rows of expressions to the types of the target columns, and sets ins.in to
// their source. That is a projection of in, or a VALUES list if in is nil.
func (b *binder) insertRows(ins *insertion, in logical.Rel, rows [][]expr.Expr, offset func(r, i int) int) error {
	var out []logical.Column
	docAt := -1
	for _, c := range ins.cols {
		if c != nil {
			if c.Generated == nil {
				ins.input[c.ID] = len(out)
			}
			out = append(out, b.opt.NewColumn(c.Name, c.Type))
			continue
		}
		if docAt < 0 {
			docAt = len(out)
			doc := ins.coll.ColumnNamed("doc")
			ins.input[doc.ID] = docAt
			out = append(out, b.opt.NewColumn("doc", jsonbType))
		}
	}
	made := make([][]expr.Expr, len(rows))
	for r, row := range rows {
		var line, pairs []expr.Expr
		for i, x := range row {
			c := ins.cols[i]
			var err error
			if c == nil {
				if x, err = b.defaultToText(x, offset(r, i)); err != nil {
					return err
				}
				if len(line) == docAt {
					line = append(line, nil)
				}
				pairs = append(pairs, &expr.Const{Value: value.NewText(ins.fields[i]), Typ: textType}, x)
				continue
			}
			if c.Identity != catalog.NoIdentity && ins.stmt.Overriding == ast.OverridingUser {
				if x, err = b.defaultOf(c); err != nil { // OVERRIDING USER VALUE ignores the given value
					return err
				}
			}
			if x, err = b.coerceForAssignment(c, x, offset(r, i)); err != nil {
				return err
			}
			line = append(line, x)
		}
		if docAt >= 0 {
			doc, err := b.implicitCall("jsonb_build_object", pairs, -1)
			if err != nil {
				return err
			}
			line[docAt] = doc
		}
		made[r] = line
	}
	if in == nil {
		ins.in = &logical.Values{Rows: made, Out: out}
		return nil
	}
	ins.in = &logical.Project{Input: in, Exprs: made[0], Out: out}
	return nil
}
