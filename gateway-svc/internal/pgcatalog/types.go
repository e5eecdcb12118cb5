package pgcatalog

import "nodedb.internal/services/sql/value"

// typeLayout describes how PostgreSQL stores values of a type.
type typeLayout struct {
	byValue        bool
	align, storage string
	collation      uint32
	output, send   uint32
}

func (s *Schema) readLayouts() map[uint32]typeLayout {
	t := s.mustTable("pg_type")
	t.once.Do(t.computeFixedRows)
	all := map[uint32]typeLayout{}
	for _, r := range t.rows {
		all[uint32(r[t.index["oid"]].Int())] = typeLayout{
			byValue: r[t.index["typbyval"]].Bool(), collation: uint32(r[t.index["typcollation"]].Int()),
			align: charText(r[t.index["typalign"]]), storage: charText(r[t.index["typstorage"]]),
			output: uint32(r[t.index["typoutput"]].Int()), send: uint32(r[t.index["typsend"]].Int()),
		}
	}
	return all
}

func charText(v value.Value) string { return string([]byte{byte(v.Int())}) }

func (s *Schema) physicalOf(t value.Type) typeLayout {
	t.Ref = 0 // treat user-defined types as anyenum and record
	if p, ok := s.layouts()[t.OID()]; ok {
		return p
	}
	return typeLayout{align: "i", storage: "x"}
}

func (s *Schema) readMethods() map[string]uint32 {
	t := s.mustTable("pg_am")
	t.once.Do(t.computeFixedRows)
	all := map[string]uint32{}
	for _, r := range t.rows {
		all[r[t.index["amname"]].Str()] = uint32(r[t.index["oid"]].Int())
	}
	return all
}

// opclass is the key by which an operator class is found: its name, or the type for which it is the
// default.
type opclass struct {
	method, typ uint32
	name        string
}

func (s *Schema) readOpclasses() map[opclass]uint32 {
	t := s.mustTable("pg_opclass")
	t.once.Do(t.computeFixedRows)
	all := map[opclass]uint32{}
	for _, r := range t.rows {
		method, id := uint32(r[t.index["opcmethod"]].Int()), uint32(r[t.index["oid"]].Int())
		all[opclass{method: method, name: r[t.index["opcname"]].Str()}] = id
		if r[t.index["opcdefault"]].Bool() {
			all[opclass{method: method, typ: uint32(r[t.index["opcintype"]].Int())}] = id
		}
	}
	return all
}

// opclassOf returns the OID of the operator class of an index part.
func (s *Schema) opclassOf(method string, p *partView) uint32 {
	if p.class != "" {
		return s.opclasses()[opclass{method: s.methods()[method], name: p.class}]
	}
	t := p.typ
	t.Ref = 0
	switch t.Kind {
	case value.Varchar:
		t = value.Of(value.Text)
	case value.Array:
		t = value.Of(value.AnyArray)
	}
	return s.opclasses()[opclass{method: s.methods()[method], typ: t.OID()}]
}

// castCalls reports whether PostgreSQL implements a cast with a function, as opposed to a
// binary-compatible cast or a conversion through text.
func (s *Schema) castCalls(from, to value.Type) bool {
	return s.castFuncs()[[2]uint32{from.OID(), to.OID()}]
}

func (s *Schema) readCastFuncs() map[[2]uint32]bool {
	t := s.mustTable("pg_cast")
	t.once.Do(t.computeFixedRows)
	all := map[[2]uint32]bool{}
	for _, r := range t.rows {
		if r[t.index["castfunc"]].Int() != 0 {
			all[[2]uint32{uint32(r[t.index["castsource"]].Int()), uint32(r[t.index["casttarget"]].Int())}] = true
		}
	}
	return all
}
