package sql

import (
	"strings"

	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
)

// createTable reads CREATE TABLE or CREATE COLLECTION, starting at the second word.
func (p *parser) createTable(at ast.At, persistence ast.Persistence, collection bool) ast.Stmt {
	p.next()
	s := &ast.CreateTable{At: at, Persistence: persistence, Collection: collection}
	s.IfNotExists = p.ifNotExists()
	s.Name = p.parseName()
	if collection && p.accept(kwType) {
		s.Type = p.parseEngine()
		s.Spread = s.Type == "KEYSPACE" && p.acceptWord("spread")
	}
	switch {
	case !collection && p.accept2(kwPartition, kwOf):
		s.PartitionOf = &ast.PartitionOf{Parent: p.parseName()}
		p.typedElements(s)
		p.partitionBounds(s.PartitionOf)
	case !collection && p.accept(kwOf):
		n := p.anyName()
		s.OfType = &ast.TypeName{At: n.At, Schema: n.Schema, Name: n.Name}
		p.typedElements(s)
	case p.k == '(' && !p.isColumnNames():
		p.next()
		s.HasElements = true
		for p.k != ')' && p.failed == nil {
			p.tableElement(s)
			if !p.accept(',') {
				break
			}
			if p.k == ')' {
				p.reportUnexpected()
			}
		}
		p.expect(')')
	case collection:
	default:
		as := &ast.CreateTableAs{At: at, Name: s.Name, IfNotExists: s.IfNotExists, Persistence: persistence}
		as.Columns = p.optColumnList()
		switch {
		case p.k == kwAs, p.k == kwUsing, p.k == kwWith, p.k == kwWithout, p.k == kwOn, p.k == kwTablespace:
			p.tableAsTail(as)
		default:
			p.reportUnexpected()
		}
		return as
	}
	if p.accept(kwInherits) {
		p.expect('(')
		s.Inherits = p.parseNames()
		p.expect(')')
	}
	if p.k == kwPartition {
		s.PartitionBy = p.partitionBy(collection)
	}
	if p.acceptWord("placed") {
		p.expect(kwWith)
		s.PlacedWith = new(p.parseName())
	}
	if p.accept(kwUsing) {
		s.Using = p.colID()
	}
	s.With = p.withOptions()
	s.OnCommit = p.onCommit()
	if p.accept(kwTablespace) {
		s.Tablespace = p.colID()
	}
	return s
}

// createTimeSeries reads CREATE TIMESERIES, which is short for CREATE COLLECTION ... TYPE TIMESERIES.
func (p *parser) createTimeSeries(at ast.At) ast.Stmt {
	s := p.createTable(at, ast.Permanent, true).(*ast.CreateTable)
	if s.Type != "" {
		p.errorAt(at, dberr.SyntaxError, "CREATE TIMESERIES cannot have a TYPE clause")
	}
	s.Type = "TIMESERIES"
	return s
}

// parseEngine reads the name of a collection's engine, after TYPE.
func (p *parser) parseEngine() string {
	switch {
	case p.accept(kwDocument):
		if p.accept(kwStrict) {
			return "DOCUMENT STRICT"
		}
		return "DOCUMENT"
	case p.acceptWord("key_value"), p.acceptWord("kv"):
		return "KEY_VALUE"
	case p.acceptWord("keyspace"):
		return "KEYSPACE"
	case p.acceptWord("timeseries"):
		return "TIMESERIES"
	}
	p.reportUnexpected()
	return ""
}

// isColumnNames reports whether a parenthesis opens the plain list of names of
// CREATE TABLE AS.
func (p *parser) isColumnNames() bool {
	return p.peek(1).isColID() && (p.peek(2) == ',' || p.peek(2) == ')')
}

// typedElements reads the elements of OF and PARTITION OF: columns without types.
func (p *parser) typedElements(s *ast.CreateTable) {
	if p.k != '(' {
		return
	}
	p.next()
	s.HasElements = true
	for {
		if p.startsTableConstraint() {
			s.Constraints = append(s.Constraints, p.tableConstraint())
		} else {
			d := ast.ColumnDef{At: p.currentOffset(), Name: p.colID()}
			if p.accept(kwWith) {
				p.expect(kwOptions)
			}
			p.columnConstraints(&d)
			s.Columns = append(s.Columns, d)
		}
		if !p.accept(',') {
			break
		}
	}
	p.expect(')')
}

// partitionBounds reads FOR VALUES ... or DEFAULT.
func (p *parser) partitionBounds(o *ast.PartitionOf) {
	if o.Default = p.accept(kwDefault); o.Default {
		return
	}
	p.expect(kwFor)
	p.expect(kwValues)
	list := func() {
		p.expect('(')
		o.Bounds = append(o.Bounds, p.parseExprs()...)
		p.expect(')')
	}
	switch p.k {
	case kwIn:
		p.next()
		list()
	case kwFrom:
		p.next()
		list()
		p.expect(kwTo)
		list()
	case kwWith:
		p.next()
		p.expect('(')
		for {
			p.nonReserved()
			p.expect(tInt)
			if !p.accept(',') {
				break
			}
		}
		p.expect(')')
	default:
		p.reportUnexpected()
	}
}

// partitionBy reads PARTITION BY.
func (p *parser) partitionBy(collection bool) *ast.PartitionBy {
	b := &ast.PartitionBy{At: p.currentOffset()}
	p.next()
	p.expect(kwBy)
	if !collection || p.k != '(' {
		b.Strategy = p.colID()
	}
	p.expect('(')
	b.Parts = p.indexParts()
	p.expect(')')
	return b
}

// startsTableConstraint reports whether a table's constraint comes next.
func (p *parser) startsTableConstraint() bool {
	switch p.k {
	case kwConstraint, kwCheck, kwUnique, kwPrimary, kwForeign:
		return true
	case kwExclude:
		return p.peek(1) == '(' || p.peek(1) == kwUsing
	}
	return false
}

// tableElement reads a column, a constraint or LIKE.
func (p *parser) tableElement(s *ast.CreateTable) {
	switch {
	case p.k == kwLike:
		l := ast.TableLike{At: p.currentOffset()}
		p.next()
		l.Table = p.parseName()
		for p.k == kwIncluding || p.k == kwExcluding {
			word := p.consume()
			switch p.k {
			case kwComments, kwCompression, kwConstraints, kwDefaults, kwIdentity, kwGenerated, kwIndexes,
				kwStatistics, kwStorage, kwAll:
				l.Options = append(l.Options, joinUpper(word, p.consume()))
			default:
				p.reportUnexpected()
			}
		}
		s.Likes = append(s.Likes, l)
	case p.startsTableConstraint():
		s.Constraints = append(s.Constraints, p.tableConstraint())
	default:
		s.Columns = append(s.Columns, p.columnDef())
	}
}

// columnDef reads a column's definition.
func (p *parser) columnDef() ast.ColumnDef {
	d := ast.ColumnDef{At: p.currentOffset(), Name: p.colID()}
	d.Type = p.typeName()
	d.Tag = p.acceptWord("tag")
	if p.k == kwStorage && p.peek(1).isColID() {
		p.next()
		d.Storage = p.colID()
	}
	if p.k == kwCompression {
		p.next()
		if p.k == kwDefault {
			d.Compression = p.consume()
		} else {
			d.Compression = p.colID()
		}
	}
	if p.k == kwOptions && p.peek(1) == '(' {
		p.next()
		p.skipParens()
	}
	p.columnConstraints(&d)
	return d
}

// columnConstraints reads a column's constraints and COLLATE.
func (p *parser) columnConstraints(d *ast.ColumnDef) {
	for p.failed == nil {
		c := ast.Constraint{At: p.currentOffset()}
		if p.k == kwCollate {
			p.next()
			n := p.anyName()
			if d.Collation != nil {
				p.errorAt(c.At, dberr.SyntaxError, "multiple COLLATE clauses not allowed")
			}
			n.At = c.At // errors point at the whole clause
			d.Collation = &n
			continue
		}
		named := p.accept(kwConstraint)
		if named {
			c.Name = p.colID()
		}
		if !named && p.constraintAttribute(d) {
			continue
		}
		if !p.columnConstraint(&c) {
			if named {
				p.reportUnexpected()
			}
			return
		}
		d.Constraints = append(d.Constraints, c)
	}
}

// constraintAttribute reads an attribute such as DEFERRABLE, which applies to the preceding
// constraint.
func (p *parser) constraintAttribute(d *ast.ColumnDef) bool {
	var last ast.Constraint
	c := &last
	if n := len(d.Constraints); n > 0 {
		c = &d.Constraints[n-1]
	}
	at := p.currentOffset()
	switch {
	case p.k == kwDeferrable:
		p.next()
		c.Deferrable = true
	case p.k == kwNot && p.peek(1) == kwDeferrable:
		p.next()
		p.next()
		c.NotDeferrable = true
	case p.k == kwInitially:
		p.next()
		if c.InitiallyDeferred = p.accept(kwDeferred); !c.InitiallyDeferred {
			p.expect(kwImmediate)
		}
		c.Deferrable = c.Deferrable || c.InitiallyDeferred
	default:
		return false
	}
	if c == &last || c.Kind != ast.ForeignKey && c.Kind != ast.UniqueConstraint && c.Kind != ast.PrimaryKey && c.Kind != ast.ExcludeConstraint {
		p.errorAt(at, dberr.SyntaxError, "misplaced %s clause",
			strings.ToUpper(strings.Join(strings.Fields(p.text[at:p.prevEnd()]), " ")))
	}
	return true
}

// columnConstraint reads one column constraint (ColConstraintElem in PostgreSQL's grammar).
func (p *parser) columnConstraint(c *ast.Constraint) bool {
	switch p.k {
	case kwNot:
		if p.peek(1) != kwNull {
			p.next()
			p.reportUnexpected()
			return false
		}
		p.next()
		p.next()
		c.Kind = ast.NotNullConstraint
	case kwNull:
		p.next()
		c.Kind = ast.NullConstraint
	case kwUnique:
		p.next()
		c.Kind = ast.UniqueConstraint
		c.NullsNotDistinct = p.nullsNotDistinct()
		p.indexOptions(c)
	case kwPrimary:
		p.next()
		p.expect(kwKey)
		c.Kind = ast.PrimaryKey
		p.indexOptions(c)
	case kwCheck:
		p.next()
		c.Kind = ast.CheckConstraint
		p.expect('(')
		c.Expr = p.parseExpr()
		p.expect(')')
		if p.accept2(kwNo, kwInherit) {
			c.NoInherit = true
		}
	case kwDefault:
		p.next()
		c.Kind = ast.DefaultConstraint
		c.Expr = p.bExpr()
	case kwGenerated:
		p.parseGenerated(c)
	case kwReferences:
		c.Kind = ast.ForeignKey
		c.Foreign = p.parseReferences()
	default:
		return false
	}
	return true
}

// parseGenerated reads GENERATED.
func (p *parser) parseGenerated(c *ast.Constraint) {
	p.next()
	at := p.currentOffset()
	c.Always = p.parseAlwaysOrByDefault()
	p.expect(kwAs)
	if p.accept(kwIdentity) {
		c.Kind = ast.IdentityConstraint
		c.Seq = p.identitySequence()
		return
	}
	c.Kind = ast.GeneratedConstraint
	p.expect('(')
	c.Expr = p.parseExpr()
	p.expect(')')
	p.expect(kwStored)
	if !c.Always {
		p.errorAt(at, dberr.SyntaxError, "for a generated column, GENERATED ALWAYS must be specified")
	}
}

// indexOptions reads WITH (...) and USING INDEX TABLESPACE of a constraint's index.
func (p *parser) indexOptions(c *ast.Constraint) {
	if p.k == kwWith && p.peek(1) == '(' {
		p.next()
		c.With = p.relOptions()
	}
	if p.k == kwUsing && p.peek(1) == kwIndex && p.peek(2) == kwTablespace {
		p.next()
		p.next()
		p.next()
		p.colID()
	}
}

// parseReferences reads REFERENCES.
func (p *parser) parseReferences() *ast.References {
	r := &ast.References{At: p.currentOffset()}
	p.next()
	r.Table = p.parseName()
	r.Columns = p.optColumnList()
	if p.accept(kwMatch) {
		switch p.k {
		case kwFull, kwPartial, kwSimple:
			at := p.currentOffset()
			if r.Match = joinUpper(p.consume()); r.Match == "PARTIAL" {
				p.errorAt(at, dberr.FeatureNotSupported, "MATCH PARTIAL not yet implemented")
			}
		default:
			p.reportUnexpected()
		}
	}
	for p.k == kwOn && p.failed == nil {
		p.next()
		update := p.accept(kwUpdate)
		if !update {
			p.expect(kwDelete)
		}
		action, columns := p.keyAction()
		if update {
			r.OnUpdate = action
		} else {
			r.OnDelete, r.SetColumn = action, columns
		}
	}
	return r
}

// keyAction reads a referential action.
func (p *parser) keyAction() (string, []string) {
	switch {
	case p.accept(kwNo):
		p.expect(kwAction)
		return "NO ACTION", nil
	case p.accept(kwRestrict):
		return "RESTRICT", nil
	case p.accept(kwCascade):
		return "CASCADE", nil
	}
	p.expect(kwSet)
	if p.accept(kwNull) {
		return "SET NULL", p.optColumnList()
	}
	p.expect(kwDefault)
	return "SET DEFAULT", p.optColumnList()
}

// tableConstraint reads a table's constraint.
func (p *parser) tableConstraint() ast.Constraint {
	c := ast.Constraint{At: p.currentOffset()}
	if p.accept(kwConstraint) {
		c.Name = p.colID()
	}
	switch p.k {
	case kwCheck:
		p.next()
		c.Kind = ast.CheckConstraint
		p.expect('(')
		c.Expr = p.parseExpr()
		p.expect(')')
	case kwUnique, kwPrimary:
		if c.Kind = ast.UniqueConstraint; p.k == kwPrimary {
			c.Kind = ast.PrimaryKey
			p.next()
			p.expect(kwKey)
		} else {
			p.next()
			c.NullsNotDistinct = p.nullsNotDistinct()
		}
		if p.accept2(kwUsing, kwIndex) {
			c.UsingIndex = p.colID()
			break
		}
		c.Columns = p.columnList()
		if p.accept(kwInclude) {
			c.Include = p.columnList()
		}
		p.indexOptions(&c)
	case kwForeign:
		p.next()
		p.expect(kwKey)
		c.Kind = ast.ForeignKey
		c.Columns = p.columnList()
		if p.k != kwReferences {
			p.reportUnexpected()
			return c
		}
		c.Foreign = p.parseReferences()
	case kwExclude:
		p.parseExclude(&c)
	default:
		p.reportUnexpected()
	}
	p.constraintTail(&c)
	return c
}

// parseExclude reads EXCLUDE.
func (p *parser) parseExclude(c *ast.Constraint) {
	p.next()
	c.Kind = ast.ExcludeConstraint
	if p.accept(kwUsing) {
		p.colID()
	}
	p.expect('(')
	for {
		e := ast.ExcludePart{IndexPart: p.indexPart()}
		p.expect(kwWith)
		if p.k == kwOperator {
			e.With = p.operatorName()
		} else {
			e.With = p.anyOperator()
		}
		c.Exclude = append(c.Exclude, e)
		if !p.accept(',') {
			break
		}
	}
	p.expect(')')
	if p.accept(kwInclude) {
		c.Include = p.columnList()
	}
	p.indexOptions(c)
	if p.accept(kwWhere) {
		p.expect('(')
		c.Expr = p.parseExpr()
		p.expect(')')
	}
}

// constraintTail reads DEFERRABLE, NOT VALID and the like.
func (p *parser) constraintTail(c *ast.Constraint) {
	for p.failed == nil {
		switch {
		case p.k == kwDeferrable:
			p.next()
			c.Deferrable = true
		case p.accept2(kwNot, kwDeferrable):
			c.NotDeferrable = true
		case p.accept2(kwNot, kwValid):
			c.NotValid = true
		case p.accept2(kwNo, kwInherit):
			c.NoInherit = true
		case p.k == kwInitially:
			at := p.currentOffset()
			p.next()
			if c.InitiallyDeferred = p.accept(kwDeferred); !c.InitiallyDeferred {
				p.expect(kwImmediate)
			}
			if c.InitiallyDeferred && c.NotDeferrable {
				p.errorAt(at, dberr.SyntaxError, "constraint declared INITIALLY DEFERRED must be DEFERRABLE")
			}
			c.Deferrable = c.Deferrable || c.InitiallyDeferred
		default:
			return
		}
	}
}
