package sql

import "nodedb.internal/gateway-svc/internal/sql/ast"

// parseDrop reads DROP.
func (p *parser) parseDrop() ast.Stmt {
	at := p.currentOffset()
	p.next()
	s := &ast.Drop{At: at}
	switch p.k {
	case kwTable, kwView, kwSequence, kwSchema, kwType, kwDomain, kwCollation, kwConversion, kwStatistics, kwExtension:
		s.Type = ast.ObjectType(joinUpper(p.consume()))
	case kwIndex:
		p.next()
		s.Type = "INDEX"
		s.Concurrently = p.accept(kwConcurrently)
	case kwMaterialized:
		p.next()
		p.expect(kwView)
		s.Type = "MATERIALIZED VIEW"
	case kwForeign:
		if p.peek(1) != kwTable {
			return p.skipUnsupported(at, "DROP FOREIGN DATA WRAPPER")
		}
		p.next()
		p.next()
		s.Type = "FOREIGN TABLE"
	case kwTrigger:
		return p.dropTrigger(at)
	case kwPolicy:
		return p.dropPolicy(at)
	case kwUser, kwRole, kwGroup:
		if p.peek(1) == kwMapping {
			return p.skipUnsupported(at, "DROP USER MAPPING")
		}
		r := &ast.DropRole{At: at, Kind: joinUpper(p.consume())}
		r.IfExists = p.ifExists()
		r.Names = p.parseRoles()
		return r
	case kwOwned:
		return p.dropOwned(at)
	case kwFunction, kwProcedure, kwRoutine, kwAggregate:
		return p.dropRoutine(at)
	case kwRule, kwLanguage, kwProcedural, kwCast,
		kwOperator, kwDatabase, kwTablespace, kwServer, kwPublication, kwSubscription, kwText, kwAccess,
		kwEvent, kwTransform:
		return p.skipUnsupported(at, "DROP "+p.objectWords())
	default:
		if p.acceptPropertyGraph() {
			s.Type = ast.PropertyGraph
			break
		}
		if p.acceptWord("alert") {
			s.Type = ast.Alert
			break
		}
		if p.acceptChangeStream() {
			s.Type = ast.ChangeStream
			break
		}
		if p.acceptConsumerGroup() {
			return p.dropGroup(at)
		}
		if p.acceptWord("topic") {
			s.Type = ast.Topic
			break
		}
		if p.acceptWord("timeseries") {
			s.Type = "TIMESERIES"
			break
		}
		if p.acceptCollection() {
			s.Type = "COLLECTION"
			break
		}
		return p.dropNodeDBObject(at)
	}
	s.IfExists = p.ifExists()
	s.Names = p.parseNames()
	s.Cascade = p.parseCascade()
	return s
}

// dropNodeDBObject reads the DROP statements that are specific to NodeDB.
func (p *parser) dropNodeDBObject(at ast.At) ast.Stmt {
	if s := p.dropLogin(at); s != nil {
		return s
	}
	if p.acceptWord("schedule") {
		return p.dropSchedule(at)
	}
	if p.acceptDeadLetters() {
		return p.dropDeadLetters(at)
	}
	if p.acceptRetentionPolicy() {
		return p.dropRetentionPolicy(at)
	}
	t := p.tok()
	if !t.quoted && p.k.isLabel() {
		switch t.str {
		case "vector", "search":
			if p.peek(1).isLabel() {
				return p.skipUnsupported(at, joinUpper("drop", t.str, p.toks[p.i+1].str))
			}
		}
	}
	p.reportUnexpected()
	return nil
}

// parseComment reads COMMENT ON.
func (p *parser) parseComment() ast.Stmt {
	at := p.currentOffset()
	p.next()
	p.expect(kwOn)
	s := &ast.Comment{At: at}
	switch p.k {
	case kwTable, kwView, kwIndex, kwSequence, kwSchema, kwType, kwDomain, kwDatabase, kwRole, kwExtension,
		kwCollation, kwConversion, kwStatistics, kwTablespace, kwPublication, kwSubscription, kwServer:
		s.Type = ast.ObjectType(joinUpper(p.consume()))
		s.Name = p.parseName()
	case kwMaterialized:
		p.next()
		p.expect(kwView)
		s.Type, s.Name = "MATERIALIZED VIEW", p.parseName()
	case kwColumn:
		p.next()
		s.Type = "COLUMN"
		n := p.parseName()
		s.Name = ast.Name{At: n.At, Schema: n.Catalog, Name: n.Schema}
		if s.Sub = n.Name; n.Schema == "" {
			s.Name.Name = "" // a column without a table, which the planner rejects
		}
		if p.k == '.' {
			p.next()
			s.Name, s.Sub = n, p.colLabel()
		}
	case kwConstraint, kwTrigger, kwRule, kwPolicy:
		s.Type = ast.ObjectType(joinUpper(p.consume()))
		s.Sub = p.colID()
		p.expect(kwOn)
		if p.k == kwDomain && p.peek(1) != kwIs && s.Type == "CONSTRAINT" {
			s.Type = ast.ObjectType(joinUpper(p.consume()))
		}
		s.Name = p.parseName()
	case kwFunction, kwProcedure, kwRoutine, kwAggregate:
		return p.commentOnRoutine(at)
	case kwLanguage, kwProcedural, kwCast, kwOperator, kwText,
		kwAccess, kwEvent, kwTransform, kwForeign, kwLarge:
		return p.skipUnsupported(at, "COMMENT ON "+p.objectWords())
	default:
		switch {
		case p.acceptPropertyGraph():
			s.Type = ast.PropertyGraph
		case p.acceptWord("alert"):
			s.Type = ast.Alert
		case p.acceptChangeStream():
			s.Type = ast.ChangeStream
		case p.acceptCollection():
			s.Type = "COLLECTION"
		default:
			p.reportUnexpected()
			return nil
		}
		s.Name = p.parseName()
	}
	p.expect(kwIs)
	if s.IsNull = p.accept(kwNull); !s.IsNull {
		s.Text = p.parseString()
	}
	return s
}

// parseRefresh reads REFRESH MATERIALIZED VIEW.
func (p *parser) parseRefresh() ast.Stmt {
	s := &ast.Refresh{At: p.currentOffset()}
	p.next()
	p.expect(kwMaterialized)
	p.expect(kwView)
	s.Concurrently = p.accept(kwConcurrently)
	s.Name = p.parseName()
	if s.Rebuild = p.isWord(0, "rebuild"); s.Rebuild {
		p.next()
	} else if p.accept(kwWith) {
		s.WithNoData = p.accept(kwNo)
		p.expect(kwData)
	}
	return s
}
