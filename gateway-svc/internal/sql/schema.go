package sql

// AlterSchema is ALTER SCHEMA with RENAME TO or OWNER TO.
type AlterSchema struct {
	At
	Name, RenameTo, Owner string
}

func (*AlterSchema) stmt() {}

// alterSchema reads ALTER SCHEMA.
func (p *parser) alterSchema(at At) Stmt {
	p.next()
	s := &AlterSchema{At: at, Name: p.colID()}
	if p.accept2(kwRename, kwTo) {
		s.RenameTo = p.colID()
		return s
	}
	p.expect(kwOwner)
	p.expect(kwTo)
	s.Owner = p.role()
	return s
}

// installExtension reads CREATE EXTENSION.
func (p *parser) installExtension(at At) Stmt {
	p.next()
	s := &CreateExtension{At: at, IfNotExists: p.ifNotExists(), Name: p.colID()}
	for p.accept(kwWith); p.failed == nil; {
		switch {
		case p.accept(kwSchema):
			s.Schema = p.colID()
		case p.accept(kwVersion):
			if p.k.isLabel() {
				s.Version = p.nonReserved()
			} else {
				s.Version = p.str()
			}
		case !p.accept(kwCascade): // none needs another
			return s
		}
	}
	return s
}

// TableAs returns the CREATE TABLE AS that a statement is, or that a SELECT INTO means; nil for
// other statements.
func TableAs(stmt Stmt) *CreateTableAs {
	switch s := stmt.(type) {
	case *CreateTableAs:
		if !s.Materialized {
			return s
		}
	case *Select:
		if s.Into == nil && s.Left == nil {
			return nil
		}
		q := *s
		if s.Into == nil {
			t := TableAs(s.Left)
			if t != nil {
				q.Left, t.Query = t.Query.(*Select), &q
			}
			return t
		}
		q.Into = nil
		t := &CreateTableAs{At: s.At, Name: s.Into.Name, Query: &q}
		if s.Into.Temporary {
			t.Persistence = Temporary
		}
		return t
	}
	return nil
}
