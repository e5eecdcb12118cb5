package plan

import (
	"slices"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
)

// Owners reads unique-key entries without locking them. For each key that has an entry, it returns
// a row with the key and its Owner, both bytea.
type Owners struct {
	Table Table
	Index catalog.ID
	Keys  Keys
}

func (*Owners) Kind() Kind         { return KindOwners }
func (o *Owners) About() About     { return About{Class: Reads, Table: o.Table, RequiresAny: toRead} }
func (o *Owners) Items() Items     { return &o.Keys }
func (o *Owners) Only(is []int) Op { c := *o; c.Keys = selectIndexes(o.Keys, is); return &c }

// SourceOf returns a Source that reads the given columns of a table in the given order.
func SourceOf(c *catalog.Collection, columns []uint32) Source {
	src := Source{Table: Table{ID: c.ID, Version: c.Version}}
	src.Columns = slices.Compact(slices.Sorted(slices.Values(columns)))
	for _, id := range src.Columns {
		src.Types = append(src.Types, c.KeyType(id))
	}
	for _, id := range columns {
		at := slices.Index(src.Columns, id)
		src.Project = append(src.Project, &expr.Column{Index: at, Typ: src.Types[at]})
	}
	return src
}
