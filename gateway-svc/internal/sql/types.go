package sql

import (
	"strings"

	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
)

// typeName reads a type name, which may be an array type (Typename in PostgreSQL's grammar).
func (p *parser) typeName() *ast.TypeName {
	at := p.currentOffset()
	setOf := p.accept(kwSetof)
	t := p.simpleType()
	if t == nil {
		return nil
	}
	t.At, t.SetOf = at, setOf
	if p.accept(kwArray) {
		t.ArrayDims = 1
		if p.accept('[') {
			p.expect(tInt)
			p.expect(']')
		}
		return t
	}
	for p.k == '[' && p.failed == nil {
		p.next()
		p.accept(tInt)
		p.expect(']')
		t.ArrayDims++
	}
	return t
}

// simpleType reads a type name without array bounds (SimpleTypename in PostgreSQL's grammar).
func (p *parser) simpleType() *ast.TypeName {
	if p.k == kwInterval {
		t := pgCatalogTypeName("interval")
		p.next()
		if p.k == '(' {
			p.intervalPrecision(t)
		} else {
			p.intervalFields(t)
		}
		return t
	}
	if t := p.builtinType(); t != nil {
		return t
	}
	if !p.k.isTypeFunc() {
		p.reportUnexpected()
		return nil
	}
	t := &ast.TypeName{At: p.currentOffset()}
	start := p.tok().start
	t.Name = p.consume()
	for p.k == '.' && p.failed == nil {
		p.next()
		t.Schema, t.Name = t.Name, p.colLabel()
	}
	if p.k == '%' && p.peek(1) == kwType {
		t.PctType, t.Schema, t.Name = true, "", p.text[start:p.prevEnd()]
		p.next()
		p.next()
		return t
	}
	if p.accept('(') {
		t.Mods = p.parseExprs()
		p.expect(')')
	}
	return t
}

func pgCatalogTypeName(name string) *ast.TypeName {
	return &ast.TypeName{Schema: "pg_catalog", Name: name}
}

// builtinType reads a type that has its own syntax in the grammar, except INTERVAL. It returns nil
// if there is none.
func (p *parser) builtinType() *ast.TypeName {
	at := p.currentOffset()
	t := pgCatalogTypeName("")
	t.At = at
	switch p.k {
	case kwInt, kwInteger:
		t.Name = "int4"
	case kwSmallint:
		t.Name = "int2"
	case kwBigint:
		t.Name = "int8"
	case kwReal:
		t.Name = "float4"
	case kwBoolean:
		t.Name = "bool"
	case kwFloat:
		p.next()
		t.Name = "float8"
		if p.accept('(') {
			p.floatPrecision(t)
			p.expect(')')
		}
		return t
	case kwDouble:
		if p.peek(1) != kwPrecision {
			return nil
		}
		p.next()
		t.Name = "float8"
	case kwDecimal, kwDec, kwNumeric:
		p.next()
		t.Name = "numeric"
		if p.accept('(') {
			t.Mods = p.parseExprs()
			p.expect(')')
		}
		return t
	case kwBit:
		p.next()
		t.Name = "bit"
		if p.accept(kwVarying) {
			t.Name = "varbit"
		}
		if p.accept('(') {
			t.Mods = p.parseExprs()
			p.expect(')')
		} else if t.Name == "bit" {
			t.Mods = []ast.Expr{defaultLength(at)}
		}
		return t
	case kwCharacter, kwChar, kwNational, kwNchar, kwVarchar:
		return p.characterType(t)
	case kwTime, kwTimestamp:
		t.Name = p.consume()
		if p.accept('(') {
			t.Mods = p.parsePrecision()
		}
		p.timeZone(t)
		return t
	default:
		return nil
	}
	p.next()
	return t
}

// defaultLength returns the literal 1, which is the default length of char and bit.
func defaultLength(at ast.At) ast.Expr {
	return &ast.Literal{At: at, Kind: ast.IntLiteral, Int: 1, Text: "1"}
}

func (p *parser) floatPrecision(t *ast.TypeName) {
	at := p.currentOffset()
	if p.k != tInt {
		p.reportUnexpected()
		return
	}
	switch n := p.tok().num; {
	case n < 1:
		p.errorAt(at, dberr.InvalidParameterValue, "precision for type float must be at least 1 bit")
	case n <= 24:
		t.Name = "float4"
	case n > 53:
		p.errorAt(at, dberr.InvalidParameterValue, "precision for type float must be less than 54 bits")
	}
	p.next()
}

// characterType reads CHARACTER, CHAR, NCHAR, VARCHAR and their forms.
func (p *parser) characterType(t *ast.TypeName) *ast.TypeName {
	at := p.currentOffset()
	k := p.k
	p.next()
	if k == kwNational {
		if k = p.k; k != kwCharacter && k != kwChar {
			p.reportUnexpected()
			return nil
		}
		p.next()
	}
	t.Name = "bpchar"
	if k == kwVarchar || p.accept(kwVarying) {
		t.Name = "varchar"
	}
	if p.accept('(') {
		if p.k != tInt {
			p.reportUnexpected()
			return nil
		}
		t.Mods = []ast.Expr{p.numberLiteral()}
		p.expect(')')
	} else if t.Name == "bpchar" {
		t.Mods = []ast.Expr{defaultLength(at)}
	}
	return t
}

// parsePrecision reads a precision such as (3), after its opening parenthesis.
func (p *parser) parsePrecision() []ast.Expr {
	if p.k != tInt {
		p.reportUnexpected()
		return nil
	}
	n := p.numberLiteral()
	p.expect(')')
	return []ast.Expr{n}
}

// timeZone reads WITH or WITHOUT TIME ZONE.
func (p *parser) timeZone(t *ast.TypeName) {
	switch {
	case p.k == kwWith && p.peek(1) == kwTime:
		p.next()
		p.next()
		p.expect(kwZone)
		t.Name += "tz"
	case p.k == kwWithout:
		p.next()
		p.expect(kwTime)
		p.expect(kwZone)
	}
}

// intervalPrecision reads (n) after INTERVAL.
func (p *parser) intervalPrecision(t *ast.TypeName) {
	p.expect('(')
	t.Mods = p.parsePrecision()
}

// intervalFields reads the optional fields of an interval type, such as YEAR or DAY TO SECOND(3).
func (p *parser) intervalFields(t *ast.TypeName) {
	units := [...]struct {
		k    kind
		mask ast.IntervalFields
	}{{kwYear, ast.IntervalYear}, {kwMonth, ast.IntervalMonth}, {kwDay, ast.IntervalDay}, {kwHour, ast.IntervalHour},
		{kwMinute, ast.IntervalMinute}, {kwSecond, ast.IntervalSecond}}
	from := -1
	for i := range units {
		if p.k == units[i].k {
			from = i
		}
	}
	if from < 0 {
		return
	}
	p.next()
	to := from
	if p.k == kwTo && from != 1 && from != 5 {
		p.next()
		to = -1
		for i := from + 1; i < len(units); i++ {
			if p.k == units[i].k && (from > 0 || i == 1) {
				to = i
			}
		}
		if to < 0 {
			p.reportUnexpected()
			return
		}
		p.next()
	}
	for i := from; i <= to; i++ {
		t.Interval |= units[i].mask
	}
	if to == 5 && p.accept('(') {
		t.Mods = p.parsePrecision()
	}
}

// constType reads the type of a typed literal that begins with a keyword, such as `timestamp(3)
// with time zone '...'`. It looks ahead and consumes nothing unless a string follows, because the
// keyword could also be a column name.
func (p *parser) constType() *ast.TypeName {
	n := 1
	parens := func() {
		if p.peek(n) == '(' {
			for p.peek(n) != ')' && p.peek(n) != tEOF && p.peek(n) != ';' {
				n++
			}
			n++
		}
	}
	varying := func() {
		if p.peek(n) == kwVarying {
			n++
		}
	}
	switch p.k {
	case kwInt, kwInteger, kwSmallint, kwBigint, kwReal, kwBoolean:
	case kwFloat, kwDecimal, kwDec, kwNumeric, kwVarchar:
		parens()
	case kwDouble:
		if p.peek(1) != kwPrecision {
			return nil
		}
		n++
	case kwBit, kwCharacter, kwChar, kwNchar:
		varying()
		parens()
	case kwNational:
		n++
		varying()
		parens()
	case kwTime, kwTimestamp:
		parens()
		if k := p.peek(n); k == kwWithout || k == kwWith && p.peek(n+1) == kwTime {
			return p.builtinType()
		}
	case kwInterval:
		parens()
		if p.peek(n) != tString {
			return nil
		}
		t := pgCatalogTypeName("interval")
		t.At = p.currentOffset()
		p.next()
		if p.k == '(' {
			p.intervalPrecision(t)
		}
		return t
	default:
		return nil
	}
	if p.peek(n) != tString {
		return nil
	}
	t := p.builtinType()
	if t != nil && t.Name == "bpchar" && len(t.Mods) == 1 && t.Mods[0].Pos() == int(t.At) {
		// As in PostgreSQL, a literal of type char without a length keeps its own length.
		t.Mods = nil
	}
	if t != nil && t.Name == "bit" && len(t.Mods) == 1 && t.Mods[0].Pos() == int(t.At) {
		t.Mods = nil
	}
	return t
}

// typeNames reads a list of types.
func (p *parser) typeNames() []*ast.TypeName {
	list := []*ast.TypeName{p.typeName()}
	for p.accept(',') {
		list = append(list, p.typeName())
	}
	return list
}

// joinUpper joins words with spaces and converts them to upper case, as in a command tag.
func joinUpper(words ...string) string { return strings.ToUpper(strings.Join(words, " ")) }
