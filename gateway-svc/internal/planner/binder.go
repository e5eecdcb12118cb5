package planner

import (
	"cmp"
	"unicode/utf8"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planmem"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/planner/optimize"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/lock"
	"nodedb.internal/services/sql/value"
)

// binder resolves the names and types of one statement. It cannot be reused.
type binder struct {
	*Context
	text   string
	params []value.Type // kind Null means not determined yet; never kind Unknown
	// noParams is the error to report for the first parameter if no values are supplied.
	noParams  *dberr.Error
	variables variableUse
	// opt numbers the columns and subqueries of the statement, and optimizes what was bound.
	opt  optimize.Optimizer
	refs []colRef
	// literals records the text positions of untyped literals. literalAt is the index of the last
	// one looked up, which speeds up the sequential lookups for long lists.
	literals  []literalRef
	literalAt int
	// runes is the number of characters in text before the byte offset near, which is the last
	// offset converted. The next offset is usually close to it.
	near, runes int
	allCTEs     []*withQuery
	tables      []plan.Table
	names       []physical.NameRef
	depth       int
	// generatedIDs holds the IDs of the generated columns of the table that is being created.
	generatedIDs map[uint32]bool
	// rows holds the fields of the row-valued columns of subqueries, by column ID.
	rows map[int]*expr.RowCtor
	// repeated is nil until a subquery is bound that may have to match another one.
	repeated  *subqueryClasses
	relevance relevanceCalls
	// groupQuery is the query that reads a consumer group, or nil.
	groupQuery *ast.Select
	// needsTemp is set if the session's temporary schema must be created first.
	needsTemp bool
	// madeText maps each ROW() field that defaulted to text to its untyped original. paramsReused
	// holds the parameters that have been referenced again since.
	madeText     map[expr.Expr]expr.Expr
	paramsReused map[int]bool
	// collated records COLLATE clauses for stored definitions. They have no other effect, because
	// all collations compare bytes.
	collated map[expr.Expr]string
	// env is the result of Context.Env, once a literal has needed it.
	env *value.Env
	// showsKept becomes Prepared.ReadsSessionObjects.
	showsKept bool
	// callsOnce becomes Prepared.Once.
	callsOnce bool
	routines  routineCalls
	// lockedReads is set if any read takes row locks.
	lockedReads bool
	parts       *parts // nil unless WITH has data-modifying statements

	defining        *definition                        // set while a view definition is bound
	viewChains      map[*catalog.Collection]*viewChain // see resolveWriteTarget
	views, viewText int                                // the number of views expanded, and the total length of their text
	elementTables   int                                // the number of reads of element tables of property graphs
	needs           []plan.RequiredPrivilege
	identities      []catalog.ID
	given           []catalog.ColumnRef
	// as is the owner of the view whose definition is being bound, or "" if the current role's
	// privileges apply. within is the reference to that view, if the statement reads it.
	as      string
	within  *logical.RelationUse
	inViews int
	// security collects the value of Prepared.Security while the statement is bound.
	security      physical.Security
	inPolicies    []catalog.ID // the tables whose policies are being bound
	policyChanges []policyChange
	// droppedTriggers lists the triggers that the statement drops because of what they depend on.
	droppedTriggers []catalog.TableTrigger
	// firesTriggers is set if the plan fires a trigger, and cascades becomes Prepared.Cascades.
	firesTriggers bool
	cascades      []physical.Cascade
	// modes becomes Prepared.Modes.
	modes map[catalog.ID]lock.Mode
}

// newBinder returns a binder for one statement, whose SQL is text.
func newBinder(c *Context, text string) *binder {
	b := &binder{Context: c, text: text, routines: routineCalls{session: c}, variables: variableUse{context: c, text: text}}
	b.opt.Inputs = optimize.Inputs{
		Snapshot: c.Snapshot, ReadAt: c.ReadAt, Stats: c.Stats, Params: c.Params,
		WrittenOrder: c.WrittenOrder, LookupKeys: c.LookupKeys, Text: b, Security: &b.security, Meter: c.Meter,
	}
	return b
}

// ColumnPosition implements optimize.Text.
func (b *binder) ColumnPosition(c *expr.Column) int { return b.charPosition(b.refOffset(c)) }

// colRef records the text position of a column reference, for errors that are detected later.
type colRef struct {
	c   *expr.Column
	pos int
}

type literalRef struct {
	c   *expr.Const
	pos int
}

// literalOffset returns the byte offset of a literal, or def if the literal is not from the
// statement's text.
func (b *binder) literalOffset(c *expr.Const, def int) int {
	for i := b.literalAt; i < min(b.literalAt+2, len(b.literals)); i++ {
		if b.literals[i].c == c {
			b.literalAt = i
			return b.literals[i].pos
		}
	}
	for i := len(b.literals) - 1; i >= 0; i-- {
		if b.literals[i].c == c {
			b.literalAt = i
			return b.literals[i].pos
		}
	}
	return def
}

// maxDepth is the maximum nesting depth of queries and expressions during binding.
const maxDepth = 2000

// PostgreSQL's limits on the number of columns in a table and in a target list.
const (
	maxColumns = 1600
	maxTargets = 1664
)

// charPosition turns a byte offset into PostgreSQL's 1-based character position.
func (b *binder) charPosition(offset int) int {
	if offset < 0 || offset > len(b.text) {
		return 0
	}
	if offset >= b.near {
		b.runes += utf8.RuneCountInString(b.text[b.near:offset])
	} else {
		b.runes -= utf8.RuneCountInString(b.text[offset:b.near])
	}
	b.near = offset
	return b.runes + 1
}

// errorf returns an error whose position is the given byte offset. An offset of -1 means no
// position.
func (b *binder) errorf(offset int, c dberr.Code, format string, args ...any) *dberr.Error {
	return dberr.New(c, format, args...).At(b.charPosition(offset))
}

// withPosition sets the position of an error that has none.
func (b *binder) withPosition(err error, offset int) error {
	if e, ok := dberr.As(err); ok {
		return e.At(b.charPosition(offset))
	}
	return err
}

// unsupportedError returns the error for a feature that NodeDB does not support.
func (b *binder) unsupportedError(offset int, what string, args ...any) *dberr.Error {
	return b.errorf(offset, dberr.FeatureNotSupported, what, args...)
}

func (b *binder) enterNesting(offset int) error {
	b.depth++
	if b.depth > maxDepth {
		return b.errorf(offset, dberr.StatementTooComplex, "stack depth limit exceeded")
	}
	return b.Meter.Add(planmem.NodeSize)
}

func (b *binder) leaveNesting() { b.depth-- }

// newColumnRef returns a new reference to a column.
func (b *binder) newColumnRef(c *scopeCol, qualifier string, offset int) *expr.Column {
	name := c.name
	if qualifier != "" {
		name = qualifier + "." + name
	}
	b.requirePrivilege(c.use, catalog.SelectPrivilege, c.attr)
	e := &expr.Column{Index: c.id, Typ: c.typ, Name: name}
	b.refs = append(b.refs, colRef{e, offset})
	return e
}

// refOffset returns the byte offset of a column reference, or -1 if it is unknown.
func (b *binder) refOffset(c *expr.Column) int {
	for i := len(b.refs) - 1; i >= 0; i-- {
		if b.refs[i].c == c {
			return b.refs[i].pos
		}
	}
	return -1
}

// bindParam returns an expression for the parameter $n.
func (b *binder) bindParam(n, offset int) (expr.Expr, error) {
	if b.seesVariables() {
		return b.bindVariableNumber(n, offset)
	}
	if n < 1 || n > 65535 {
		return nil, b.errorf(offset, dberr.UndefinedParameter, "there is no parameter $%d", n)
	}
	if b.noParams == nil {
		b.noParams = b.errorf(offset, dberr.UndefinedParameter, "there is no parameter $%d", n)
	}
	for len(b.params) < n {
		b.params = append(b.params, value.Type{})
	}
	t := b.params[n-1]
	if t.Kind == value.Null {
		t = value.Of(value.Unknown)
	} else {
		b.markParamReused(n - 1)
	}
	return &expr.Param{Index: n - 1, Typ: t}, nil
}

// inferParamType assigns type t to an untyped parameter. It returns other expressions unchanged.
func (b *binder) inferParamType(e expr.Expr, t value.Type) expr.Expr {
	p, ok := e.(*expr.Param)
	if !ok || p.Typ.Kind != value.Unknown {
		return e
	}
	t = t.Bare()
	switch t.Kind {
	case value.Null, value.Unknown, value.Any, value.AnyElement:
		t = value.Of(value.Text)
	}
	if have := b.params[p.Index]; have.Kind != value.Null {
		t = have
		b.markParamReused(p.Index)
	} else {
		b.params[p.Index] = t
	}
	return &expr.Param{Index: p.Index, Typ: t}
}

// coerce converts e to a type, if the cast context allows it.
func (b *binder) coerce(e expr.Expr, to value.Type, cc expr.CastContext, offset int) (expr.Expr, error) {
	e = b.inferParamType(e, to)
	if e.Type() == to {
		return e, nil
	}
	if to.Ref != 0 {
		if x, err := b.coerceToUserType(e, to, cc, offset); x != nil || err != nil {
			return x, err
		}
	}
	if to.Mod != 0 && e.Type().Kind == value.Unknown && to.Kind != value.Interval {
		// As in PostgreSQL, an error about invalid input has a position, but an error about the
		// length does not.
		x, err := b.coerceChecked(e, to.Bare(), cc, offset)
		if err != nil {
			return nil, b.withPosition(err, offset)
		}
		if x, err = expr.Coerce(x, to, cc, 0); err != nil {
			return nil, err
		}
		return x, b.countConstant(x)
	}
	out, err := b.coerceChecked(e, to, cc, offset)
	if err != nil {
		return nil, b.withPosition(err, offset)
	}
	return out, b.countConstant(out)
}

// coerceChecked is expr.Coerce, and also checks a literal whose value depends on the session. The
// plan reads such a literal only when a row needs it, so the error would otherwise depend on the data.
func (b *binder) coerceChecked(e expr.Expr, to value.Type, cc expr.CastContext, offset int) (expr.Expr, error) {
	x, err := expr.Coerce(e, to, cc, b.charPosition(offset))
	if cast, ok := x.(*expr.Cast); ok && cast.X == e {
		_, _, err = b.readSessionLiteral(cast)
	}
	return x, err
}

// readSessionLiteral evaluates the cast of a literal to regclass or to a date or time type, as the
// session would now. The second result is false for any other cast.
func (b *binder) readSessionLiteral(c *expr.Cast) (v value.Value, ok bool, err error) {
	k, ok := c.X.(*expr.Const)
	if !ok || k.Typ.Kind != value.Unknown || k.Value.IsNull() || b.Env == nil {
		return v, false, nil
	}
	switch cmp.Or(c.To.Elem, c.To.Kind) {
	case value.Regclass, value.Date, value.Time, value.TimeTZ, value.Timestamp, value.Timestamptz, value.Interval:
	default:
		return v, false, nil
	}
	if b.env == nil {
		b.env = b.Env()
	}
	v, err = value.Parse(c.To, k.Value.Str(), b.env)
	return v, true, err
}

// defaultToText converts an untyped literal or parameter to text, as PostgreSQL does for result
// columns.
func (b *binder) defaultToText(e expr.Expr, offset int) (expr.Expr, error) {
	if !isUntyped(e.Type()) {
		return e, nil
	}
	return b.coerce(e, value.Of(value.Text), expr.Implicit, offset)
}

// coerceToBool converts a condition to boolean. what names the clause in errors.
func (b *binder) coerceToBool(e expr.Expr, what string, offset int) (expr.Expr, error) {
	e = b.inferParamType(e, value.Of(value.Bool))
	t := e.Type()
	if t.Kind == value.Bool {
		return e, nil
	}
	if !isUntyped(t) {
		return nil, b.errorf(offset, dberr.DatatypeMismatch, "argument of %s must be type boolean, not type %s", what, value.FormatType(t))
	}
	return b.coerce(e, value.Of(value.Bool), expr.Implicit, offset)
}

// addDependency records that the plan depends on a collection.
func (b *binder) addDependency(c *catalog.Collection) {
	for _, t := range b.tables {
		if t.ID == c.ID {
			return
		}
	}
	b.tables = append(b.tables, plan.Table{ID: c.ID, Version: c.Version})
}

// lookupRelation finds a relation by name: a collection or a virtual table.
func (b *binder) lookupRelation(n *ast.Name) (*catalog.Collection, physical.VirtualTable, string, error) {
	if n.Catalog != "" && n.Catalog != b.Database {
		return nil, nil, "", b.errorf(n.Pos(), dberr.FeatureNotSupported, "cross-database references are not implemented: \"%s.%s.%s\"", n.Catalog, n.Schema, n.Name)
	}
	if n.Schema != "" {
		if b.Virtual != nil {
			if v := b.Virtual.VirtualTable(b.virtualSchemaOf(n), n.Name); v != nil {
				return nil, v, n.Schema, nil
			}
		}
		schema := b.schemaOf(n.Schema)
		if err := b.needSchema(schema, n.Pos()); err != nil {
			return nil, nil, "", err
		}
		if v := b.cronTable(schema, n.Name); v != nil {
			return nil, v, schema, nil
		}
		c := b.lookupIn(schema, n.Name)
		if c == nil {
			return nil, nil, "", b.Snapshot.Rewriting(schema, n.Name)
		}
		if b.isOtherSessionsTemp(schema) {
			return nil, nil, "", b.unsupportedError(-1, "cannot access temporary tables of other sessions")
		}
		return c, nil, schema, nil
	}
	// pg_catalog is searched first, unless search_path lists it explicitly.
	if b.Virtual != nil && !contains(b.SearchPath, "pg_catalog") {
		if v := b.Virtual.VirtualTable("pg_catalog", n.Name); v != nil {
			return nil, v, "pg_catalog", nil
		}
	}
	for _, s := range b.SearchPath {
		if b.Virtual != nil {
			if v := b.Virtual.VirtualTable(s, n.Name); v != nil {
				return nil, v, s, nil
			}
		}
		if v := b.cronTable(s, n.Name); v != nil {
			return nil, v, s, nil
		}
		if c := b.lookupIn(s, n.Name); c != nil && c != b.unseen {
			return c, nil, s, nil
		}
		if err := b.Snapshot.Rewriting(s, n.Name); err != nil {
			return nil, nil, "", err
		}
	}
	return nil, nil, "", nil
}

func (b *binder) lookupIn(schema, name string) *catalog.Collection {
	c := b.Snapshot.Lookup(schema, name)
	ref := physical.NameRef{Schema: schema, Name: name}
	if c != nil {
		ref.ID = c.ID
	}
	b.names = append(b.names, ref)
	return c
}

// noRelation returns the error for a relation that does not exist.
func (b *binder) noRelation(n *ast.Name) error {
	if n.Schema != "" {
		return b.errorf(n.Pos(), dberr.UndefinedTable, "relation \"%s.%s\" does not exist", n.Schema, n.Name)
	}
	return b.errorf(n.Pos(), dberr.UndefinedTable, "relation \"%s\" does not exist", n.Name)
}

// checkWritable returns an error if the rows of a collection cannot be written, permanently or at the
// moment. Otherwise it records the table lock for the write.
func (b *binder) checkWritable(c *catalog.Collection) error {
	if c.Kind() != "table" {
		return b.errorf(-1, dberr.WrongObjectType, "cannot change %s \"%s\"", c.Kind(), c.Name)
	}
	if c.Closed {
		return catalog.ErrRewriting // a later version will be writable
	}
	b.lockTable(c, lock.RowExclusive)
	return nil
}

// findRelation finds a table or a sequence.
func (b *binder) findRelation(n *ast.Name) (*catalog.Collection, error) {
	c, v, schema, err := b.lookupRelation(n)
	switch {
	case err != nil:
		return nil, err
	case v != nil:
		return nil, b.errorf(-1, dberr.InsufficientPrivilege, "permission denied: \"%s\" is a system catalog", n.Name).On(schema, n.Name)
	case c == nil:
		return nil, b.noRelation(n)
	}
	b.addDependency(c)
	return c, nil
}

// findObject finds a collection for a DDL statement. Its errors have no position, as in PostgreSQL.
func (b *binder) findObject(n *ast.Name) (*catalog.Collection, error) {
	c, err := b.findRelation(n)
	if e, ok := dberr.As(err); ok && e.Code == dberr.UndefinedTable {
		if n.Schema != "" && !b.hasSchema(n.Schema) {
			return nil, b.noSchema(n.Schema, -1)
		}
		bare := *e
		bare.Position = 0
		return nil, &bare
	}
	return c, err
}

func contains(list []string, s string) bool {
	for _, x := range list {
		if x == s {
			return true
		}
	}
	return false
}
