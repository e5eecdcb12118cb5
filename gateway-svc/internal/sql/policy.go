package sql

import (
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
)

// policyName reads name ON table, which names a policy or a trigger.
func (p *parser) policyName() (string, ast.Name) {
	name := p.colID()
	p.expect(kwOn)
	return name, p.parseName()
}

// createPolicy reads CREATE POLICY, starting at the word POLICY. So do alterPolicy and dropPolicy.
func (p *parser) createPolicy(at ast.At) ast.Stmt {
	p.next()
	s := &ast.CreatePolicy{At: at}
	s.Name, s.Table = p.policyName()
	if p.accept(kwAs) {
		at, word := p.currentOffset(), p.colID()
		if s.Restrictive = word == "restrictive"; !s.Restrictive && word != "permissive" && p.failed == nil {
			p.errorAt(at, dberr.SyntaxError, "unrecognized row security option \"%s\"", word)
		}
	}
	if p.accept(kwFor) && !p.accept(kwAll) {
		switch p.k {
		case kwSelect, kwInsert, kwUpdate, kwDelete:
			s.Command = joinUpper(p.consume())
		default:
			p.reportUnexpected()
		}
	}
	p.policyClauses(&s.PolicyClauses)
	return s
}

func (p *parser) alterPolicy(at ast.At) ast.Stmt {
	p.next()
	s := &ast.AlterPolicy{At: at}
	if s.Name, s.Table = p.policyName(); p.accept(kwRename) {
		p.expect(kwTo)
		s.RenameTo = p.colID()
	} else {
		p.policyClauses(&s.PolicyClauses)
	}
	return s
}

func (p *parser) dropPolicy(at ast.At) ast.Stmt {
	p.next()
	s := &ast.DropPolicy{At: at, IfExists: p.ifExists()}
	s.Name, s.Table = p.policyName()
	p.parseCascade() // nothing depends on a policy
	return s
}

func (p *parser) policyClauses(c *ast.PolicyClauses) {
	condition := func() ast.Expr {
		p.expect('(')
		x := p.parseExpr()
		p.expect(')')
		return x
	}
	if p.accept(kwTo) {
		c.Roles = p.parseRoles()
	}
	if p.accept(kwUsing) {
		c.Using = condition()
	}
	if p.accept(kwWith) {
		p.expect(kwCheck)
		c.Check = condition()
	}
}

// rowSecurity reads ENABLE, DISABLE, FORCE or NO FORCE ROW LEVEL SECURITY. It returns false for any
// other clause.
func (p *parser) rowSecurity(a *ast.AlterAction) bool {
	switch {
	case p.accept2(kwEnable, kwRow):
		a.Kind = ast.EnableRowSecurity
	case p.accept2(kwDisable, kwRow):
		a.Kind = ast.DisableRowSecurity
	case p.accept2(kwForce, kwRow):
		a.Kind = ast.ForceRowSecurity
	case p.accept2(kwNo, kwForce):
		a.Kind = ast.NoForceRowSecurity
		p.expect(kwRow)
	default:
		return false
	}
	p.expect(kwLevel)
	p.expect(kwSecurity)
	return true
}
