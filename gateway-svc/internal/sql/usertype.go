package sql

import "nodedb.internal/gateway-svc/internal/sql/ast"

// parseComposite reads the fields of CREATE TYPE ... AS, after the opening parenthesis.
func (p *parser) parseComposite(at ast.At, name ast.Name) ast.Stmt {
	s := &ast.CreateComposite{At: at, Name: name}
	for more := p.k != ')'; more; more = p.accept(',') {
		s.Fields = append(s.Fields, p.fieldType(p.currentOffset(), p.colID()))
	}
	p.expect(')')
	return s
}

func (p *parser) fieldType(at ast.At, name string) ast.ColumnDef {
	d := ast.ColumnDef{At: at, Name: name, Type: p.typeName()}
	if p.accept(kwCollate) {
		d.Collation = new(p.anyName())
	}
	return d
}

// createDomain reads CREATE DOMAIN.
func (p *parser) createDomain(at ast.At) ast.Stmt {
	p.next()
	s := &ast.CreateDomain{At: at, Name: p.anyName()}
	p.accept(kwAs)
	s.Value = ast.ColumnDef{At: p.currentOffset(), Type: p.typeName()}
	p.columnConstraints(&s.Value)
	return s
}

// alterUserType reads ALTER TYPE and ALTER DOMAIN.
func (p *parser) alterUserType(at ast.At) ast.Stmt {
	domain := p.k == kwDomain
	s := &ast.AlterType{At: at, Type: ast.ObjectType(joinUpper(p.consume())), Name: p.anyName()}
	switch {
	case p.k == kwOwner, p.k == kwSet && p.peek(1) == kwSchema:
		s.Actions = []ast.AlterAction{p.alterAction(s.Type)}
	case !domain && p.accept2(kwRename, kwValue):
		s.Label = &ast.AlterLabel{Rename: true, Other: p.parseString()}
		p.expect(kwTo)
		s.Label.Text = p.parseString()
	case p.accept(kwRename):
		return p.renameInType(s, domain)
	case domain:
		s.Actions = []ast.AlterAction{p.alterDomain()}
	case p.accept2(kwAdd, kwValue):
		l := &ast.AlterLabel{IfNotExists: p.ifNotExists(), Text: p.parseString()}
		if l.Before, l.After = p.k == kwBefore, p.k == kwAfter; l.Before || l.After {
			p.next()
			l.Other = p.parseString()
		}
		s.Label = l
	case p.k == kwSet:
		return p.skipUnsupported(at, "ALTER TYPE SET")
	default:
		for more := true; more; more = p.accept(',') {
			s.Actions = append(s.Actions, p.alterField())
		}
	}
	return s
}

func (p *parser) renameInType(s *ast.AlterType, domain bool) ast.Stmt {
	r := &ast.Rename{At: s.At, Type: s.Type, Name: s.Name}
	if domain && p.accept(kwConstraint) {
		r.Constraint = p.colID()
	} else if !domain && p.accept(kwAttribute) {
		r.Column = p.colID()
	}
	p.expect(kwTo)
	if r.To = p.colID(); r.Column != "" {
		p.parseCascade()
	}
	return r
}

func (p *parser) alterDomain() ast.AlterAction {
	a := ast.AlterAction{At: p.currentOffset()}
	switch {
	case p.accept2(kwSet, kwDefault):
		a.Kind, a.Expr = ast.SetDefault, p.parseExpr()
	case p.accept2(kwDrop, kwDefault):
		a.Kind = ast.DropDefault
	case p.accept2(kwSet, kwNot):
		a.Kind = ast.SetNotNull
		p.expect(kwNull)
	case p.accept2(kwDrop, kwNot):
		a.Kind = ast.DropNotNull
		p.expect(kwNull)
	case p.accept(kwAdd):
		a.Kind, a.Constraint = ast.AddConstraint, new(p.tableConstraint())
	case p.k == kwValidate, p.k == kwDrop && p.peek(1) == kwConstraint:
		return p.alterAction("DOMAIN")
	default:
		p.reportUnexpected()
	}
	return a
}

func (p *parser) alterField() ast.AlterAction {
	a := ast.AlterAction{At: p.currentOffset()}
	switch {
	case p.accept(kwAdd):
		p.expect(kwAttribute)
		a.Kind, a.Name = ast.AddColumn, p.colID()
		a.Column = new(p.fieldType(a.At, a.Name))
	case p.accept(kwDrop):
		p.expect(kwAttribute)
		a.Kind, a.IfExists, a.Name = ast.DropColumn, p.ifExists(), p.colID()
	default:
		p.expect(kwAlter)
		p.expect(kwAttribute)
		a.Kind, a.Name = ast.SetType, p.colID()
		p.accept2(kwSet, kwData)
		p.expect(kwType)
		a.Column = new(p.fieldType(a.At, a.Name))
	}
	a.Cascade = p.parseCascade()
	return a
}
