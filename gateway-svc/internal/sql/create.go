package sql

import (
	"strings"

	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
)

// parseCreate reads CREATE.
func (p *parser) parseCreate() ast.Stmt {
	at := p.currentOffset()
	p.next()
	replace := false
	if p.k == kwOr {
		p.next()
		p.expect(kwReplace)
		replace = true
	}
	if replace {
		return p.createReplaceable(at)
	}
	persistence := p.parsePersistence()
	if p.acceptPropertyGraph() {
		return p.createGraph(at, persistence)
	}
	switch p.k {
	case kwTable:
		return p.createTable(at, persistence, false)
	case kwView, kwRecursive:
		return p.createView(at, persistence, false)
	case kwSequence:
		p.next()
		s := &ast.CreateSequence{At: at, Persistence: persistence}
		s.IfNotExists = p.ifNotExists()
		s.Name = p.parseName()
		s.Options = p.sequenceOptions()
		return s
	}
	if persistence != ast.Permanent {
		if p.k == kwMaterialized {
			return p.materializedView(at, persistence)
		}
		p.reportUnexpected()
		return nil
	}
	switch p.k {
	case kwUnique:
		p.next()
		return p.createIndex(at, true)
	case kwIndex:
		return p.createIndex(at, false)
	case kwMaterialized:
		return p.materializedView(at, ast.Permanent)
	case kwSchema:
		return p.createSchema(at)
	case kwType:
		return p.createType(at)
	case kwUser:
		if p.peek(1) == kwMapping {
			return p.skipUnsupported(at, "CREATE USER MAPPING")
		}
		p.next()
		return p.createRole(at, "USER")
	case kwRole:
		p.next()
		return p.createRole(at, "ROLE")
	case kwGroup:
		p.next()
		return p.createRole(at, "GROUP")
	case kwFunction, kwProcedure:
		return p.createRoutine(at, false)
	case kwAggregate:
		return p.createAggregate(at, false)
	case kwRule, kwLanguage, kwTrusted, kwProcedural,
		kwTransform:
		return p.createReplaceable(at)
	case kwTrigger, kwConstraint:
		return p.createTrigger(at, false)
	case kwExtension:
		return p.installExtension(at)
	case kwDomain:
		return p.createDomain(at)
	case kwPolicy:
		return p.createPolicy(at)
	case kwCast, kwOperator, kwConversion, kwDefault, kwCollation, kwDatabase, kwTablespace,
		kwForeign, kwServer, kwPublication, kwSubscription, kwStatistics, kwText, kwAccess, kwEvent:
		return p.skipUnsupported(at, "CREATE "+p.objectWords())
	}
	return p.createNodeDBObject(at)
}

// parsePersistence reads TEMPORARY, UNLOGGED and the like.
func (p *parser) parsePersistence() ast.Persistence {
	switch p.k {
	case kwLocal, kwGlobal:
		p.next()
		if p.k != kwTemp && p.k != kwTemporary {
			p.reportUnexpected()
		}
		p.next()
		return ast.Temporary
	case kwTemp, kwTemporary:
		p.next()
		return ast.Temporary
	case kwUnlogged:
		p.next()
		return ast.Unlogged
	}
	return ast.Permanent
}

// createReplaceable reads what may follow CREATE OR REPLACE.
func (p *parser) createReplaceable(at ast.At) ast.Stmt {
	if p.acceptWord("schedule") {
		return p.createSchedule(at, true)
	}
	persistence := p.parsePersistence()
	switch p.k {
	case kwView, kwRecursive:
		return p.createView(at, persistence, true)
	case kwTrigger, kwConstraint:
		if persistence == ast.Permanent {
			return p.createTrigger(at, true)
		}
	case kwFunction, kwProcedure:
		if persistence == ast.Permanent {
			return p.createRoutine(at, true)
		}
	case kwAggregate:
		if persistence == ast.Permanent {
			return p.createAggregate(at, true)
		}
	case kwRule, kwLanguage, kwTrusted, kwProcedural, kwTransform:
		if persistence == ast.Permanent {
			return p.unsupportedBody(at, "CREATE "+p.objectWords())
		}
	}
	p.reportUnexpected()
	return nil
}

// objectWords returns, in upper case, the object type that starts at the current token. It consumes
// nothing.
func (p *parser) objectWords() string {
	first := p.tok().str
	two := func(second kind) bool { return p.peek(1) == second }
	switch p.k {
	case kwAccess:
		return "ACCESS METHOD"
	case kwEvent:
		return "EVENT TRIGGER"
	case kwTrusted, kwProcedural:
		return "LANGUAGE"
	case kwDefault:
		return "CONVERSION"
	case kwForeign:
		if two(kwTable) {
			return "FOREIGN TABLE"
		}
		return "FOREIGN DATA WRAPPER"
	case kwMaterialized:
		return "MATERIALIZED VIEW"
	case kwOperator:
		if two(kwClass) {
			return "OPERATOR CLASS"
		}
		if two(kwFamily) {
			return "OPERATOR FAMILY"
		}
	case kwText:
		if two(kwSearch) && p.peek(2).isLabel() {
			return joinUpper("text search", p.toks[p.i+2].str)
		}
	}
	return strings.ToUpper(first)
}

// createNodeDBObject reads the CREATE statements that are specific to NodeDB.
func (p *parser) createNodeDBObject(at ast.At) ast.Stmt {
	if s := p.createLogin(at); s != nil {
		return s
	}
	if p.acceptWord("alert") {
		return p.createAlert(at)
	}
	if p.acceptWord("schedule") {
		return p.createSchedule(at, false)
	}
	if p.acceptChangeStream() {
		return p.createStream(at)
	}
	if p.acceptConsumerGroup() {
		return p.createGroup(at)
	}
	if p.acceptRetentionPolicy() {
		return p.createRetentionPolicy(at)
	}
	t := p.tok()
	if t.quoted || !p.k.isLabel() {
		p.reportUnexpected()
		return nil
	}
	two := func(second string) bool { return p.i+1 < len(p.toks) && p.toks[p.i+1].str == second }
	switch t.str {
	case "collection":
		return p.createTable(at, ast.Permanent, true)
	case "timeseries":
		return p.createTimeSeries(at)
	case "topic":
		p.next()
		return p.createTopic(at)
	}
	for _, pair := range [...][2]string{{"vector", "index"}, {"search", "index"}} {
		if t.str == pair[0] && two(pair[1]) {
			return p.unsupportedBody(at, "CREATE "+joinUpper(pair[0], pair[1]))
		}
	}
	p.reportUnexpected()
	return nil
}

// createView reads CREATE VIEW.
func (p *parser) createView(at ast.At, persistence ast.Persistence, replace bool) ast.Stmt {
	s := &ast.CreateView{At: at, Persistence: persistence, Replace: replace}
	s.Recursive = p.accept(kwRecursive)
	p.expect(kwView)
	s.Name = p.parseName()
	if s.Columns = p.optColumnList(); s.Recursive && s.Columns == nil {
		p.reportUnexpected()
	}
	if p.accept(kwWith) {
		s.With = p.relOptions()
	}
	p.expect(kwAs)
	s.Query = p.parseQuery()
	if p.accept(kwWith) {
		s.CheckOption = "CASCADED"
		if p.accept(kwLocal) {
			s.CheckOption = "LOCAL"
		} else {
			p.accept(kwCascaded)
		}
		p.expect(kwCheck)
		p.expect(kwOption)
	}
	return s
}

// materializedView reads CREATE MATERIALIZED VIEW.
func (p *parser) materializedView(at ast.At, persistence ast.Persistence) ast.Stmt {
	p.next()
	p.expect(kwView)
	s := &ast.CreateTableAs{At: at, Materialized: true, Persistence: persistence}
	s.IfNotExists = p.ifNotExists()
	s.Name = p.parseName()
	s.Columns = p.optColumnList()
	if s.Streaming = p.isWord(0, "streaming"); s.Streaming {
		p.next()
	}
	p.tableAsTail(s)
	return s
}

// tableAsTail reads the part of CREATE TABLE AS that follows the column names.
func (p *parser) tableAsTail(s *ast.CreateTableAs) {
	if p.accept(kwUsing) {
		s.Using = p.colID()
	}
	s.With = p.withOptions()
	if !s.Materialized {
		s.OnCommit = p.onCommit()
	}
	if p.accept(kwTablespace) {
		s.Tablespace = p.colID()
	}
	p.expect(kwAs)
	if p.k == kwExecute && !s.Materialized {
		s.Query = p.parseExecute()
	} else {
		s.Query = p.parseQuery()
	}
	if p.accept(kwWith) {
		s.WithNoData = p.accept(kwNo)
		p.expect(kwData)
	}
}

// withOptions reads WITH (...) or WITHOUT OIDS.
func (p *parser) withOptions() []ast.Option {
	switch {
	case p.k == kwWith && p.peek(1) == '(':
		p.next()
		return p.relOptions()
	case p.k == kwWithout && p.peek(1) == kwOids:
		p.next()
		p.next()
	}
	return nil
}

// onCommit reads ON COMMIT.
func (p *parser) onCommit() string {
	if !p.accept(kwOn) {
		return ""
	}
	p.expect(kwCommit)
	switch p.k {
	case kwDrop:
		p.next()
		return "DROP"
	case kwDelete, kwPreserve:
		what := joinUpper(p.consume())
		p.expect(kwRows)
		return what + " ROWS"
	}
	p.reportUnexpected()
	return ""
}

// createIndex reads CREATE INDEX.
func (p *parser) createIndex(at ast.At, unique bool) ast.Stmt {
	s := &ast.CreateIndex{At: at, Unique: unique}
	p.expect(kwIndex)
	s.Concurrently = p.accept(kwConcurrently)
	if s.IfNotExists = p.ifNotExists(); s.IfNotExists || p.k != kwOn {
		s.Name = p.colID()
	}
	p.expect(kwOn)
	t := p.parseRelation()
	s.Table, s.Only = t.Name, t.Only
	if p.accept(kwUsing) {
		s.Using = p.colID()
	}
	p.expect('(')
	s.Parts = p.indexParts()
	p.expect(')')
	if p.accept(kwInclude) {
		p.expect('(')
		s.Include = p.indexParts()
		p.expect(')')
	}
	s.NullsNotDistinct = p.nullsNotDistinct()
	if p.accept(kwWith) {
		s.With = p.relOptions()
	}
	if p.accept(kwTablespace) {
		s.Tablespace = p.colID()
	}
	if p.accept(kwWhere) {
		s.Where = p.parseExpr()
	}
	return s
}

// nullsNotDistinct reads NULLS [NOT] DISTINCT.
func (p *parser) nullsNotDistinct() bool {
	if p.k != kwNulls {
		return false
	}
	p.next()
	not := p.accept(kwNot)
	p.expect(kwDistinct)
	return not
}

// indexParts reads an index's list of parts.
func (p *parser) indexParts() []ast.IndexPart {
	list := []ast.IndexPart{p.indexPart()}
	for p.accept(',') {
		list = append(list, p.indexPart())
	}
	return list
}

func (p *parser) indexPart() ast.IndexPart {
	i := ast.IndexPart{At: p.currentOffset()}
	switch {
	case p.k == '(':
		p.next()
		i.Expr = p.parseExpr()
		p.expect(')')
	case p.isFunction():
		i.Expr = p.parseWindowlessCall()
	default:
		i.Column = p.colID()
	}
	if p.accept(kwCollate) {
		n := p.anyName()
		i.Collation = &n
	}
	if p.accept(kwUsing) {
		n := p.anyName()
		i.OpClass = &n
	} else if p.k.isColID() && p.k != kwNulls {
		n := p.anyName()
		i.OpClass = &n
		if p.k == '(' {
			i.OpOptions = p.relOptions()
		}
	}
	if i.Asc = p.accept(kwAsc); !i.Asc {
		i.Desc = p.accept(kwDesc)
	}
	i.Nulls = p.nullsOrder()
	return i
}

// createSchema reads CREATE SCHEMA.
func (p *parser) createSchema(at ast.At) ast.Stmt {
	p.next()
	s := &ast.CreateSchema{At: at}
	s.IfNotExists = p.ifNotExists()
	if p.k != kwAuthorization {
		s.Name = p.colID()
	}
	if p.accept(kwAuthorization) {
		s.Authorization = p.parseRole()
	}
	for p.k == kwCreate || p.k == kwGrant {
		elementAt := p.currentOffset()
		s.Elements = append(s.Elements, p.parseStatement())
		if s.IfNotExists && p.failed == nil {
			p.errorAt(elementAt, dberr.FeatureNotSupported, "CREATE SCHEMA IF NOT EXISTS cannot include schema elements")
		}
	}
	return s
}

// createType reads CREATE TYPE.
func (p *parser) createType(at ast.At) ast.Stmt {
	p.next()
	s := &ast.CreateEnum{At: at, Name: p.anyName()}
	if p.accept2(kwAs, '(') {
		return p.parseComposite(at, s.Name)
	}
	if !p.accept2(kwAs, kwEnum) {
		return p.skipUnsupported(at, "CREATE TYPE")
	}
	p.expect('(')
	for p.k != ')' {
		s.Labels = append(s.Labels, p.parseString())
		if !p.accept(',') {
			break
		}
		if p.k == ')' {
			p.reportUnexpected()
		}
	}
	p.expect(')')
	return s
}
