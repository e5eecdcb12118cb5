package sql

import (
	"strings"

	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
)

// sequenceOptions reads a sequence's options.
func (p *parser) sequenceOptions() []ast.SequenceOption {
	var list []ast.SequenceOption
	for p.failed == nil {
		o, ok := p.sequenceOption()
		if !ok {
			break
		}
		list = append(list, o)
	}
	return list
}

// sequenceOption reads one sequence option. It returns false if none follows.
func (p *parser) sequenceOption() (o ast.SequenceOption, ok bool) {
	o = ast.SequenceOption{At: p.currentOffset(), Name: p.tok().str}
	switch p.k {
	case kwAs:
		p.next()
		o.Type = p.simpleType()
	case kwIncrement:
		p.next()
		p.accept(kwBy)
		o.Value = p.numericOnly()
	case kwMinvalue, kwMaxvalue, kwCache:
		p.next()
		o.Value = p.numericOnly()
	case kwStart:
		p.next()
		p.accept(kwWith)
		o.Value = p.numericOnly()
	case kwRestart:
		p.next()
		if p.accept(kwWith) || p.k == tInt || p.k == tNumeric || p.k == '-' || p.k == '+' {
			o.Value = p.numericOnly()
		}
	case kwCycle, kwLogged, kwUnlogged:
		p.next()
	case kwNo:
		p.next()
		o.No, o.Name = true, p.tok().str
		switch p.k {
		case kwMinvalue, kwMaxvalue, kwCycle:
			p.next()
		default:
			p.reportUnexpected()
		}
	case kwOwned:
		p.next()
		p.expect(kwBy)
		o.Name, o.Owned = "owned by", p.anyName()
	case kwSequence:
		p.next()
		p.expect(kwName)
		o.Name, o.Owned = "sequence name", p.anyName()
	default:
		return o, false
	}
	return o, true
}

// identitySequence reads what may follow AS IDENTITY: options in parentheses.
func (p *parser) identitySequence() []ast.SequenceOption {
	if !p.accept('(') {
		return nil
	}
	list := p.sequenceOptions()
	if list == nil {
		p.reportUnexpected()
	}
	p.expect(')')
	return list
}

// identityOptions reads the ALTER COLUMN clauses for an identity column: any sequence of SET
// GENERATED, SET option and RESTART.
func (p *parser) identityOptions() []ast.SequenceOption {
	var list []ast.SequenceOption
	for p.failed == nil && (p.k == kwSet || p.k == kwRestart) {
		set := p.accept(kwSet)
		if at := p.currentOffset(); set && p.accept(kwGenerated) {
			list = append(list, ast.SequenceOption{At: at, Name: "generated", Always: p.parseAlwaysOrByDefault()})
			continue
		}
		o, ok := p.sequenceOption()
		switch {
		case !ok:
			p.reportUnexpected()
		case set && (o.Name == "as" || o.Name == "restart" || o.Name == "owned by"):
			p.errorAt(o.At, dberr.SyntaxError, "sequence option \"%s\" not supported here", strings.ReplaceAll(o.Name, " ", "_"))
		}
		list = append(list, o)
	}
	return list
}

// parseAlwaysOrByDefault reads ALWAYS or BY DEFAULT.
func (p *parser) parseAlwaysOrByDefault() bool {
	if p.accept(kwAlways) {
		return true
	}
	p.expect(kwBy)
	p.expect(kwDefault)
	return false
}
