package sql

import (
	"slices"
	"strconv"

	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
)

// createTrigger reads CREATE TRIGGER, starting at the word CONSTRAINT or TRIGGER.
func (p *parser) createTrigger(at ast.At, replace bool) ast.Stmt {
	s := &ast.CreateTrigger{At: at, Replace: replace}
	constraint := p.accept(kwConstraint)
	p.expect(kwTrigger)
	s.Name = p.colID()
	switch {
	case p.k == kwAfter, p.k == kwBefore && !constraint:
		s.Timing = joinUpper(p.consume())
	case !constraint && p.accept(kwInstead):
		p.expect(kwOf)
		s.Timing = "INSTEAD OF"
	default:
		p.reportUnexpected()
	}
	p.parseTriggerEvents(s)
	p.expect(kwOn)
	s.Table = p.parseName()
	if constraint {
		p.parseConstraintTriggerClauses(s)
	} else {
		p.parseTriggerClauses(s)
	}
	if p.accept(kwWhen) {
		p.expect('(')
		s.When = p.parseExpr()
		p.expect(')')
	}
	if p.accept(kwWith) {
		s.With = p.relOptions()
	}
	if p.k == kwAs {
		return p.unsupportedBody(at, "CREATE TRIGGER with a body instead of a function")
	}
	if p.expect(kwExecute); !p.accept(kwFunction) {
		p.expect(kwProcedure)
	}
	s.Function = p.parseName()
	p.expect('(')
	for more := p.k != ')'; more && p.failed == nil; more = p.accept(',') {
		s.Args = append(s.Args, p.parseTriggerArgument())
	}
	p.expect(')')
	return s
}

func (p *parser) parseTriggerEvents(s *ast.CreateTrigger) {
	for more := true; more && p.failed == nil; more = p.accept(kwOr) {
		if p.k != kwInsert && p.k != kwUpdate && p.k != kwDelete && p.k != kwTruncate {
			p.reportUnexpected()
			return
		}
		at, event := p.currentOffset(), joinUpper(p.consume())
		if event == "UPDATE" && p.accept(kwOf) {
			s.UpdateOf = p.colIDs()
		}
		if slices.Contains(s.Events, event) {
			p.errorAt(at, dberr.SyntaxError, "duplicate trigger events specified")
		}
		s.Events = append(s.Events, event)
	}
}

// parseTriggerClauses reads REFERENCING and FOR EACH.
func (p *parser) parseTriggerClauses(s *ast.CreateTrigger) {
	for more := p.accept(kwReferencing); more && p.failed == nil; more = p.k == kwOld || p.k == kwNew {
		var t ast.Transition
		if t.New = p.accept(kwNew); !t.New {
			p.expect(kwOld)
		}
		if t.Row = p.accept(kwRow); !t.Row {
			p.expect(kwTable)
		}
		p.accept(kwAs)
		t.Name = p.colID()
		s.Transitions = append(s.Transitions, t)
	}
	if p.accept(kwFor) {
		p.accept(kwEach)
		if s.ForEachRow = p.accept(kwRow); !s.ForEachRow {
			p.expect(kwStatement)
		}
	}
}

// parseConstraintTriggerClauses reads FROM, the deferral clauses and FOR EACH ROW.
func (p *parser) parseConstraintTriggerClauses(s *ast.CreateTrigger) {
	if p.accept(kwFrom) {
		s.From = new(p.parseName())
	}
	s.Constraint, s.ForEachRow = &ast.Constraint{At: p.currentOffset()}, true
	p.constraintTail(s.Constraint)
	p.expect(kwFor)
	p.expect(kwEach)
	p.expect(kwRow)
}

// parseTriggerArgument reads a number, a string or a word. A trigger function receives each as text.
func (p *parser) parseTriggerArgument() string {
	switch p.k {
	case tInt:
		defer p.next()
		return strconv.Itoa(int(p.tok().num))
	case tNumeric:
		return p.consume()
	case tString:
		return p.parseString()
	}
	return p.colLabel()
}

// alterTrigger reads ALTER TRIGGER, starting at the word TRIGGER. So does dropTrigger.
func (p *parser) alterTrigger(at ast.At) ast.Stmt {
	p.next()
	s := &ast.RenameTrigger{At: at}
	if s.Name, s.Table = p.policyName(); p.k == kwDepends || p.k == kwNo {
		return p.skipUnsupported(at, "ALTER TRIGGER ... DEPENDS ON EXTENSION")
	}
	if p.accept(kwRestart) {
		return &ast.RestartTrigger{At: at, Name: s.Name, Table: s.Table}
	}
	p.expect(kwRename)
	p.expect(kwTo)
	s.To = p.colID()
	return s
}

func (p *parser) dropTrigger(at ast.At) ast.Stmt {
	p.next()
	s := &ast.DropTrigger{At: at, IfExists: p.ifExists()}
	s.Name, s.Table = p.policyName()
	p.parseCascade() // nothing depends on a trigger
	return s
}

// parseTriggerMode reads ENABLE [REPLICA | ALWAYS] TRIGGER or DISABLE TRIGGER. It returns false for any
// other clause.
func (p *parser) parseTriggerMode(a *ast.AlterAction) bool {
	switch {
	case p.accept2(kwDisable, kwTrigger):
		a.Kind = ast.DisableTrigger
	case p.accept2(kwEnable, kwTrigger):
		a.Kind = ast.EnableTrigger
	case p.k == kwEnable && p.peek(2) == kwTrigger:
		p.next()
		if a.Kind = ast.EnableReplicaTrigger; !p.accept(kwReplica) {
			a.Kind = ast.EnableAlwaysTrigger
			p.expect(kwAlways)
		}
		p.next()
		a.Name = p.colID()
		return true
	default:
		return false
	}
	if p.k == kwAll || p.k == kwUser {
		a.Text = joinUpper(p.consume())
	} else {
		a.Name = p.colID()
	}
	return true
}
