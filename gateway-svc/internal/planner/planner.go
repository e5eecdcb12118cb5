package planner

import (
	"nodedb.internal/gateway-svc/internal/engine"
	"nodedb.internal/gateway-svc/internal/engine/engines"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planmem"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/stats"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// Context is what names and types of a statement mean where it is planned.
type Context struct {
	Snapshot *catalog.Snapshot
	// SearchPath without the implicit pg_catalog. CREATE passes over the first Implied of them,
	// which search_path does not name.
	SearchPath []string
	Implied    int
	// Temp is the session's temporary schema, as it is or would be.
	Temp catalog.Schema
	// unseen is a table that its bare name does not find: the query that fills it is older.
	unseen *catalog.Collection

	User     string // the current one
	Rights   *security.Rights
	Database string
	// SessionUser and Setting are needed by statements about roles.
	SessionUser string
	Setting     func(name string) string

	Virtual physical.VirtualSchema // nil: none
	Objects expr.Catalog           // finds the relations that stored expressions name; nil: they are found later
	// Env tells how the session reads literals; nil: those of a view are read when it is.
	Env func() *value.Env
	// Alone: the statement is a transaction of its own, and may be a change of the
	// catalog where it else would write rows.
	Alone bool
	// Tidying: no client has given the statement, which clears away what is temporary.
	Tidying bool
	// Rewrite: every change of a column's type copies the rows.
	Rewrite bool
	// ReadAt is the timestamp that the statement reads at, where that is known to be
	// older than the snapshot's indexes may be; 0: now.
	ReadAt uint64
	// Stats returns the figures of a table. It may be nil, and so may its result. It is
	// called only where a choice depends on them: the plan rests on those that it returned.
	Stats func(*catalog.Collection) *stats.Table
	// Params are the values of the first execution; nil where they are unknown. Nobody has
	// checked yet that they are as many as the statement takes, or of its types.
	Params []value.Value
	// WrittenOrder: tables are joined in the order in which they are written.
	WrittenOrder bool
	// LookupKeys is 0 where cost decides about lookup joins, and negative for none. Otherwise
	// they are used wherever possible, and give way to a hash join after so many keys.
	LookupKeys int
	// NoRowSecurity: a statement fails where policies would bind it.
	NoRowSecurity bool
	// Estimates: the plan gets them, as one within EXPLAIN always does.
	Estimates bool
	// Meter counts the memory that planning takes, and ends it with the statement. It may be nil.
	Meter *planmem.Meter
}

// Plan plans one statement of text: SELECT, VALUES, INSERT, UPSERT, UPDATE,
// DELETE, TRUNCATE, EXPLAIN, and the statements that change the catalog.
// Statements about the session and its transaction are not planned: they are
// answered by FeatureNotSupported. paramTypes are those that the client gave;
// kind Null where it left one open.
func Plan(c *Context, text string, stmt ast.Stmt, paramTypes []value.Type) (*physical.Prepared, error) {
	b := newBinder(c, text)
	b.params = append([]value.Type(nil), paramTypes...)
	for i, t := range b.params {
		if t.Kind == value.Unknown {
			b.params[i] = value.Type{}
		}
	}
	p := &physical.Prepared{}
	if c.Estimates {
		p.Estimates = map[physical.Node]physical.Estimate{}
	}
	if err := b.statement(p, stmt); err != nil {
		for _, t := range b.tables { // it may be another one by the time that it can be used
			if held := c.Snapshot.Held(t.ID, false); held != nil {
				return nil, held
			}
		}
		return nil, err
	}
	return b.done(p)
}

// done completes p with what the binder has learnt.
func (b *binder) done(p *physical.Prepared) (*physical.Prepared, error) {
	for i, t := range b.params {
		if t.Kind == value.Null {
			return nil, dberr.New(dberr.IndeterminateDatatype, "could not determine data type of parameter $%d", i+1)
		}
	}
	p.Params, p.Tables, p.Names, p.NoParams, p.ReadAt = b.params, b.tables, b.names, b.noParams, b.ReadAt
	p.ShowsKept, p.Modes = b.showsKept, b.modes
	p.Once, p.Security = b.callsOnce, b.security
	b.changePolicies(p)
	if err := b.checkEngineRules(p.Changes); err != nil {
		return nil, err
	}
	if err := b.mayEvaluate(p.Changes); err != nil {
		return nil, err
	}
	if p.Root != nil { // a definition only names what it will read
		p.Needs, p.Identities = b.needs, b.identities
		if !p.Shape.Parts { // what one part gives, the rows of another may have had
			p.Given = b.given
		}
	}
	if b.needsTemp && len(p.Changes) > 0 {
		p.Changes = append([]*catalog.Change{{CreateSchema: &catalog.CreateSchema{Schema: b.Temp, IfNotExists: true}}}, p.Changes...)
	}
	return p, nil
}

// planSelect plans a query.
func (b *binder) planSelect(p *physical.Prepared, q *ast.Select) error {
	s := &scope{}
	r, err := b.query(s, q, nil)
	if err != nil {
		return err
	}
	if err := b.yield(p, r); err != nil {
		return err
	}
	if q.AsOf != nil {
		for _, t := range b.tables {
			if c := b.Snapshot.Collection(t.ID); c != nil {
				if err := engines.Of(c).CheckUse(c, engine.ReadAsOf); err != nil {
					return b.at(err, q.AsOf.Pos())
				}
			}
		}
		if p.AsOf, err = b.asOf(q.AsOf); err != nil {
			return err
		}
	}
	return nil
}

// yield makes p the plan that yields the rows of r.
func (b *binder) yield(p *physical.Prepared, r logical.Rel) (err error) {
	p.Command, p.Counted = "SELECT", true
	lo := b.opt.NewLowerer(p)
	if p.Root, err = lo.LowerRoot(r); err != nil {
		return err
	}
	p.Columns = describe(r.Columns())
	p.Shape.Reads = count(lo.Reads)
	p.Shape.Locks = b.lockedReads
	p.ReadOnly = !b.lockedReads
	return nil
}

// Arguments plans EXECUTE's arguments: a row of the types that its statement takes.
func Arguments(c *Context, text string, args []ast.Expr, types []value.Type) (*physical.Prepared, error) {
	b := newBinder(c, text)
	s := &scope{clause: clauseExecute}
	row := &logical.Project{Input: logical.OneRow{}}
	for i, a := range args {
		x, err := b.expr(s, a)
		if err != nil {
			return nil, err
		}
		if t := x.Type(); !undecided(t) && !expr.CanCast(t, types[i], expr.Assignment) {
			return nil, b.errorf(start(a), dberr.DatatypeMismatch, "parameter $%d of type %s cannot be coerced to the expected type %s",
				i+1, value.FormatType(t), value.FormatType(types[i])).WithHint("You will need to rewrite or cast the expression.")
		}
		if x, err = b.coerce(x, types[i], expr.Assignment, start(a)); err != nil {
			return nil, err
		}
		row.Exprs, row.Out = append(row.Exprs, x), append(row.Out, b.opt.NewColumn("", types[i]))
	}
	p := &physical.Prepared{}
	if err := b.yield(p, row); err != nil {
		return nil, err
	}
	return b.done(p)
}

func count(n int) physical.Count {
	switch {
	case n == 0:
		return physical.None
	case n == 1:
		return physical.One
	}
	return physical.Many
}

// describe describes result columns; never nil.
func describe(cols []logical.Column) []rpcclient.Column {
	out := make([]rpcclient.Column, len(cols))
	for i, c := range cols {
		out[i] = rpcclient.Column{Name: c.Name, Type: c.Type, TableOID: uint32(c.Table), Attr: int16(c.Attr)}
	}
	return out
}
