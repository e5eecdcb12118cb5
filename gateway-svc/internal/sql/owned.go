package sql

import (
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
)

// alterDefaults reads the rest of ALTER DEFAULT PRIVILEGES, after ALTER.
func (p *parser) alterDefaults(at ast.At) ast.Stmt {
	p.next()
	p.expect(kwPrivileges)
	s := &ast.AlterDefaults{At: at}
	for p.failed == nil && p.k != kwGrant && p.k != kwRevoke {
		option, twice := p.currentOffset(), false
		if p.accept(kwIn) {
			p.expect(kwSchema)
			twice = s.Schemas != nil
			for more := true; more; more = p.accept(',') {
				s.Schemas = append(s.Schemas, p.colID())
			}
		} else {
			if p.expect(kwFor); !p.accept(kwUser) {
				p.expect(kwRole)
			}
			twice, s.Roles = s.Roles != nil, p.parseRoles()
		}
		if twice {
			p.errorAt(option, dberr.SyntaxError, "conflicting or redundant options")
		}
	}
	s.Grant, _ = p.grantHead()
	p.expect(kwOn)
	switch p.k {
	case kwTables, kwSequences, kwFunctions, kwRoutines, kwTypes, kwSchemas:
		plural := joinUpper(p.consume())
		s.Grant.Type = ast.ObjectType(plural[:len(plural)-1])
	default:
		p.reportUnexpected()
	}
	p.parseGrantees(s.Grant)
	s.Grant.Cascade = s.Grant.Revoke && p.parseCascade()
	return s
}

func (p *parser) reassignOwned(at ast.At) ast.Stmt {
	p.next()
	p.expect(kwOwned)
	p.expect(kwBy)
	s := &ast.ReassignOwned{At: at, From: p.parseRoles()}
	p.expect(kwTo)
	s.To = p.parseRole()
	return s
}

// dropOwned reads the rest of DROP OWNED, after DROP.
func (p *parser) dropOwned(at ast.At) ast.Stmt {
	p.next()
	p.expect(kwBy)
	return &ast.DropOwned{At: at, Roles: p.parseRoles(), Cascade: p.parseCascade()}
}
