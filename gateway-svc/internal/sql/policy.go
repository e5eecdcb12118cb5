package sql

import "nodedb.internal/services/base/dberr"

// CreatePolicy is CREATE POLICY.
type CreatePolicy struct {
	At
	PolicyClauses
	Restrictive bool
	Command     string // "SELECT", "INSERT", "UPDATE" or "DELETE"; empty: ALL
}

// AlterPolicy is ALTER POLICY: RENAME TO, or the clauses that it gives.
type AlterPolicy struct {
	At
	PolicyClauses
	RenameTo string
}

// PolicyClauses are those that CREATE and ALTER POLICY share; nil is left out.
type PolicyClauses struct {
	Name         string
	Table        Name
	Roles        []string
	Using, Check Expr
}

// DropPolicy is DROP POLICY.
type DropPolicy struct {
	At
	Name     string
	Table    Name
	IfExists bool
}

func (*CreatePolicy) stmt() {}
func (*AlterPolicy) stmt()  {}
func (*DropPolicy) stmt()   {}

// policyName reads name ON table.
func (p *parser) policyName() (string, Name) {
	name := p.colID()
	p.expect(kwOn)
	return name, p.name()
}

// createPolicy reads CREATE POLICY, from its second word on; and so do the next two.
func (p *parser) createPolicy(at At) Stmt {
	p.next()
	s := &CreatePolicy{At: at}
	s.Name, s.Table = p.policyName()
	if p.accept(kwAs) {
		at, word := p.here(), p.colID()
		if s.Restrictive = word == "restrictive"; !s.Restrictive && word != "permissive" && p.failed == nil {
			p.errorAt(at, dberr.SyntaxError, "unrecognized row security option \"%s\"", word)
		}
	}
	if p.accept(kwFor) && !p.accept(kwAll) {
		switch p.k {
		case kwSelect, kwInsert, kwUpdate, kwDelete:
			s.Command = upper(p.take())
		default:
			p.unexpected()
		}
	}
	p.policyClauses(&s.PolicyClauses)
	return s
}

func (p *parser) alterPolicy(at At) Stmt {
	p.next()
	s := &AlterPolicy{At: at}
	if s.Name, s.Table = p.policyName(); p.accept(kwRename) {
		p.expect(kwTo)
		s.RenameTo = p.colID()
	} else {
		p.policyClauses(&s.PolicyClauses)
	}
	return s
}

func (p *parser) dropPolicy(at At) Stmt {
	p.next()
	s := &DropPolicy{At: at, IfExists: p.ifExists()}
	s.Name, s.Table = p.policyName()
	p.cascade() // nothing depends on a policy
	return s
}

func (p *parser) policyClauses(c *PolicyClauses) {
	condition := func() Expr {
		p.expect('(')
		x := p.expr()
		p.expect(')')
		return x
	}
	if p.accept(kwTo) {
		c.Roles = p.roles()
	}
	if p.accept(kwUsing) {
		c.Using = condition()
	}
	if p.accept(kwWith) {
		p.expect(kwCheck)
		c.Check = condition()
	}
}

// rowSecurity reads ENABLE, DISABLE, FORCE or NO FORCE ROW LEVEL SECURITY; false if something else comes.
func (p *parser) rowSecurity(a *AlterAction) bool {
	switch {
	case p.accept2(kwEnable, kwRow):
		a.Kind = EnableRowSecurity
	case p.accept2(kwDisable, kwRow):
		a.Kind = DisableRowSecurity
	case p.accept2(kwForce, kwRow):
		a.Kind = ForceRowSecurity
	case p.accept2(kwNo, kwForce):
		a.Kind = NoForceRowSecurity
		p.expect(kwRow)
	default:
		return false
	}
	p.expect(kwLevel)
	p.expect(kwSecurity)
	return true
}
