package sql

// CreateComposite is CREATE TYPE ... AS (fields).
type CreateComposite struct {
	At
	Name   Name
	Fields []ColumnDef
}

// CreateDomain is CREATE DOMAIN; Value has the type and the constraints, and no name.
type CreateDomain struct {
	At
	Name  Name
	Value ColumnDef
}

// AlterType is ALTER TYPE or DOMAIN with a Label, or with Actions as a table has them: fields are
// columns, and the value of a domain is one without a name. Other renaming is a Rename.
type AlterType struct {
	At
	Type    ObjectType
	Name    Name
	Label   *AlterLabel
	Actions []AlterAction
}

// AlterLabel is ADD VALUE Text [BEFORE|AFTER Other], or RENAME VALUE Other TO Text.
type AlterLabel struct {
	Text, Other           string
	IfNotExists           bool
	Before, After, Rename bool
}

func (*CreateComposite) stmt() {}
func (*CreateDomain) stmt()    {}
func (*AlterType) stmt()       {}

// composite reads the fields of CREATE TYPE behind their parenthesis.
func (p *parser) composite(at At, name Name) Stmt {
	s := &CreateComposite{At: at, Name: name}
	for more := p.k != ')'; more; more = p.accept(',') {
		s.Fields = append(s.Fields, p.fieldType(p.here(), p.colID()))
	}
	p.expect(')')
	return s
}

func (p *parser) fieldType(at At, name string) ColumnDef {
	d := ColumnDef{At: at, Name: name, Type: p.typeName()}
	if p.accept(kwCollate) {
		d.Collation = new(p.anyName())
	}
	return d
}

// createDomain reads CREATE DOMAIN.
func (p *parser) createDomain(at At) Stmt {
	p.next()
	s := &CreateDomain{At: at, Name: p.anyName()}
	p.accept(kwAs)
	s.Value = ColumnDef{At: p.here(), Type: p.typeName()}
	p.columnConstraints(&s.Value)
	return s
}

// alterUserType reads ALTER TYPE and ALTER DOMAIN.
func (p *parser) alterUserType(at At) Stmt {
	domain := p.k == kwDomain
	s := &AlterType{At: at, Type: ObjectType(upper(p.take())), Name: p.anyName()}
	switch {
	case p.k == kwOwner, p.k == kwSet && p.peek(1) == kwSchema:
		s.Actions = []AlterAction{p.alterAction(s.Type)}
	case !domain && p.accept2(kwRename, kwValue):
		s.Label = &AlterLabel{Rename: true, Other: p.str()}
		p.expect(kwTo)
		s.Label.Text = p.str()
	case p.accept(kwRename):
		return p.renameInType(s, domain)
	case domain:
		s.Actions = []AlterAction{p.alterDomain()}
	case p.accept2(kwAdd, kwValue):
		l := &AlterLabel{IfNotExists: p.ifNotExists(), Text: p.str()}
		if l.Before, l.After = p.k == kwBefore, p.k == kwAfter; l.Before || l.After {
			p.next()
			l.Other = p.str()
		}
		s.Label = l
	case p.k == kwSet:
		return p.unsupported(at, "ALTER TYPE SET")
	default:
		for more := true; more; more = p.accept(',') {
			s.Actions = append(s.Actions, p.alterField())
		}
	}
	return s
}

func (p *parser) renameInType(s *AlterType, domain bool) Stmt {
	r := &Rename{At: s.At, Type: s.Type, Name: s.Name}
	if domain && p.accept(kwConstraint) {
		r.Constraint = p.colID()
	} else if !domain && p.accept(kwAttribute) {
		r.Column = p.colID()
	}
	p.expect(kwTo)
	if r.To = p.colID(); r.Column != "" {
		p.cascade()
	}
	return r
}

func (p *parser) alterDomain() AlterAction {
	a := AlterAction{At: p.here()}
	switch {
	case p.accept2(kwSet, kwDefault):
		a.Kind, a.Expr = SetDefault, p.expr()
	case p.accept2(kwDrop, kwDefault):
		a.Kind = DropDefault
	case p.accept2(kwSet, kwNot):
		a.Kind = SetNotNull
		p.expect(kwNull)
	case p.accept2(kwDrop, kwNot):
		a.Kind = DropNotNull
		p.expect(kwNull)
	case p.accept(kwAdd):
		a.Kind, a.Constraint = AddConstraint, new(p.tableConstraint())
	case p.k == kwValidate, p.k == kwDrop && p.peek(1) == kwConstraint:
		return p.alterAction("DOMAIN")
	default:
		p.unexpected()
	}
	return a
}

func (p *parser) alterField() AlterAction {
	a := AlterAction{At: p.here()}
	switch {
	case p.accept(kwAdd):
		p.expect(kwAttribute)
		a.Kind, a.Name = AddColumn, p.colID()
		a.Column = new(p.fieldType(a.At, a.Name))
	case p.accept(kwDrop):
		p.expect(kwAttribute)
		a.Kind, a.IfExists, a.Name = DropColumn, p.ifExists(), p.colID()
	default:
		p.expect(kwAlter)
		p.expect(kwAttribute)
		a.Kind, a.Name = SetType, p.colID()
		p.accept2(kwSet, kwData)
		p.expect(kwType)
		a.Column = new(p.fieldType(a.At, a.Name))
	}
	a.Cascade = p.cascade()
	return a
}
