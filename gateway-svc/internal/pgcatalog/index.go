package pgcatalog

import (
	"cmp"
	"slices"
	"strings"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/index"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// indexView is an index as PostgreSQL's catalogs show it: a secondary index or a primary key.
type indexView struct {
	id      catalog.ID
	name    string
	table   *catalog.Collection
	method  string
	options map[string]string
	parts   []partView
	primary bool
	unique  bool
	// nullsNotDistinct is set if a unique index treats NULLs as equal.
	nullsNotDistinct bool
	ready            bool
	where            *catalog.Expr
	comment          string
	// constraint is the OID of the constraint that the index implements, or 0 if there is none.
	constraint           catalog.ID
	constraintComment    string
	deferrable, deferred bool
}

// partView is a key column of an index.
type partView struct {
	name      string // the name of the index column
	column    uint32 // 0 for an expression
	expr      *catalog.Expr
	typ       value.Type
	class     string // the operator class; empty for the default
	extension string // the extension that provides the operator class, if any
	// collation is the part's explicit collation, or else inherited, which is the collation of its
	// column.
	collation, inherited string
	desc                 bool
	nullsFirst           bool
}

// indexesOf returns the indexes of a collection, starting with its primary key.
func indexesOf(c *catalog.Collection) []indexView {
	var all []indexView
	if !c.HiddenKey {
		x := viewOf(c, index.Primary(c))
		x.primary, x.unique = true, true
		x.constraint, x.constraintComment = c.PrimaryKeyID, c.PrimaryKeyComment
		all = append(all, x)
	}
	for i := range c.Indexes {
		all = append(all, viewOf(c, &c.Indexes[i]))
	}
	return all
}

func viewOf(c *catalog.Collection, ix *catalog.Index) indexView {
	x := indexView{
		id: ix.ID, name: ix.Name, table: c, method: ix.Method, options: ix.Options,
		ready: ix.State == catalog.Public, where: ix.Where, comment: ix.Comment,
		unique: ix.Unique, nullsNotDistinct: ix.NullsNotDistinct, deferrable: ix.Deferrable, deferred: ix.Deferred,
	}
	if x.ready { // until then, existing rows may violate the constraint
		x.constraint, x.constraintComment = ix.ConstraintID(), ix.ConstraintComment
	}
	if k, err := index.Of(ix.Method); err == nil && ix.Method == "" {
		x.method = k.Names()[0]
	}
	for _, p := range ix.Parts {
		v := partView{column: p.Column, expr: p.Expr, typ: p.Type, class: p.Class, extension: index.ExtensionOf(ix, &p), desc: p.Desc, nullsFirst: p.NullsFirst}
		if col := c.Column(p.Column); p.Column != 0 && col != nil {
			v.name, v.typ, v.inherited = col.Name, col.Type, col.Collation
		} else if p.Expr != nil {
			v.name = nameOf(c, p.Expr)
		}
		v.collation = cmp.Or(p.Collation, v.inherited)
		for name, n := v.name, 1; slices.ContainsFunc(x.parts, func(o partView) bool { return o.name == v.name }); n++ {
			v.name = name + formatDecimal(n)
		}
		x.parts = append(x.parts, v)
	}
	return x
}

// nameOf returns the name of the index column for an expression: the function name for a call, and
// otherwise "expr".
func nameOf(c *catalog.Collection, x *catalog.Expr) string {
	s := deparse(nil, c, x, true)
	if !isCall(s) {
		return "expr"
	}
	return strings.ToLower(strings.Trim(s[:strings.IndexByte(s, '(')], `"`))
}

// The bits of pg_index.indoption.
const (
	optionDesc       = 1
	optionNullsFirst = 2
)

func generateIndexes(m *rowGenerator) error {
	column := "indrelid"
	if _, ok := m.requiredValue("indexrelid"); ok {
		column = "indexrelid"
	}
	for _, c := range ofEngine(m.relationsWithIndexes(column), false) {
		for _, x := range indexesOf(c) {
			n := len(x.parts)
			key, collation, class, option := make([]int64, n), make([]int64, n), make([]int64, n), make([]int64, n)
			var exprs, pretty []string
			for i, p := range x.parts {
				key[i], collation[i], class[i] = int64(p.column), int64(m.t.of.collationOf(p.typ, p.collation)), int64(m.t.of.opclassOf(x.method, &p))
				if p.expr != nil {
					key[i] = 0
					exprs = append(exprs, deparse(m.objects(), c, p.expr, false))
					pretty = append(pretty, deparse(m.objects(), c, p.expr, true))
				}
				if p.desc {
					option[i] |= optionDesc
				}
				if p.nullsFirst {
					option[i] |= optionNullsFirst
				}
			}
			r := cols{
				"indexrelid": x.id, "indrelid": c.ID, "indnatts": n, "indnkeyatts": n, "indisunique": x.unique,
				"indnullsnotdistinct": x.nullsNotDistinct, "indisprimary": x.primary, "indimmediate": !x.deferrable, "indisvalid": x.ready, "indisready": x.ready,
				"indislive": true, "indkey": key, "indcollation": collation, "indclass": class, "indoption": option,
			}
			if exprs != nil {
				r["indexprs"] = expr.NodeTree(strings.Join(exprs, ", "), strings.Join(pretty, ", "))
			}
			if x.where != nil {
				r["indpred"] = expr.NodeTree(inParens(deparse(m.objects(), c, x.where, false), false), deparse(m.objects(), c, x.where, true))
			}
			if err := m.emitRow(r); err != nil {
				return err
			}
		}
	}
	return nil
}

// columnNumbers returns the column numbers of a constraint's index.
func (x *indexView) columnNumbers() []int64 {
	ns := make([]int64, len(x.parts))
	for i := range x.parts {
		ns[i] = int64(x.parts[i].column)
	}
	return ns
}

// constraintDefinition returns the definition of the index's constraint in the syntax of ALTER
// TABLE.
func (x *indexView) constraintDefinition() string {
	names := make([]string, len(x.parts))
	for i := range x.parts {
		names[i] = expr.QuoteIdent(x.parts[i].name)
	}
	kind := "UNIQUE"
	switch {
	case x.primary:
		kind = "PRIMARY KEY"
	case x.nullsNotDistinct:
		kind = "UNIQUE NULLS NOT DISTINCT"
	}
	return kind + " (" + strings.Join(names, ", ") + ")" + deferrableClause(x.deferrable, x.deferred)
}

// text returns the part as it appears in CREATE INDEX, without its sort order.
func (p *partView) text(names expr.Catalog, c *catalog.Collection, pretty bool) string {
	if p.expr == nil {
		return expr.QuoteIdent(columnName(c, int64(p.column)))
	}
	s := deparse(names, c, p.expr, pretty)
	if isCall(s) {
		return s
	}
	return "(" + s + ")"
}

// wordChars are the characters of unquoted names and of keywords such as COALESCE.
const wordChars = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ_0123456789"

// isCall reports whether s is a single function call, which needs no parentheses in CREATE INDEX.
func isCall(s string) bool {
	open := strings.IndexByte(s, '(')
	if open <= 0 || s[len(s)-1] != ')' || !isQualifiedName(s[:open]) {
		return false
	}
	return isWrappedInParens(s[open:])
}

func isQualifiedName(s string) bool {
	dot := strings.LastIndexByte(s, '.')
	return isName(s[dot+1:]) && (dot < 0 || isName(s[:dot]))
}

// definition returns the CREATE INDEX statement for the index. If bare is set, the table name is
// not qualified with its schema.
func (x *indexView) definition(names *Objects, bare, pretty bool) string {
	var b strings.Builder
	b.WriteString("CREATE ")
	if x.unique {
		b.WriteString("UNIQUE ")
	}
	b.WriteString("INDEX " + expr.QuoteIdent(x.name) + " ON ")
	if !bare {
		b.WriteString(expr.QuoteIdent(x.table.Schema) + ".")
	}
	b.WriteString(expr.QuoteIdent(x.table.Name) + " USING " + x.method + " (")
	for i, p := range x.parts {
		if i > 0 {
			b.WriteString(", ")
		}
		b.WriteString(p.text(names, x.table, pretty))
		if cmp.Or(p.collation, "default") != cmp.Or(p.inherited, "default") {
			b.WriteString(" COLLATE " + expr.QuoteIdent(p.collation))
		}
		if p.class != "" {
			b.WriteString(" " + names.qualifierOf(catalog.Extensions.Get(names.snap, p.extension)) + expr.QuoteIdent(p.class))
		}
		if p.desc {
			b.WriteString(" DESC")
		}
		if p.nullsFirst != p.desc { // NULLS FIRST is the default for DESC
			if p.nullsFirst {
				b.WriteString(" NULLS FIRST")
			} else {
				b.WriteString(" NULLS LAST")
			}
		}
	}
	b.WriteString(")")
	if x.nullsNotDistinct {
		b.WriteString(" NULLS NOT DISTINCT")
	}
	if len(x.options) > 0 {
		var with []string
		for name, text := range x.options {
			with = append(with, expr.QuoteIdent(name)+"="+expr.QuoteLiteral(text))
		}
		slices.Sort(with)
		b.WriteString(" WITH (" + strings.Join(with, ", ") + ")")
	}
	if x.where != nil {
		b.WriteString(" WHERE " + inParens(deparse(names, x.table, x.where, pretty), pretty))
	}
	return b.String()
}
