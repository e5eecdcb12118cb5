package pgcatalog

import (
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// collations holds the OIDs of the collations that a definition may name. All of them compare
// bytes.
var collations = map[string]uint32{"C": 950, "POSIX": 951, "ucs_basic": 12340}

// collationOf returns the OID of the named collation, or of the type's default collation if none is
// named.
func (s *Schema) collationOf(t value.Type, name string) uint32 {
	own := s.physicalOf(t).collation
	if oid, ok := collations[name]; ok && own != 0 {
		return oid
	}
	return own
}

// collationsIn maps the node numbers of catalog.Expr.Collations to the nodes of e.
func collationsIn(e expr.Expr, numbered map[int]string) map[expr.Expr]string {
	all, n := map[expr.Expr]string{}, 0
	expr.Walk(e, func(x expr.Expr) bool {
		if numbered[n] != "" {
			all[x] = numbered[n]
		}
		n++
		return len(all) < len(numbered)
	})
	return all
}

// writeCollated renders e with its COLLATE clause. It writes nothing and returns false if e has none.
func (d *deparser) writeCollated(e, parent expr.Expr) bool {
	name := d.collations[e]
	if name == "" {
		return false
	}
	delete(d.collations, e)
	parens := !d.pretty || parent != nil && groupOf(parent) != atom
	if parens {
		d.b.WriteByte('(')
	}
	d.writeExpr(e, &expr.Cast{X: e}) // COLLATE binds as tightly as a cast
	d.b.WriteString(" COLLATE " + expr.QuoteIdent(name))
	if parens {
		d.b.WriteByte(')')
	}
	return true
}
