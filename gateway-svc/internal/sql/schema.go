package sql

import "nodedb.internal/gateway-svc/internal/sql/ast"

// alterSchema reads ALTER SCHEMA.
func (p *parser) alterSchema(at ast.At) ast.Stmt {
	p.next()
	s := &ast.AlterSchema{At: at, Name: p.colID()}
	if p.accept2(kwRename, kwTo) {
		s.RenameTo = p.colID()
		return s
	}
	p.expect(kwOwner)
	p.expect(kwTo)
	s.Owner = p.parseRole()
	return s
}

// installExtension reads CREATE EXTENSION.
func (p *parser) installExtension(at ast.At) ast.Stmt {
	p.next()
	s := &ast.CreateExtension{At: at, IfNotExists: p.ifNotExists(), Name: p.colID()}
	for p.accept(kwWith); p.failed == nil; {
		switch {
		case p.accept(kwSchema):
			s.Schema = p.colID()
		case p.accept(kwVersion):
			if p.k.isLabel() {
				s.Version = p.nonReserved()
			} else {
				s.Version = p.parseString()
			}
		case !p.accept(kwCascade): // CASCADE is ignored, because no extension requires another
			return s
		}
	}
	return s
}
