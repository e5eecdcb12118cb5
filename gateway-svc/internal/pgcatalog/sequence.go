package pgcatalog

import (
	"slices"
	"strconv"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/sequence"
	"nodedb.internal/services/sql/value"
)

// nextval is PostgreSQL's OID for the function nextval.
const nextval expr.FuncID = 1574

// serialDefault returns the nextval call that is shown as the default of a serial column.
func serialDefault(id catalog.ID) *catalog.Expr {
	seq := &expr.Const{Value: value.NewInt(value.Regclass, int64(id)), Typ: value.Of(value.Regclass)}
	return &catalog.Expr{Bound: expr.Append(nil, &expr.Call{Func: nextval, Args: []expr.Expr{seq}, Typ: value.Of(value.Int8)})}
}

// relationsOf returns the distinct OIDs of the relations that an expression refers to.
func relationsOf(e expr.Expr) (oids []uint32) {
	expr.Relations(e, func(oid uint32) {
		if !slices.Contains(oids, oid) {
			oids = append(oids, oid)
		}
	})
	return oids
}

// sequenceClass emits the pg_class row of a sequence, which appears as a relation with one row on
// one page.
func (m *rowGenerator) sequenceClass(c *catalog.Collection, schema, owner uint32) error {
	if !m.mayMatch("relname", c.Name) {
		return nil
	}
	r := classRow(c.ID, c.Name, "S", schema, owner)
	r["relnatts"], r["reltuples"], r["relpages"] = len(physical.SequenceColumns), 1, 1
	r["relacl"] = m.objects().aclOf(relationSecurable(c))
	return m.emitRow(r)
}

// emitOwnership emits the dependency of a sequence on the column that owns it. The dependency is
// internal for an identity column and automatic otherwise.
func (m *rowGenerator) emitOwnership(c *catalog.Collection) error {
	if c.OwnedBy == nil {
		return nil
	}
	kind := "a"
	if isIdentitySequence(m.v.Snapshot, c) {
		kind = "i"
	}
	return m.emitRow(cols{
		"classid": classOID, "objid": c.ID, "refclassid": classOID, "refobjid": c.OwnedBy.Collection,
		"refobjsubid": c.OwnedBy.Column, "deptype": kind,
	})
}

// isIdentitySequence reports whether a sequence belongs to an identity column.
func isIdentitySequence(snap *catalog.Snapshot, c *catalog.Collection) bool {
	if c.OwnedBy == nil {
		return false
	}
	t := snap.Collection(c.OwnedBy.Collection)
	if t == nil {
		return false
	}
	col := t.Column(c.OwnedBy.Column)
	return col != nil && col.Identity != catalog.NoIdentity && col.Sequence == c.ID
}

func generateSequences(m *rowGenerator) error {
	for _, c := range m.sequences("seqrelid") {
		o := c.Sequence
		err := m.emitRow(cols{
			"seqrelid": c.ID, "seqtypid": value.Of(o.Type).OID(), "seqstart": o.Start, "seqincrement": o.Increment,
			"seqmax": o.Max, "seqmin": o.Min, "seqcache": o.Cache, "seqcycle": o.Cycle,
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// sequenceViews generates the rows of pg_sequences, which include the last allocated value.
func sequenceViews(m *rowGenerator) error {
	for _, c := range m.sequences("") {
		if !m.mayMatch("sequencename", c.Name) || !m.mayMatch("schemaname", c.Schema) {
			continue
		}
		o := c.Sequence
		r := cols{
			"schemaname": c.Schema, "sequencename": c.Name, "sequenceowner": m.ownerName(c.Owner), "data_type": value.Of(o.Type).OID(),
			"start_value": o.Start, "min_value": o.Min, "max_value": o.Max, "increment_by": o.Increment, "cycle": o.Cycle,
			"cache_size": o.Cache,
		}
		if m.v.C != nil && m.v.C.Sequences != nil {
			last, called, err := m.v.C.Sequences.LastAllocated(m.v.C.Context, uint32(c.ID))
			if err != nil && dberr.CodeOf(err) != dberr.InsufficientPrivilege {
				return err
			}
			if called {
				r["last_value"] = last
			}
		}
		if err := m.emitRow(r); err != nil {
			return err
		}
	}
	return nil
}

// infoSequences generates the rows of information_schema.sequences. As the standard requires, it
// omits the sequences of identity columns.
func infoSequences(m *rowGenerator) error {
	for _, c := range m.sequences("") {
		if !m.mayMatch("sequence_name", c.Name) || !m.mayMatch("sequence_schema", c.Schema) || isIdentitySequence(m.v.Snapshot, c) || !m.canSeeRelation(c, anyRight) {
			continue
		}
		o, t := c.Sequence, cols{}
		describeType(t, value.Of(o.Type))
		err := m.emitRow(cols{
			"sequence_catalog": m.databaseName(), "sequence_schema": c.Schema, "sequence_name": c.Name, "data_type": t["data_type"],
			"numeric_precision": t["numeric_precision"], "numeric_precision_radix": 2, "numeric_scale": 0,
			"start_value": formatInt(o.Start), "minimum_value": formatInt(o.Min), "maximum_value": formatInt(o.Max),
			"increment": formatInt(o.Increment), "cycle_option": yesNo(o.Cycle),
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func formatInt(n int64) string { return strconv.FormatInt(n, 10) }

// describeIdentity fills in the columns of information_schema.columns that describe an identity column.
func (m *rowGenerator) describeIdentity(r cols, col *catalog.Column) {
	r["is_identity"], r["identity_generation"] = "YES", "BY DEFAULT"
	if col.Identity == catalog.Always {
		r["identity_generation"] = "ALWAYS"
	}
	c := m.v.Snapshot.Collection(col.Sequence)
	if c == nil || c.Sequence == nil {
		return
	}
	o := c.Sequence
	r["identity_start"], r["identity_increment"] = formatInt(o.Start), formatInt(o.Increment)
	r["identity_maximum"], r["identity_minimum"], r["identity_cycle"] = formatInt(o.Max), formatInt(o.Min), yesNo(o.Cycle)
}

// sequenceStatistics generates a statistics row for each sequence. NodeDB does not collect the
// counters.
func sequenceStatistics(m *rowGenerator) error {
	for _, c := range m.sequences("relid") {
		if !m.mayMatch("relname", c.Name) {
			continue
		}
		err := m.emitRow(cols{"relid": c.ID, "schemaname": c.Schema, "relname": c.Name, "blks_read": 0, "blks_hit": 0})
		if err != nil {
			return err
		}
	}
	return nil
}

var _ fn.SequenceCatalog = (*Objects)(nil)

// SerialSequence returns the qualified name of the sequence that a column owns, or "" if there is
// none.
func (o *Objects) SerialSequence(table uint32, column string) (string, error) {
	r, ok := o.findRelationByOID(table)
	c := r.table
	if !ok || c == nil || r.index != nil {
		return "", nil
	}
	col := c.ColumnNamed(column)
	if c.IsSequence() && slices.ContainsFunc(physical.SequenceColumns, func(k physical.VirtualColumn) bool { return k.Name == column }) {
		return "", nil
	}
	if col == nil {
		return "", dberr.New(dberr.UndefinedColumn, "column \"%s\" of relation \"%s\" does not exist", column, c.Name)
	}
	for _, s := range o.snap.Collections() {
		if s.OwnedBy != nil && s.OwnedBy.Collection == c.ID && s.OwnedBy.Column == col.ID {
			return expr.QuoteIdent(s.Schema) + "." + expr.QuoteIdent(s.Name), nil
		}
	}
	return "", nil
}

// SequenceOptions returns the options of a sequence.
func (o *Objects) SequenceOptions(oid uint32) (*sequence.Options, error) {
	switch r, ok := o.findRelationByOID(oid); {
	case !ok:
		return nil, dberr.New(dberr.UndefinedTable, "sequence with OID %d does not exist", oid)
	case r.table == nil || !r.table.IsSequence():
		return nil, notSequence(r)
	case !o.hasAnyPrivilege(relationSecurable(r.table), anyRight):
		return nil, permissionDeniedError("sequence", r.name)
	default:
		return r.table.Sequence, nil
	}
}

func notSequence(r relationName) error {
	return dberr.New(dberr.WrongObjectType, "\"%s\" is not a sequence", r.name)
}
