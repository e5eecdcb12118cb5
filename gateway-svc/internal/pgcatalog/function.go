package pgcatalog

import (
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// internalLanguage is the OID of the language of built-in functions.
const internalLanguage = 12

// generateFunctions generates the rows of pg_proc for the functions of package expr.
func generateFunctions(m *rowGenerator) error {
	for _, f := range expr.Functions() {
		args := make([]int64, len(f.Args))
		for i, t := range f.Args {
			args[i] = int64(t.OID())
		}
		c := cols{
			"oid": uint32(f.ID), "proname": f.Name, "pronamespace": pgCatalogOID, "proowner": firstSuperuser,
			"prolang": internalLanguage, "procost": 1.0, "prokind": string(f.Kind), "proisstrict": f.Strict,
			"proretset": f.RetSet, "provolatile": string(f.Volatility), "proparallel": "s",
			"pronargs": len(f.Args), "pronargdefaults": len(f.Defaults), "prorettype": f.Ret.OID(),
			"proargtypes": args, "prosrc": f.Name,
		}
		if f.RetSet {
			c["prorows"] = 1000.0
		}
		if f.Variadic && len(f.Args) > 0 {
			last := f.Args[len(f.Args)-1]
			c["provariadic"] = last.OID()
			if last.Kind == value.Array {
				c["provariadic"] = last.ElemType().OID()
			}
		}
		if len(f.ArgNames) > 0 && len(f.Columns) == 0 {
			c["proargnames"] = f.ArgNames
		}
		if err := m.emitRow(c); err != nil {
			return err
		}
	}
	return nil
}

func generateAggregates(m *rowGenerator) error {
	for _, f := range expr.Functions() {
		if f.Kind != expr.KindAggregate {
			continue
		}
		c := cols{
			"aggfnoid": uint32(f.ID), "aggkind": "n", "aggfinalmodify": "r", "aggmfinalmodify": "r",
			"aggtranstype": value.Of(value.Internal).OID(),
		}
		if f.Direct >= 0 {
			c["aggkind"], c["aggnumdirectargs"] = "o", f.Direct
		}
		if err := m.emitRow(c); err != nil {
			return err
		}
	}
	return nil
}

func generateOperators(m *rowGenerator) error {
	for _, o := range expr.Operators() {
		joinable := o.Name == "=" && o.Commutator != 0
		c := cols{
			"oid": o.ID, "oprname": o.Name, "oprnamespace": pgCatalogOID, "oprowner": firstSuperuser, "oprkind": "b",
			"oprright": o.Right.OID(), "oprresult": o.Result.OID(), "oprcode": uint32(o.Func),
			"oprcom": o.Commutator, "oprnegate": o.Negator, "oprcanmerge": joinable, "oprcanhash": joinable,
		}
		if o.Left == (value.Type{}) {
			c["oprkind"] = "l"
		} else {
			c["oprleft"] = o.Left.OID()
		}
		if err := m.emitRow(c); err != nil {
			return err
		}
	}
	return nil
}

// function holds the columns of a pg_proc row that function lookups need.
type function struct {
	oid  uint32
	name string
	args []int64
}

// functionTable indexes pg_proc by OID and by name.
type functionTable struct {
	byID   map[uint32]*function
	byName map[string][]*function
}

func allFunctions() *functionTable { return New().functions() }

func (s *Schema) readFunctions() *functionTable {
	t := s.mustTable("pg_proc")
	t.once.Do(t.computeFixedRows)
	all := &functionTable{byID: map[uint32]*function{}, byName: map[string][]*function{}}
	for _, r := range t.rows {
		f := &function{
			oid: uint32(r[t.index["oid"]].Int()), name: r[t.index["proname"]].Str(),
			args: value.IntVector(r[t.index["proargtypes"]]),
		}
		all.byID[f.oid] = f
		all.byName[f.name] = append(all.byName[f.name], f)
	}
	return all
}
