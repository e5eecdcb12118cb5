package sql

import "nodedb.internal/gateway-svc/internal/sql/ast"

// acceptRetentionPolicy consumes the words RETENTION POLICY if they come next.
func (p *parser) acceptRetentionPolicy() bool {
	return p.peek(1) == kwPolicy && p.acceptWord("retention") && p.accept(kwPolicy)
}

// createRetentionPolicy parses what follows CREATE RETENTION POLICY.
func (p *parser) createRetentionPolicy(at ast.At) ast.Stmt {
	s := &ast.CreateRetentionPolicy{At: at, IfNotExists: p.ifNotExists()}
	s.Name, s.Table = p.policyName()
	if p.accept('(') {
		s.Column = p.colID()
		p.expect(')')
	}
	s.DropAfter = p.dropAfter()
	return s
}

// alterRetentionPolicy parses what follows ALTER RETENTION POLICY.
func (p *parser) alterRetentionPolicy(at ast.At) ast.Stmt {
	s := &ast.AlterRetentionPolicy{At: at}
	s.Name, s.Table = p.policyName()
	switch {
	case p.acceptWord("pause"):
		s.Pause = true
	case p.acceptWord("resume"):
		s.Resume = true
	case p.accept2(kwRename, kwTo):
		s.RenameTo = p.colID()
	default:
		s.DropAfter = p.dropAfter()
	}
	return s
}

// dropRetentionPolicy parses what follows DROP RETENTION POLICY.
func (p *parser) dropRetentionPolicy(at ast.At) ast.Stmt {
	s := &ast.DropRetentionPolicy{At: at, IfExists: p.ifExists()}
	s.Name, s.Table = p.policyName()
	p.parseCascade() // Nothing depends on a policy.
	return s
}

// dropAfter parses DROP AFTER [INTERVAL] 'text' and returns the text.
func (p *parser) dropAfter() string {
	p.expect(kwDrop)
	p.expect(kwAfter)
	p.accept(kwInterval)
	return p.parseString()
}
