package format

import (
	"strings"

	"nodedb.internal/gateway-svc/internal/sql/ast"
)

// The product never formats sequence statements. The tests do, to prove that the parser keeps every
// part of them.
func (f *formatter) createSequence(s *ast.CreateSequence) {
	f.add("CREATE ", [...]string{"", "TEMPORARY ", "UNLOGGED "}[s.Persistence], "SEQUENCE ")
	if s.IfNotExists {
		f.add("IF NOT EXISTS ")
	}
	f.writeName(s.Name)
	f.sequenceOptions(s.Options)
}

func (f *formatter) alterSequence(s *ast.AlterSequence) {
	f.add("ALTER SEQUENCE ")
	if s.IfExists {
		f.add("IF EXISTS ")
	}
	f.writeName(s.Name)
	f.sequenceOptions(s.Options)
}

// sequenceOptions writes each option, preceded by a space.
func (f *formatter) sequenceOptions(list []ast.SequenceOption) {
	for _, o := range list {
		f.add(" ")
		if o.No {
			f.add("NO ")
		}
		f.add(strings.ToUpper(o.Name))
		switch {
		case o.Type != nil:
			f.add(" ")
			f.typeName(o.Type)
		case o.Value != nil:
			f.add(" ")
			f.writeExpr(o.Value)
		case o.Owned.Name != "":
			f.add(" ")
			f.writeName(o.Owned)
		}
	}
}
