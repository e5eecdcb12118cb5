package sql

import (
	"slices"
	"strings"

	"nodedb.internal/gateway-svc/internal/sql/ast"
)

// withWebhook returns create, or a statement that also creates a webhook if the options of create ask
// for one. It removes the webhook's options from the list.
func withWebhook(create ast.Stmt, source ast.Name, options *[]ast.Option) ast.Stmt {
	s := &ast.CreateWithWebhook{At: source.At, Create: create, Source: source}
	*options = slices.DeleteFunc(*options, func(o ast.Option) bool {
		own := strings.HasPrefix(o.Name, "webhook_")
		if own {
			s.Options = append(s.Options, o)
		}
		return own
	})
	if s.Options == nil {
		return create
	}
	return s
}

// acceptDeadLetters consumes the words DEAD LETTERS if they come next.
func (p *parser) acceptDeadLetters() bool {
	return p.isWord(1, "letters") && p.acceptWord("dead") && p.acceptWord("letters")
}

// dropDeadLetters parses what follows DROP DEAD LETTERS.
func (p *parser) dropDeadLetters(at ast.At) ast.Stmt {
	p.expect(kwOf)
	s := &ast.DropDeadLetters{At: at, OfTrigger: p.accept(kwTrigger)}
	if !s.OfTrigger && (!p.acceptWord("consumer") || !p.accept(kwGroup)) {
		p.reportUnexpected()
	}
	s.Consumer, s.Source = p.policyName()
	for more := p.accept(kwAt); more && p.failed == nil; more = p.accept(',') {
		s.Positions = append(s.Positions, p.parseString())
	}
	return s
}

// showReactions parses the rest of SHOW ALERTS, SHOW ALERT, SHOW WEBHOOKS and SHOW DEAD LETTERS, which
// are short for queries of system views. It returns nil for any other SHOW.
func (p *parser) showReactions() ast.Stmt {
	switch {
	case p.peek(1) == '.': // It is the name of a setting.
	case p.acceptWord("alerts"):
		return selectSystemView("nodedb_alerts")
	case p.acceptWord("webhooks"):
		return selectSystemView("nodedb_webhooks")
	case p.acceptDeadLetters():
		return selectSystemView("nodedb_dead_letters")
	case p.acceptWord("alert"):
		q, n := selectSystemView("nodedb_alert_states"), p.parseName()
		if q.Where = columnEquals("alert", n.Name); n.Schema != "" {
			q.Where = &ast.And{At: -1, Args: []ast.Expr{q.Where, columnEquals("schema", n.Schema)}}
		}
		return q
	}
	return nil
}

func selectSystemView(name string) *ast.Select {
	return &ast.Select{
		Targets: []ast.Target{{At: -1, X: &ast.ColumnRef{At: -1, Star: true}}},
		From:    []ast.TableExpr{&ast.Table{At: -1, Name: ast.Name{At: -1, Schema: "pg_catalog", Name: name}}},
	}
}

func columnEquals(column, text string) ast.Expr {
	return &ast.Binary{
		At: -1, OpName: ast.OpName{Op: "="},
		L: &ast.ColumnRef{At: -1, Parts: []string{column}}, R: &ast.Literal{At: -1, Kind: ast.StringLiteral, Text: text},
	}
}
