package sql

import "nodedb.internal/gateway-svc/internal/sql/ast"

// createSchedule parses what follows CREATE [OR REPLACE] SCHEDULE.
func (p *parser) createSchedule(at ast.At, replace bool) ast.Stmt {
	s := &ast.CreateSchedule{At: at, Replace: replace, IfNotExists: !replace && p.ifNotExists()}
	s.Name = p.colID()
	if !p.acceptWord("cron") {
		p.reportUnexpected()
	}
	s.Expression = new(p.parseString())
	s.Options = p.withOptions()
	p.expect(kwAs)
	s.Command = new(p.scheduleCommand())
	return s
}

// scheduleCommand parses a string, BEGIN [ATOMIC] statements END, or one statement. It returns the SQL.
func (p *parser) scheduleCommand() string {
	if p.k == tString {
		return p.parseString()
	}
	if !p.accept(kwBegin) {
		start := p.currentOffset()
		p.parseStatement()
		return p.textSince(start)
	}
	p.accept(kwAtomic)
	start, text := p.currentOffset(), ""
	for p.failed == nil && !p.accept(kwEnd) {
		p.parseStatement()
		text = p.textSince(start)
		if p.k == ';' && p.i == len(p.toks)-1 {
			p.lexMore()
		}
		p.expect(';')
	}
	return text
}

// textSince returns the text from an offset to the end of the previous token.
func (p *parser) textSince(start ast.At) string {
	if p.failed != nil || p.prevEnd() < int(start) {
		return ""
	}
	return p.text[start:p.prevEnd()]
}

func (p *parser) scheduleRef() ast.ScheduleRef {
	if p.k == tInt {
		return ast.ScheduleRef{ID: p.signedInt()}
	}
	return ast.ScheduleRef{Name: p.colID()}
}

// alterSchedule parses what follows ALTER SCHEDULE.
func (p *parser) alterSchedule(at ast.At) ast.Stmt {
	s := &ast.AlterSchedule{At: at, IfExists: p.ifExists()}
	switch s.Schedule = p.scheduleRef(); {
	case p.acceptWord("cron"):
		s.Expression = new(p.parseString())
	case p.accept(kwAs):
		s.Command = new(p.scheduleCommand())
	case p.accept(kwSet):
		s.Options = p.relOptions()
	case p.acceptWord("pause"):
		s.Pause = true
	case p.acceptWord("resume"):
		s.Resume = true
	case p.accept2(kwRename, kwTo):
		s.RenameTo = p.colID()
	case p.accept2(kwOwner, kwTo):
		s.Owner = p.parseRole()
	default:
		p.reportUnexpected()
	}
	return s
}

// dropSchedule parses what follows DROP SCHEDULE.
func (p *parser) dropSchedule(at ast.At) ast.Stmt {
	s := &ast.DropSchedule{At: at, IfExists: p.ifExists()}
	s.Schedule = p.scheduleRef()
	p.parseCascade() // Nothing depends on a schedule.
	return s
}

// showSchedules parses what follows SHOW if it lists schedules, and otherwise returns nil.
func (p *parser) showSchedules(at ast.At) ast.Stmt {
	switch {
	case p.peek(1) == '.': // It is the name of a setting.
	case p.acceptWord("schedules"):
		return &ast.ShowSchedules{At: at}
	case p.acceptWord("schedule"):
		return &ast.ShowSchedules{At: at, Schedule: new(p.scheduleRef())}
	}
	return nil
}
