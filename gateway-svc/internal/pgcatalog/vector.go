package pgcatalog

import (
	"slices"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/expr/extension"
	"nodedb.internal/services/sql/value"
)

const extensionClassOID = 3079 // pg_extension

var vectorKinds = []value.Kind{value.Vector, value.HalfVec}

// vectorTypes generates the rows of pg_type for the vector types and their array types, whose schema
// depends on their extension.
func vectorTypes(m *rowGenerator) error {
	for _, k := range vectorKinds {
		t := value.Of(k)
		row := cols{
			"oid": t.OID(), "typname": k.String(), "typarray": t.ArrayType().OID(), "typcategory": "U", "typtype": "b", "typlen": -1,
			"typdelim": ",", "typisdefined": true, "typtypmod": -1, "typowner": firstSuperuser, "typalign": "i", "typstorage": "x",
			"typnamespace": namespaceOID(m.v.Snapshot, m.v.Snapshot.SchemaOfBuiltInType(t)),
		}
		if err := m.emitRow(row); err != nil {
			return err
		}
		row["oid"], row["typname"], row["typelem"] = row["typarray"], "_"+k.String(), row["oid"]
		row["typarray"], row["typcategory"], row["typsubscript"] = 0, "A", arraySubscripts
		if err := m.emitRow(row); err != nil {
			return err
		}
	}
	return nil
}

// vectorDependencies returns the rows of pg_depend that make the vector types members of their
// extension, so that pg_dump does not try to dump them.
func vectorDependencies(snap *catalog.Snapshot) (rows []cols) {
	for _, k := range vectorKinds {
		for _, t := range []value.Type{value.Of(k), value.ArrayOf(k)} {
			if e := snap.ExtensionOfType(t); e != nil {
				rows = append(rows, cols{"classid": typeClassOID, "objid": t.OID(), "refclassid": extensionClassOID, "refobjid": e.ID, "deptype": "e"})
			}
		}
	}
	return rows
}

// qualifierOf returns the "schema." prefix for the objects of an extension whose schema is not on the
// search path, and otherwise "". e may be nil.
func (o *Objects) qualifierOf(e *catalog.Extension) string {
	if e == nil || slices.Contains(o.effectiveSearchPath(), e.Schema) {
		return ""
	}
	return expr.QuoteIdent(e.Schema) + "."
}

// builtInTypeName returns the name of a built-in type as the session must write it.
func (o *Objects) builtInTypeName(t value.Type) string {
	return o.qualifierOf(o.snap.ExtensionOfType(t)) + value.FormatType(t)
}

// qualifierOfFunction is qualifierOf for the extension that declares a function.
func (o *Objects) qualifierOfFunction(id expr.FuncID) string {
	if of := extension.Declaring(id); of != nil {
		return o.qualifierOf(catalog.Extensions.Get(o.snap, of.Name))
	}
	return ""
}

// operatorName returns an operator as it is written in an expression.
func (d *deparser) operatorName(op *expr.Operator) string {
	if o, ok := d.names.(*Objects); ok {
		if schema := o.qualifierOfFunction(op.Func); schema != "" {
			return "OPERATOR(" + schema + op.Name + ")"
		}
	}
	return op.Name
}
