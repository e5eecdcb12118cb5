package sql

import (
	"slices"
	"strings"

	"nodedb.internal/gateway-svc/internal/sql/ast"
)

// createAlert parses what follows CREATE ALERT.
func (p *parser) createAlert(at ast.At) ast.Stmt {
	s := &ast.CreateAlert{At: at, IfNotExists: p.ifNotExists()}
	if s.Name = p.parseName(); p.k != kwOn {
		p.reportUnexpected()
	}
	s.AlertClauses = p.alertClauses()
	return s
}

// alterAlert parses what follows ALTER ALERT.
func (p *parser) alterAlert(at ast.At) ast.Stmt {
	s := &ast.AlterAlert{At: at, IfExists: p.ifExists()}
	s.Name = p.parseName()
	switch start := p.i; {
	case p.accept2(kwRename, kwTo):
		return &ast.Rename{At: at, Type: ast.Alert, Name: s.Name, IfExists: s.IfExists, To: p.colID()}
	case p.k == kwOwner, p.k == kwSet && p.peek(1) == kwSchema:
		actions := []ast.AlterAction{p.alterAction(ast.Alert)}
		return &ast.AlterTable{At: at, Type: ast.Alert, Name: s.Name, IfExists: s.IfExists, Actions: actions}
	case p.acceptWord("pause"):
		s.Pause = true
	case p.acceptWord("resume"):
		s.Resume = true
	default:
		if s.AlertClauses = p.alertClauses(); p.i == start {
			p.reportUnexpected()
		}
	}
	return s
}

func (p *parser) alertClauses() (c ast.AlertClauses) {
	if p.accept(kwOn) {
		c.Rule = p.alertRule()
	}
	for {
		if c.For == "" && p.accept(kwFor) {
			c.For = p.alertInterval()
		} else if c.Every == "" && p.acceptWord("every") {
			c.Every = p.alertInterval()
		} else {
			break
		}
	}
	for more := p.accept(kwThen); more && p.failed == nil; more = p.accept(',') {
		if p.acceptWord("webhook") {
			c.Webhooks = append(c.Webhooks, p.alertWebhook())
		} else {
			p.expect(kwNotify)
			c.Channels = append(c.Channels, p.colID())
		}
	}
	return c
}

func (p *parser) alertRule() *ast.AlertRule {
	r := &ast.AlertRule{Table: p.parseName()}
	start := int(p.currentOffset())
	if p.accept(kwWhere) {
		r.Where = p.parseExpr()
	}
	p.expect(kwWhen)
	first := p.i
	if r.When = p.parseExpr(); p.failed == nil {
		// The planner edits the expressions of a view in place, so the value needs nodes of its own.
		p.i, p.k = first, p.toks[first].kind
		r.Value = comparedOperand(p.parseExpr())
	}
	if p.accept(kwOver) {
		if r.Over = p.alertInterval(); p.accept(kwUsing) {
			r.Using = p.colID()
		}
	}
	for more := p.accept2(kwGroup, kwBy); more && p.failed == nil; more = p.accept(',') {
		t := ast.Target{At: p.currentOffset(), X: p.parseExpr()}
		if p.accept(kwAs) {
			t.Name = p.colLabel()
		}
		r.GroupBy = append(r.GroupBy, t)
	}
	if p.failed == nil {
		r.Text = p.text[start:p.prevEnd()]
	}
	return r
}

// comparedOperand returns the first operand of a comparison that is not a constant, or nil.
func comparedOperand(e ast.Expr) ast.Expr {
	if b, ok := e.(*ast.Binary); ok && slices.Contains([]string{"<", "<=", "=", "<>", ">=", ">"}, b.Op) {
		for _, operand := range [...]ast.Expr{b.L, b.R} {
			if _, constant := operand.(*ast.Literal); !constant {
				return operand
			}
		}
	}
	return nil
}

// alertInterval parses [INTERVAL] 'text' and returns the text, which is not empty.
func (p *parser) alertInterval() string {
	if p.accept(kwInterval); p.k == tString && p.tok().str == "" {
		p.reportUnexpected()
	}
	return p.parseString()
}

// alertWebhook parses 'url' [WITH (options)], where the options may omit their prefix.
func (p *parser) alertWebhook() []ast.Option {
	options := []ast.Option{{At: p.currentOffset(), Name: "webhook_url", Value: p.stringLiteral()}}
	if p.accept(kwWith) {
		for _, o := range p.relOptions() {
			o.Name = "webhook_" + strings.TrimPrefix(o.Name, "webhook_")
			options = append(options, o)
		}
	}
	return options
}
