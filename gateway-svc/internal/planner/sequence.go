package planner

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sequence"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// sequenceTable presents a sequence to SELECT as a table with one row.
type sequenceTable struct{ c *catalog.Collection }

var _ physical.VirtualTable = sequenceTable{}

// ID returns the sequence's OID.
func (t sequenceTable) ID() catalog.ID { return t.c.ID }

// ReadsSessionObjects returns false, because a sequence does not depend on frontend state.
func (t sequenceTable) ReadsSessionObjects() bool { return false }

// Columns returns the columns that a sequence has in PostgreSQL.
func (t sequenceTable) Columns() []physical.VirtualColumn { return physical.SequenceColumns }

// SequenceReader reads the state of a sequence like expr.Sequences.LastAllocated, but for a plan that
// already lists the required privilege in its RequiredPrivileges.
type SequenceReader interface {
	Read(ctx context.Context, oid uint32) (last int64, called bool, err error)
}

// Rows returns the current state of the sequence.
func (t sequenceTable) Rows(ctx context.Context, v *physical.VirtualCtx, row func([]value.Value) error) error {
	at, ok := v.C.Sequences.(SequenceReader)
	if !ok {
		return dberr.New(dberr.FeatureNotSupported, "sequence \"%s\" cannot be read here", t.c.Name)
	}
	last, called, err := at.Read(ctx, uint32(t.c.ID))
	if err != nil {
		return err
	}
	return row([]value.Value{value.NewInt(value.Int8, last), value.NewInt(value.Int8, 0), value.NewBool(called)})
}

// nextvalDefault returns the default of a column whose values come from a sequence: a call of nextval.
func (b *binder) nextvalDefault(col *catalog.Column) (expr.Expr, error) {
	if col.Identity != catalog.NoIdentity && !slices.Contains(b.identities, col.Sequence) {
		b.identities = append(b.identities, col.Sequence)
	}
	oid := value.Of(value.Regclass)
	x, err := b.implicitCall("nextval", []expr.Expr{&expr.Const{Value: value.NewInt(value.Regclass, int64(col.Sequence)), Typ: oid}}, -1)
	if err != nil {
		return nil, err
	}
	return b.coerce(x, col.Type, expr.Assignment, -1)
}

// serials maps the serial type names to the integer kinds of their columns.
var serials = map[string]value.Kind{
	"smallserial": value.Int2, "serial2": value.Int2, "serial": value.Int4, "serial4": value.Int4, "bigserial": value.Int8, "serial8": value.Int8,
}

// serialColumn sets up col as a serial column. ok is false if the declared type is not a serial
// type.
func (b *binder) serialColumn(d *ast.ColumnDef, col *catalog.Column) (ok bool, err error) {
	kind, ok := serials[d.Type.Name]
	if !ok || d.Type.Schema != "" && d.Type.Schema != "pg_catalog" {
		return false, nil
	}
	if d.Type.ArrayDims > 0 {
		return true, b.errorf(d.Type.Pos(), dberr.FeatureNotSupported, "array of serial is not implemented")
	}
	o, _, err := sequence.Change{}.Create(kind)
	col.Type, col.NotNull, col.New = value.Of(kind), true, &catalog.NewSequence{Options: o}
	return true, err
}

// defineIdentity makes a column an identity column.
func (b *binder) defineIdentity(table string, col *catalog.Column, k *ast.Constraint) error {
	switch {
	case col.Identity != catalog.NoIdentity:
		return b.errorf(k.Pos(), dberr.SyntaxError, "multiple identity specifications for column \"%s\" of table \"%s\"", col.Name, table)
	case col.New != nil || col.Default != nil:
		return b.errorf(k.Pos(), dberr.SyntaxError, "both default and identity specified for column \"%s\" of table \"%s\"", col.Name, table)
	}
	if col.Domain != 0 {
		return errIdentityType
	}
	change, at, err := sequence.Read(k.Seq, true)
	if err != nil {
		return b.withPosition(err, at)
	}
	o, _, err := change.Create(col.Type.Kind)
	if err != nil {
		return err
	}
	col.NotNull, col.Identity, col.New = true, identityOf(k.Always), &catalog.NewSequence{Options: o}
	if n := change["sequence name"]; n != nil {
		col.New.Name = n.Owned.Name
	}
	return nil
}

var errIdentityType = dberr.New(dberr.InvalidParameterValue, "identity column type must be smallint, integer, or bigint")

func identityOf(always bool) catalog.Identity {
	if always {
		return catalog.Always
	}
	return catalog.ByDefault
}

// checkIdentityValue returns an error for an explicit value in a GENERATED ALWAYS identity column,
// unless the statement has OVERRIDING.
func (b *binder) checkIdentityValue(col *catalog.Column, o ast.Overriding) error {
	if col == nil || col.Identity != catalog.Always || o != ast.NoOverriding {
		return nil
	}
	return b.errorf(-1, dberr.GeneratedAlways, "cannot insert a non-DEFAULT value into column \"%s\"", col.Name).
		WithDetail("Column \"%s\" is an identity column defined as GENERATED ALWAYS.", col.Name).
		WithHint("Use OVERRIDING SYSTEM VALUE to override.")
}

// planCreateSequence plans CREATE SEQUENCE.
func (b *binder) planCreateSequence(p *physical.Prepared, q *ast.CreateSequence) error {
	p.Command = "CREATE SEQUENCE"
	p.Changes = []*catalog.Change{}
	change, at, err := sequence.Read(q.Options, false)
	if err != nil {
		return b.withPosition(err, at)
	}
	schema, err := b.schemaForNewRelation(&ast.Name{At: -1, Schema: q.Name.Schema, Name: q.Name.Name}, q.Persistence)
	if err != nil {
		return err
	}
	if b.relationExists(schema, q.Name.Name) {
		if !q.IfNotExists {
			return b.errorf(-1, dberr.DuplicateTable, "relation \"%s\" already exists", q.Name.Name)
		}
		addNotice(p, dberr.DuplicateTable, "relation \"%s\" already exists, skipping", q.Name.Name)
		return nil
	}
	o, _, err := change.Create(value.Int8)
	if err != nil {
		return err
	}
	c := catalog.Collection{Schema: schema, Name: q.Name.Name, Owner: b.User, Engine: catalog.Sequence, Sequence: &o}
	if c.OwnedBy, err = change.Owner(b.findObject); err != nil {
		return err
	}
	p.Changes = []*catalog.Change{{CreateCollection: &catalog.CreateCollection{Collection: c, IfNotExists: q.IfNotExists}}}
	return nil
}

// alterIdentity plans an ALTER COLUMN clause that adds, changes or drops an identity.
func (b *binder) alterIdentity(p *physical.Prepared, c *catalog.Collection, col *catalog.Column, a *ast.AlterAction) ([]catalog.Action, error) {
	set := &catalog.SetIdentity{Column: col.ID}
	switch a.Kind {
	case ast.AddIdentity:
		if col.Identity != catalog.NoIdentity {
			return nil, b.errorf(-1, dberr.ObjectNotInPrerequisiteState, "column \"%s\" of relation \"%s\" is already an identity column", col.Name, c.Name)
		}
		made := catalog.Column{Name: col.Name, Type: col.Type, Domain: col.Domain}
		if err := b.defineIdentity(c.Name, &made, a.Constraint); err != nil {
			return nil, err
		}
		set.Identity, set.New = made.Identity, made.New
		if !col.NotNull && c.IsKey(col.ID) { // The same statement adds the primary key.
			return []catalog.Action{{SetNotNull: col.ID}, {SetIdentity: set}}, nil
		}
	case ast.DropIdentity:
		if col.Identity == catalog.NoIdentity {
			if !a.IfExists {
				return nil, b.errorf(-1, dberr.ObjectNotInPrerequisiteState, "column \"%s\" of relation \"%s\" is not an identity column", col.Name, c.Name)
			}
			addNotice(p, dberr.SuccessfulCompletion, "column \"%s\" of relation \"%s\" is not an identity column, skipping", col.Name, c.Name)
			return nil, nil
		}
	default:
		if col.Identity == catalog.NoIdentity {
			return nil, b.errorf(-1, dberr.ObjectNotInPrerequisiteState, "column \"%s\" of relation \"%s\" is not an identity column", col.Name, c.Name)
		}
		change, at, err := sequence.Read(a.Seq, false)
		if err != nil {
			if slices.ContainsFunc(a.Seq, func(o ast.SequenceOption) bool { return o.Name == "generated" && o.Pos() == at }) {
				at = -1 // PostgreSQL reports no position for a second SET GENERATED.
			}
			return nil, b.withPosition(err, at)
		}
		generated := change["generated"]
		delete(change, "generated")
		if len(change) > 0 {
			p.Sequences = append(p.Sequences, identitySequenceChange(c, col, change))
		}
		if generated == nil {
			return nil, nil
		}
		set.Identity = identityOf(generated.Always)
	}
	return []catalog.Action{{SetIdentity: set}}, nil
}

// addOwnedSequences adds to gone the sequences that a table owns. If column is not 0, it adds only
// those that this column owns.
func (b *binder) addOwnedSequences(gone map[catalog.ID]bool, table catalog.ID, column uint32) {
	for _, c := range b.Snapshot.Collections() {
		if o := c.OwnedBy; o != nil && o.Collection == table && (column == 0 || o.Column == column) {
			gone[c.ID] = true
		}
	}
}

// dropDefaults drops the column defaults that use the sequences in gone, and reports them in a
// notice. It skips tables that are in gone themselves. It also skips identity columns, whose
// sequences the catalog refuses to drop.
func (b *binder) dropDefaults(p *physical.Prepared, gone map[catalog.ID]bool) {
	var lost []string
	for _, c := range b.Snapshot.Collections() {
		var actions []catalog.Action
		for i := range c.Columns {
			if col := &c.Columns[i]; !gone[c.ID] && col.Identity == catalog.NoIdentity && usesSequences(col, gone) {
				actions = append(actions, catalog.Action{SetDefault: &catalog.SetDefault{Column: col.ID}})
				lost = append(lost, "default value for column "+expr.QuoteIdent(col.Name)+" of table "+b.displayName(c.Schema, c.Name))
			}
		}
		b.addAlterActions(p, c, actions)
	}
	noticeCascades(p, lost)
}

// noticeCascades reports the objects that a DROP cascades to. If the previous notice is also about a
// cascade, the two are merged into one.
func noticeCascades(p *physical.Prepared, lost []string) {
	const to = "drop cascades to "
	if last := len(p.Notices) - 1; last >= 0 && strings.HasPrefix(p.Notices[last].Message, to) {
		told := cmp.Or(p.Notices[last].Detail, p.Notices[last].Message)
		lost, p.Notices = append(strings.Split(told[len(to):], "\n"+to), lost...), p.Notices[:last]
	}
	switch len(lost) {
	case 0:
	case 1:
		addNotice(p, dberr.SuccessfulCompletion, to+"%s", lost[0])
	default:
		addNotice(p, dberr.SuccessfulCompletion, to+"%d other objects", len(lost))
		p.Notices[len(p.Notices)-1].Detail = to + strings.Join(lost, "\n"+to)
	}
}

// usesSequences reports whether a column's default uses one of the given sequences.
func usesSequences(col *catalog.Column, of map[catalog.ID]bool) bool {
	if col.Default == nil {
		return of[col.Sequence]
	}
	x, err := decodeStored(col.Default)
	if err != nil {
		return false
	}
	found := false
	expr.Relations(x, func(oid uint32) { found = found || of[catalog.ID(oid)] })
	return found
}

func identitySequenceChange(c *catalog.Collection, col *catalog.Column, change sequence.Change) physical.SequenceChange {
	return physical.SequenceChange{Schema: c.Schema, Table: c.Name, Column: col.ID, Change: change}
}
