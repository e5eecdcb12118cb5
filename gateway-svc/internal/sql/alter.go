package sql

import "nodedb.internal/gateway-svc/internal/sql/ast"

// parseAlter reads ALTER.
func (p *parser) parseAlter() ast.Stmt {
	at := p.currentOffset()
	p.next()
	switch p.k {
	case kwTable, kwView, kwIndex, kwSequence:
		t := ast.ObjectType(joinUpper(p.consume()))
		return p.alterRelation(at, t)
	case kwMaterialized:
		p.next()
		p.expect(kwView)
		return p.alterRelation(at, "MATERIALIZED VIEW")
	case kwForeign:
		if p.peek(1) == kwTable {
			p.next()
			p.next()
			return p.alterRelation(at, "FOREIGN TABLE")
		}
	case kwUser:
		if p.peek(1) != kwMapping {
			p.next()
			return p.alterRole(at, "USER")
		}
	case kwRole:
		p.next()
		return p.alterRole(at, "ROLE")
	case kwGroup:
		p.next()
		return p.alterRole(at, "GROUP")
	case kwSchema:
		return p.alterSchema(at)
	case kwDatabase:
		t := ast.ObjectType(joinUpper(p.tok().str))
		if p.peek(2) == kwRename && p.peek(3) == kwTo {
			p.next()
			r := &ast.Rename{At: at, Type: t, Name: p.parseName()}
			p.next()
			p.next()
			r.To = p.colID()
			return r
		}
		if p.peek(2) == kwOwner && p.peek(3) == kwTo {
			p.next()
			s := &ast.AlterDatabase{At: at, Name: p.colID()}
			p.accept2(kwOwner, kwTo)
			s.Owner = p.parseRole()
			return s
		}
		return p.skipUnsupported(at, "ALTER "+string(t))
	case kwTrigger:
		return p.alterTrigger(at)
	case kwPolicy:
		return p.alterPolicy(at)
	case kwType, kwDomain:
		return p.alterUserType(at)
	case kwDefault:
		return p.alterDefaults(at)
	case kwFunction, kwProcedure, kwRoutine, kwAggregate:
		return p.alterRoutine(at)
	case kwRule, kwLanguage, kwProcedural, kwExtension,
		kwOperator, kwConversion, kwCollation, kwTablespace, kwServer, kwPublication,
		kwSubscription, kwStatistics, kwText, kwAccess, kwEvent, kwLarge, kwSystem:
	default:
		if p.acceptPropertyGraph() {
			return p.alterGraph(at)
		}
		if p.acceptWord("schedule") {
			return p.alterSchedule(at)
		}
		if p.acceptChangeStream() {
			return p.alterStream(at)
		}
		if p.acceptRetentionPolicy() {
			return p.alterRetentionPolicy(at)
		}
		if p.acceptWord("alert") {
			return p.alterAlert(at)
		}
		if p.acceptConsumerGroup() {
			return p.alterGroup(at)
		}
		if p.acceptWord("topic") {
			return p.alterRelation(at, ast.Topic)
		}
		if p.acceptWord("timeseries") {
			return p.alterRelation(at, "TIMESERIES")
		}
		if p.acceptCollection() {
			return p.alterRelation(at, "COLLECTION")
		}
		p.reportUnexpected()
		return nil
	}
	return p.skipUnsupported(at, "ALTER "+p.objectWords())
}

// alterRelation reads the rest of ALTER TABLE, VIEW, INDEX and similar statements, after the object
// type.
func (p *parser) alterRelation(at ast.At, t ast.ObjectType) ast.Stmt {
	if p.k == kwAll && p.peek(1) == kwIn {
		return p.skipUnsupported(at, "ALTER "+string(t)+" ALL IN TABLESPACE")
	}
	s := &ast.AlterTable{At: at, Type: t}
	s.IfExists = p.ifExists()
	if t == "SEQUENCE" {
		s.Name = p.parseName()
	} else {
		r := p.parseRelation()
		s.Name, s.Only = r.Name, r.Only
	}
	if p.k == kwRename {
		return p.parseRename(s)
	}
	if t == "SEQUENCE" && p.k != kwOwner && p.k != kwSet {
		q := &ast.AlterSequence{At: at, Name: s.Name, IfExists: s.IfExists}
		if q.Options = p.sequenceOptions(); q.Options == nil {
			p.reportUnexpected()
		}
		return q
	}
	for {
		s.Actions = append(s.Actions, p.alterAction(t))
		if !p.accept(',') {
			return s
		}
	}
}

// parseRename reads RENAME.
func (p *parser) parseRename(s *ast.AlterTable) ast.Stmt {
	r := &ast.Rename{At: s.At, Type: s.Type, Name: s.Name, IfExists: s.IfExists}
	p.next()
	switch {
	case p.k == kwTo, s.Type == "SEQUENCE":
	case p.k == kwConstraint:
		p.next()
		r.Constraint = p.colID()
	default:
		p.accept(kwColumn)
		r.Column = p.colID()
	}
	p.expect(kwTo)
	r.To = p.colID()
	return r
}

// alterAction reads one clause of ALTER TABLE.
func (p *parser) alterAction(t ast.ObjectType) ast.AlterAction {
	a := ast.AlterAction{At: p.currentOffset()}
	switch p.k {
	case kwAdd:
		p.next()
		p.alterAdd(&a)
	case kwDrop:
		p.next()
		p.alterDrop(&a)
	case kwAlter:
		p.next()
		p.alterColumn(&a)
	case kwOwner:
		p.next()
		p.expect(kwTo)
		a.Kind, a.Name = ast.OwnerTo, p.parseRole()
	case kwValidate:
		p.next()
		p.expect(kwConstraint)
		a.Kind, a.Name = ast.ValidateConstraint, p.colID()
	case kwSet:
		p.next()
		p.alterSet(&a)
	case kwReset:
		p.next()
		a.Kind, a.Options = ast.ResetOptions, p.relOptions()
	case kwEnable, kwDisable, kwForce, kwNo, kwCluster, kwInherit, kwAttach, kwDetach, kwReplica, kwOf, kwNot,
		kwDepends, kwOptions:
		if !p.rowSecurity(&a) && !p.parseTriggerMode(&a) {
			p.alterOther(&a)
		}
	default:
		p.reportUnexpected()
	}
	return a
}

// alterOther skips an ALTER action that NodeDB does not execute, and records its text.
func (p *parser) alterOther(a *ast.AlterAction) {
	start := p.tok().start
	switch {
	case p.k == kwReplica && p.peek(1) == kwIdentity:
		a.Kind = ast.ReplicaIdentity
		if p.peek(2) == kwUsing {
			p.next()
			p.next()
			p.next()
			p.expect(kwIndex)
			a.Name = p.colID()
		}
	case p.k == kwCluster, p.k == kwWithout, p.k == kwCompression, p.k == kwReset, p.k == '(':
		a.Kind = ast.Tune
	}
	for depth := 0; p.failed == nil; p.next() {
		switch p.k {
		case '(':
			depth++
		case ')':
			depth--
		case ',':
			if depth > 0 {
				continue
			}
		}
		if p.k == tEOF || p.k == ';' || p.k == ',' {
			break
		}
	}
	a.Text = p.text[start:max(int(start), p.prevEnd())]
}

// alterAdd reads ADD.
func (p *parser) alterAdd(a *ast.AlterAction) {
	if p.startsTableConstraint() {
		c := p.tableConstraint()
		a.Kind, a.Constraint, a.Name = ast.AddConstraint, &c, c.Name
		return
	}
	p.accept(kwColumn)
	a.Kind = ast.AddColumn
	a.IfNotExists = p.ifNotExists()
	d := p.columnDef()
	a.Column, a.Name = &d, d.Name
}

// alterDrop reads DROP.
func (p *parser) alterDrop(a *ast.AlterAction) {
	a.Kind = ast.DropColumn
	if p.accept(kwConstraint) {
		a.Kind = ast.DropConstraint
	} else {
		p.accept(kwColumn)
	}
	a.IfExists = p.ifExists()
	a.Name = p.colID()
	a.Cascade = p.parseCascade()
}

// alterSet reads a SET clause that applies to the whole table.
func (p *parser) alterSet(a *ast.AlterAction) {
	switch p.k {
	case '(':
		a.Kind, a.Options = ast.SetOptions, p.relOptions()
	case kwSchema:
		p.next()
		a.Kind, a.Name = ast.SetSchema, p.colID()
	case kwTablespace:
		p.next()
		a.Kind, a.Name = ast.SetTablespace, p.colID()
		p.accept(kwNowait)
	case kwLogged:
		p.next()
		a.Kind = ast.SetLogged
	case kwUnlogged:
		p.next()
		a.Kind = ast.SetUnlogged
	case kwWith, kwWithout, kwAccess:
		p.alterOther(a)
	default:
		p.reportUnexpected()
	}
}

// alterColumn reads ALTER [COLUMN] name ..., or ALTER CONSTRAINT.
func (p *parser) alterColumn(a *ast.AlterAction) {
	if p.k == kwConstraint {
		start := p.tok().start
		p.next()
		c := ast.Constraint{At: p.currentOffset(), Kind: ast.ForeignKey, Name: p.colID()}
		p.constraintTail(&c)
		a.Kind, a.Name, a.Constraint, a.Text = ast.AlterConstraint, c.Name, &c, p.text[start:p.prevEnd()]
		return
	}
	p.accept(kwColumn)
	if p.k == tInt {
		p.alterOther(a) // ALTER INDEX ... ALTER COLUMN n SET STATISTICS
		return
	}
	a.Name = p.colID()
	switch p.k {
	case kwDrop:
		p.next()
		switch {
		case p.accept(kwDefault):
			a.Kind = ast.DropDefault
		case p.accept2(kwNot, kwNull):
			a.Kind = ast.DropNotNull
		case p.k == kwIdentity || p.k == kwExpression:
			if a.Kind = ast.DropIdentity; p.k == kwExpression {
				a.Kind = ast.DropExpression
			}
			p.next()
			a.IfExists = p.ifExists()
		default:
			p.reportUnexpected()
		}
	case kwType:
		p.next()
		p.alterType(a)
	case kwAdd:
		p.next()
		c := ast.Constraint{At: p.currentOffset(), Kind: ast.IdentityConstraint}
		p.expect(kwGenerated)
		c.Always = p.parseAlwaysOrByDefault()
		p.expect(kwAs)
		p.expect(kwIdentity)
		c.Seq = p.identitySequence()
		a.Kind, a.Constraint = ast.AddIdentity, &c
	case kwSet:
		switch p.peek(1) {
		case kwGenerated, kwIncrement, kwMinvalue, kwMaxvalue, kwStart, kwCache, kwNo, kwCycle, kwSequence, kwOwned,
			kwAs, kwRestart, kwLogged, kwUnlogged:
			a.Kind, a.Seq = ast.SetIdentity, p.identityOptions()
			return
		}
		p.next()
		switch p.k {
		case kwDefault:
			p.next()
			a.Kind, a.Expr = ast.SetDefault, p.parseExpr()
		case kwNot:
			p.next()
			p.expect(kwNull)
			a.Kind = ast.SetNotNull
		case kwData:
			p.next()
			p.expect(kwType)
			p.alterType(a)
		case kwStatistics:
			p.next()
			at := p.currentOffset()
			a.Kind, a.Expr = ast.SetStatistics, &ast.Literal{At: at, Kind: ast.IntLiteral, Int: int32(p.signedInt())}
		case kwStorage:
			p.next()
			a.Kind, a.Text = ast.SetStorage, p.colID()
		case '(', kwCompression:
			p.alterOther(a)
		default:
			p.reportUnexpected()
		}
	case kwRestart:
		a.Kind, a.Seq = ast.SetIdentity, p.identityOptions()
	case kwReset, kwOptions:
		p.alterOther(a)
	default:
		p.reportUnexpected()
	}
}

// alterType reads the type of ALTER COLUMN TYPE.
func (p *parser) alterType(a *ast.AlterAction) {
	a.Kind = ast.SetType
	d := &ast.ColumnDef{At: p.currentOffset(), Name: a.Name, Type: p.typeName()}
	if p.accept(kwCollate) {
		n := p.anyName()
		d.Collation = &n
	}
	a.Column = d
	if p.accept(kwUsing) {
		a.Expr = p.parseExpr()
	}
}
