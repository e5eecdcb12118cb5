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

// Context holds the catalog and session state with which a statement is planned.
type Context struct {
	Snapshot *catalog.Snapshot
	// SearchPath is the search path without the implicit pg_catalog. Its first Implied entries are
	// not listed in search_path, so CREATE skips them.
	SearchPath []string
	Implied    int
	// PathOf returns the SearchPath for another value of search_path. It may be nil.
	PathOf func(setting string) []string
	// Temp is the session's temporary schema, which may not exist yet.
	Temp catalog.Schema
	// Restricted is set if the statement runs as an owner on behalf of a session that need not trust that
	// role. It then cannot create temporary objects, which would hide others from the session.
	Restricted bool
	// Internal is set for the server's own statements, which alone can use the schema pg_nodedb_events.
	Internal bool
	// unseen is the new table of CREATE TABLE AS. Unqualified names in the query do not resolve to
	// it, because the query logically precedes the table.
	unseen *catalog.Collection

	User       string // the current user
	Privileges *security.Snapshot
	Database   string
	// SessionUser and Setting are used to plan statements that manage roles.
	SessionUser string
	Setting     func(name string) string

	Virtual physical.VirtualSchema // may be nil
	Objects expr.Catalog           // resolves relation names in stored expressions; if nil, they are resolved later
	// Env returns the session settings for parsing literals. If it is nil, the literals in a view
	// are parsed each time the view is used.
	Env func() *value.Env
	// Autocommit is set if the statement runs in autocommit mode. It may then be planned as a catalog
	// change where it would otherwise write rows.
	Autocommit bool
	// TempCleanup is set for a statement that the server itself issues to clean up temporary objects.
	TempCleanup bool
	// Rewrite makes every change of a column's type rewrite the table.
	Rewrite bool
	// ReadAt is the statement's read timestamp, if that may be older than some indexes in the
	// snapshot. 0 means the present.
	ReadAt uint64
	// Stats returns the statistics of a table. Both the function and its result may be nil. It is
	// called only when a planning decision needs statistics, so the plan depends on exactly those
	// that it returned.
	Stats func(*catalog.Collection) *stats.Table
	// Params holds the parameter values of the first execution, or nil if they are unknown. Their
	// number and types have not been checked against the statement yet.
	Params []value.Value
	// WrittenOrder makes the planner join tables in the order in which the query lists them.
	WrittenOrder bool
	// LookupKeys controls lookup joins. If it is 0, they are chosen by cost, and if it is negative,
	// they are disabled. A positive value forces them wherever possible, and is the number of keys
	// after which they switch to a hash join.
	LookupKeys int
	// NoRowSecurity makes a statement fail if row policies would apply to it.
	NoRowSecurity bool
	// Replica is set if session_replication_role is replica, which selects other triggers.
	Replica bool
	// Variables is nil unless a routine runs the statement.
	Variables *Variables
	// Estimates makes the planner fill in Prepared.Estimates, which it always does for EXPLAIN.
	Estimates bool
	// Meter accounts for the memory that planning uses, and stops planning when the statement is
	// canceled. It may be nil.
	Meter *planmem.Meter
}

// Plan plans stmt, which was parsed from text. It accepts SELECT, VALUES, INSERT, UPSERT, UPDATE,
// DELETE, MERGE, TRUNCATE, COPY, EXPLAIN, and statements that change the catalog. Session and
// transaction control statements fail with FeatureNotSupported.
//
// paramTypes holds the parameter types that the client specified, with kind Null for any that it
// left unspecified.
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
	if err := b.planStatement(p, stmt); err != nil {
		for _, t := range b.tables { // a locked table may look different once it is usable, so report the lock instead
			if held := c.Snapshot.Held(t.ID, false); held != nil {
				return nil, held
			}
		}
		return nil, err
	}
	return b.finishPlan(p)
}

// finishPlan completes p with the information that the binder has collected.
func (b *binder) finishPlan(p *physical.Prepared) (*physical.Prepared, error) {
	for i, t := range b.params {
		if t.Kind == value.Null {
			return nil, dberr.New(dberr.IndeterminateDatatype, "could not determine data type of parameter $%d", i+1)
		}
	}
	p.Params, p.Tables, p.Names, p.NoParams, p.ReadAt = b.params, b.tables, b.names, b.noParams, b.ReadAt
	p.ReadsSessionObjects, p.Modes, p.Variables = b.showsKept, b.modes, b.variables.refs
	p.Once, p.Security = b.callsOnce, b.security
	p.Shape.Nests, p.Cascades = p.Shape.Nests || b.firesTriggers || b.groupQuery != nil, b.cascades
	if p.Root != nil {
		p.Shape.Calls, p.Shape.Nests = p.Shape.Calls || b.callsRoutine(), p.Shape.Nests || b.callsVolatile() || b.callsCron()
	}
	if err := b.completeRoutineDrops(p); err != nil {
		return nil, err
	}
	b.changePolicies(p)
	b.insertTriggerDrops(p)
	if err := b.checkEngineRules(p.Changes); err != nil {
		return nil, err
	}
	if err := b.mayEvaluate(p.Changes); err != nil {
		return nil, err
	}
	if p.Root != nil { // a definition reads nothing, so it needs no privileges on its sources
		if err := b.planTextStatistics(p); err != nil {
			return nil, err
		}
		p.RequiredPrivileges, p.Identities = b.needs, b.identities
		if !p.Shape.Parts { // with several parts, an error could show old values of a row from another part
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
	q, err := b.allowGroupRead(q)
	if err != nil {
		return err
	}
	r, err := b.bindQuery(&scope{}, q, nil)
	if err != nil {
		return err
	}
	if err := b.planResult(p, r); err != nil {
		return err
	}
	if q.AsOf != nil {
		for _, t := range b.tables {
			if c := b.Snapshot.Collection(t.ID); c != nil {
				if err := engines.Of(c).CheckUse(c, engine.ReadAsOf); err != nil {
					return b.withPosition(err, q.AsOf.Pos())
				}
			}
		}
		if p.AsOf, err = b.bindAsOf(q.AsOf); err != nil {
			return err
		}
	}
	return nil
}

// planResult makes p a plan that returns the rows of r.
func (b *binder) planResult(p *physical.Prepared, r logical.Rel) (err error) {
	p.Command, p.Counted = "SELECT", true
	lo := b.opt.NewLowerer(p)
	if p.Root, err = lo.LowerRoot(r); err != nil {
		return err
	}
	p.Columns = describeColumns(r.Columns())
	p.Shape.Reads = requestCount(lo.Reads)
	p.Shape.Locks = b.lockedReads
	p.ReadOnly = !b.lockedReads
	return nil
}

// Arguments plans the arguments of EXECUTE. The plan returns one row with the parameter types of
// the prepared statement.
func Arguments(c *Context, text string, args []ast.Expr, types []value.Type) (*physical.Prepared, error) {
	b := newBinder(c, text)
	s := &scope{clause: clauseExecute}
	row := &logical.Project{Input: logical.OneRow{}}
	for i, a := range args {
		x, err := b.bindExpr(s, a)
		if err != nil {
			return nil, err
		}
		if t := x.Type(); !isUntyped(t) && !expr.CanCast(t, types[i], expr.Assignment) {
			return nil, b.errorf(startOffset(a), dberr.DatatypeMismatch, "parameter $%d of type %s cannot be coerced to the expected type %s",
				i+1, value.FormatType(t), value.FormatType(types[i])).WithHint("You will need to rewrite or cast the expression.")
		}
		if x, err = b.coerce(x, types[i], expr.Assignment, startOffset(a)); err != nil {
			return nil, err
		}
		row.Exprs, row.Out = append(row.Exprs, x), append(row.Out, b.opt.NewColumn("", types[i]))
	}
	p := &physical.Prepared{}
	if err := b.planResult(p, row); err != nil {
		return nil, err
	}
	return b.finishPlan(p)
}

func requestCount(n int) physical.Count {
	switch {
	case n == 0:
		return physical.None
	case n == 1:
		return physical.One
	}
	return physical.Many
}

// describeColumns returns the description of result columns. The result is never nil.
func describeColumns(cols []logical.Column) []rpcclient.Column {
	out := make([]rpcclient.Column, len(cols))
	for i, c := range cols {
		out[i] = rpcclient.Column{Name: c.Name, Type: c.Type, TableOID: uint32(c.Table), Attr: int16(c.Attr)}
	}
	return out
}
