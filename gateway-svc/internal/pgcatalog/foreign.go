package pgcatalog

import (
	"strings"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// refLetters maps referential actions to their codes in pg_constraint.
var refLetters = map[catalog.RefAction]string{
	catalog.RefNoAction: "a", catalog.RefRestrict: "r", catalog.RefCascade: "c", catalog.RefSetNull: "n", catalog.RefSetDefault: "d",
}

// refWords maps referential actions to their SQL keywords.
var refWords = map[catalog.RefAction]string{
	catalog.RefNoAction: "NO ACTION", catalog.RefRestrict: "RESTRICT", catalog.RefCascade: "CASCADE",
	catalog.RefSetNull: "SET NULL", catalog.RefSetDefault: "SET DEFAULT",
}

func columnNames(c *catalog.Collection, ids []uint32) string {
	names := make([]string, len(ids))
	for i, id := range ids {
		names[i] = expr.QuoteIdent(columnName(c, int64(id)))
	}
	return "(" + strings.Join(names, ", ") + ")"
}

// foreignDefinition returns the definition of a foreign key in the syntax of ALTER TABLE.
func (o *Objects) foreignDefinition(r catalog.Reference) string {
	k, parent := r.Key, o.snap.Collection(r.Key.Parent)
	if parent == nil {
		return ""
	}
	from, to := foreignKeyColumns(k, parent)
	s := "FOREIGN KEY " + columnNames(r.Child, from) + " REFERENCES " + o.RegName(value.Regclass, uint32(parent.ID)) + columnNames(parent, to)
	if k.MatchFull {
		s += " MATCH FULL"
	}
	if k.OnUpdate != catalog.RefNoAction {
		s += " ON UPDATE " + refWords[k.OnUpdate]
	}
	if k.OnDelete != catalog.RefNoAction {
		s += " ON DELETE " + refWords[k.OnDelete]
		if len(k.SetColumns) > 0 {
			s += " " + columnNames(r.Child, k.SetColumns)
		}
	}
	s += deferrableClause(k.Deferrable, k.Deferred)
	if k.NotValid {
		s += " NOT VALID"
	}
	return s
}

// foreignKeyColumns returns the referencing and the referenced columns of a foreign key, in the
// order of its definition.
func foreignKeyColumns(k *catalog.ForeignKey, parent *catalog.Collection) (from, to []uint32) {
	return catalog.AsWritten(k, k.Columns), catalog.AsWritten(k, k.ParentColumns(parent))
}

// deferrableClause returns the DEFERRABLE clause at the end of a constraint definition, if any.
func deferrableClause(deferrable, deferred bool) string {
	switch {
	case deferred:
		return " DEFERRABLE INITIALLY DEFERRED"
	case deferrable:
		return " DEFERRABLE"
	}
	return ""
}

// columnNumbers converts column IDs to the elements of a catalog array.
func columnNumbers(ids []uint32) []int64 {
	ns := make([]int64, len(ids))
	for i, id := range ids {
		ns[i] = int64(id)
	}
	return ns
}

// hasChildren reports whether a foreign key refers to a table.
func (o *Objects) hasChildren(table catalog.ID) bool {
	if o.parents == nil {
		o.parents = map[catalog.ID]bool{}
		for _, c := range o.snap.AllCollections() {
			for i := range c.ForeignKeys {
				if c.Life == catalog.InUse || c.Life == catalog.Rewriting {
					o.parents[c.ForeignKeys[i].Parent] = true
				}
			}
		}
	}
	return o.parents[table]
}
