package schema

import (
	"slices"
	"strings"

	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/sequence"
)

// checkSequence rejects inconsistent sequence options.
func checkSequence(name string, o *sequence.Options) error {
	if o == nil || o.Increment == 0 || o.Min >= o.Max || o.Start < o.Min || o.Start > o.Max || o.Cache < 1 {
		return dberr.New(dberr.InvalidParameterValue, "the options of sequence \"%s\" contradict each other", name)
	}
	return nil
}

// defineSequence validates and completes the descriptor for CREATE SEQUENCE.
func (b *changeBuilder) defineSequence(c *catalog.Collection) error {
	if len(c.Columns)+len(c.Indexes)+len(c.Checks) > 0 {
		return dberr.New(dberr.InvalidParameterValue, "sequence \"%s\" has columns", c.Name)
	}
	c.HiddenKey = true
	if err := checkSequence(c.Name, c.Sequence); err != nil {
		return err
	}
	return b.checkOwner(c, c.OwnedBy)
}

// checkOwner validates the OWNED BY column of a sequence.
func (b *changeBuilder) checkOwner(c *catalog.Collection, ref *catalog.ColumnRef) error {
	if ref == nil || ref.Collection == 0 {
		return nil
	}
	t := b.s.Catalog.Collection(ref.Collection)
	if t == nil || t.Life != catalog.InUse || t.Column(ref.Column) == nil {
		return errSchemaChanged("the column that should own sequence \"%s\" no longer exists", c.Name)
	}
	if t.Owner != c.Owner {
		return dberr.New(dberr.ObjectNotInPrerequisiteState, "sequence must have same owner as table it is linked to")
	}
	if t.Schema != c.Schema {
		return dberr.New(dberr.ObjectNotInPrerequisiteState, "sequence must be in same schema as table it is linked to")
	}
	return nil
}

// ownSequence creates the sequence of a serial or identity column of c.
func (b *changeBuilder) ownSequence(c *catalog.Collection, column *catalog.Column, x *catalog.NewSequence) (catalog.ID, error) {
	used := func(n string) bool {
		return n == c.Name || isNameTaken(b.s, c.Schema, n) ||
			slices.ContainsFunc(b.Records, func(r metagroup.Record) bool {
				c, ok := r.Value.(*catalog.Collection)
				return ok && c.Name == n
			})
	}
	name := x.Name
	if name == "" {
		name = chooseColumnName(c.Name, column.Name, "seq", used)
	} else if err := checkName("relation", name); err != nil {
		return 0, err
	} else if used(name) {
		return 0, dberr.New(dberr.DuplicateTable, "relation %q already exists", name)
	}
	o := x.Options
	if err := checkSequence(name, &o); err != nil {
		return 0, err
	}
	s := &catalog.Collection{
		ID: b.allocateID(), Version: 1, Schema: c.Schema, Name: name, Owner: c.Owner, Engine: catalog.Sequence, HiddenKey: true,
		Sequence: &o, OwnedBy: &catalog.ColumnRef{Collection: c.ID, Column: column.ID},
	}
	b.putRecord(catalog.Collections.Put(s))
	return s.ID, nil
}

// ownSequences creates the sequences of a new collection's serial and identity columns.
func (b *changeBuilder) ownSequences(c *catalog.Collection) error {
	for i := range c.Columns {
		col := &c.Columns[i]
		if col.New == nil {
			continue
		}
		id, err := b.ownSequence(c, col, col.New)
		if err != nil {
			return err
		}
		col.Sequence, col.New = id, nil
	}
	return nil
}

// ownedSequences returns the sequences owned by a collection or, if column is not 0, by that column.
func ownedSequences(s *metagroup.State, id catalog.ID, column uint32) (all []catalog.ID) {
	for _, c := range s.Catalog.AllCollections() {
		if o := c.OwnedBy; o != nil && o.Collection == id && (column == 0 || o.Column == column) && c.Life != catalog.Dropping {
			all = append(all, c.ID)
		}
	}
	return all
}

// checkSequencesUnused returns an error if a remaining column uses one of the sequences in ids. It ignores the
// collections in dropped, and the owning column if that is being dropped. what names the dropped
// object in the error.
func (b *changeBuilder) checkSequencesUnused(what string, ids, dropped []catalog.ID, column uint32) error {
	var uses []string
	for _, id := range ids {
		c := b.s.Catalog.Collection(id)
		if c == nil || !c.IsSequence() {
			continue
		}
		for _, t := range b.s.Catalog.AllCollections() {
			if t.Life == catalog.Dropping || slices.Contains(dropped, t.ID) {
				continue
			}
			for i := range t.Columns {
				col := &t.Columns[i]
				if !usesSequence(col, c.ID) || column != 0 && c.OwnedBy.Collection == t.ID && col.ID == column {
					continue
				}
				name, table := expr.QuoteIdent(col.Name), expr.QuoteIdent(t.Name)
				if col.Identity != catalog.NoIdentity {
					return dberr.New(dberr.DependentObjectsStillExist, "cannot drop %s because column %s of table %s requires it", what, name, table).
						WithHint("You can drop column %s of table %s instead.", name, table)
				}
				uses = append(uses, "default value for column "+name+" of table "+table+" depends on sequence "+expr.QuoteIdent(c.Name))
			}
		}
	}
	if len(uses) == 0 {
		return nil
	}
	return dberr.New(dberr.DependentObjectsStillExist, "cannot drop %s because other objects depend on it", what).
		WithDetail("%s", strings.Join(uses, "\n")).WithHint("Use DROP ... CASCADE to drop the dependent objects too.")
}

// usesSequence reports whether a column's default uses a sequence.
func usesSequence(col *catalog.Column, id catalog.ID) bool {
	if col.Default == nil {
		return col.Sequence == id
	}
	x, _, err := expr.Decode(col.Default.Bound)
	if err != nil || x == nil {
		return false
	}
	found := false
	expr.Relations(x, func(oid uint32) { found = found || catalog.ID(oid) == id })
	return found
}

// prepareIdentity validates SET IDENTITY, and creates the sequence for a new identity column.
func (b *changeBuilder) prepareIdentity(n *catalog.Collection, a *catalog.Action) error {
	x := *a.SetIdentity
	a.SetIdentity = &x
	col, err := publicColumn(n, x.Column)
	if err != nil {
		return err
	}
	switch was := col.Identity != catalog.NoIdentity; {
	case x.New != nil && was:
		return dberr.New(dberr.ObjectNotInPrerequisiteState, "column \"%s\" of relation \"%s\" is already an identity column", col.Name, n.Name)
	case x.New == nil && !was:
		return dberr.New(dberr.ObjectNotInPrerequisiteState, "column \"%s\" of relation \"%s\" is not an identity column", col.Name, n.Name)
	case x.New == nil:
		x.Sequence = col.Sequence
		return nil
	case !col.NotNull:
		return dberr.New(dberr.ObjectNotInPrerequisiteState, "column \"%s\" of relation \"%s\" must be declared NOT NULL before identity can be added", col.Name, n.Name)
	case col.Default != nil || col.Sequence != 0 || col.New != nil || col.Generated != nil:
		return dberr.New(dberr.ObjectNotInPrerequisiteState, "column \"%s\" of relation \"%s\" already has a default value", col.Name, n.Name)
	}
	x.Sequence, err = b.ownSequence(n, col, x.New)
	x.New = nil
	return err
}

// prepareOptions checks ALTER SEQUENCE.
func (b *changeBuilder) prepareOptions(n *catalog.Collection, a *catalog.Action) error {
	if !n.IsSequence() {
		return dberr.New(dberr.WrongObjectType, "\"%s\" is not a sequence", n.Name)
	}
	if a.SetOptions != nil {
		return checkSequence(n.Name, a.SetOptions)
	}
	if o := n.OwnedBy; o != nil {
		if t := b.s.Catalog.Collection(o.Collection); t != nil && t.Column(o.Column).Identity != catalog.NoIdentity {
			return dberr.New(dberr.FeatureNotSupported, "cannot change ownership of identity sequence").
				WithDetail("Sequence \"%s\" is linked to table \"%s\".", n.Name, t.Name)
		}
	}
	return b.checkOwner(n, a.SetOwnedBy)
}
