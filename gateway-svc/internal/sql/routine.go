package sql

import (
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
)

// createRoutine reads CREATE FUNCTION and CREATE PROCEDURE.
func (p *parser) createRoutine(at ast.At, replace bool) ast.Stmt {
	s := &ast.CreateRoutine{At: at, Replace: replace, Procedure: p.k == kwProcedure}
	p.next()
	s.Name = p.routineName()
	s.Params = p.routineParams(true)
	if p.k == kwReturns && p.peek(1) != kwNull && !s.Procedure {
		p.next()
		if p.accept2(kwTable, '(') {
			p.resultColumns(s)
		} else {
			s.Result = p.typeName()
		}
	}
	s.Options = p.routineOptions(true)
	switch {
	case p.accept(kwReturn):
		s.Return = p.parseExpr()
	case p.accept(kwBegin):
		p.expect(kwAtomic)
		s.Atomic, s.Body = true, p.atomicBody()
	}
	return s
}

// routineName reads the name of a function, which can also be a keyword such as LEFT.
func (p *parser) routineName() ast.Name {
	if p.k.isTypeFunc() && p.peek(1) != '.' {
		return ast.Name{At: p.currentOffset(), Name: p.consume()}
	}
	if p.k.isColID() && p.peek(1) == '(' {
		p.next()
		p.reportUnexpected()
	}
	return p.parseName()
}

// routineParams reads a parameter list with its parentheses.
func (p *parser) routineParams(defaults bool) (params []ast.RoutineParam) {
	p.expect('(')
	for more := p.k != ')'; more && p.failed == nil; more = p.accept(',') {
		param := p.routineParam()
		if defaults && (p.accept(kwDefault) || p.accept('=')) {
			param.Default = p.parseExpr()
		}
		params = append(params, param)
	}
	p.expect(')')
	return params
}

// routineParam reads [mode] [name] type, or name mode type.
func (p *parser) routineParam() ast.RoutineParam {
	param := ast.RoutineParam{At: p.currentOffset(), Mode: p.paramMode()}
	// The first word is a name if a mode or a type follows it.
	next := p.peek(1)
	if p.k.isTypeFunc() && !(p.k == kwDouble && next == kwPrecision) && (next == kwIn || next == kwVariadic || next.isNonReserved()) {
		if param.Name = p.consume(); param.Mode == ast.NoMode {
			param.Mode = p.paramMode()
		}
	}
	param.Type = p.typeName()
	return param
}

func (p *parser) paramMode() ast.ParamMode {
	switch {
	case p.accept(kwInout), p.accept2(kwIn, kwOut):
		return ast.InOutMode
	case p.accept(kwIn):
		return ast.InMode
	case p.accept(kwOut):
		return ast.OutMode
	case p.accept(kwVariadic):
		return ast.VariadicMode
	}
	return ast.NoMode
}

// resultColumns reads the columns of RETURNS TABLE, after the opening parenthesis.
func (p *parser) resultColumns(s *ast.CreateRoutine) {
	for _, param := range s.Params {
		if param.Mode == ast.OutMode || param.Mode == ast.InOutMode {
			p.stopWithError(dberr.New(dberr.SyntaxError, "OUT and INOUT arguments aren't allowed in TABLE functions"))
		}
	}
	for more := true; more && p.failed == nil; more = p.accept(',') {
		if !p.k.isTypeFunc() {
			p.reportUnexpected()
		}
		s.Params = append(s.Params, ast.RoutineParam{At: p.currentOffset(), Mode: ast.TableMode, Name: p.consume(), Type: p.typeName()})
	}
	p.expect(')')
}

// routineOptions reads the attributes of a routine. Some can be given only when it is created.
func (p *parser) routineOptions(create bool) (options []ast.RoutineOption) {
	for p.failed == nil {
		o := ast.RoutineOption{At: p.currentOffset()}
		if !p.commonRoutineOption(&o) && !(create && p.createRoutineOption(&o)) {
			break
		}
		options = append(options, o)
	}
	return options
}

func (p *parser) commonRoutineOption(o *ast.RoutineOption) bool {
	switch p.k {
	case kwImmutable, kwStable, kwVolatile:
		o.Name, o.Text = "volatility", p.consume()
	case kwStrict:
		o.Name, o.On = p.consume(), true
	case kwCalled, kwReturns:
		o.Name, o.On = "strict", p.k == kwReturns
		if p.next(); o.On {
			p.expect(kwNull)
		}
		p.expect(kwOn)
		p.expect(kwNull)
		p.expect(kwInput)
	case kwExternal, kwSecurity:
		p.accept(kwExternal)
		p.expect(kwSecurity)
		if o.Name, o.On = "security", p.accept(kwDefiner); !o.On {
			p.expect(kwInvoker)
		}
	case kwNot, kwLeakproof:
		o.Name, o.On = "leakproof", !p.accept(kwNot)
		p.expect(kwLeakproof)
	case kwCost, kwRows:
		o.Name = p.consume()
		o.Text = (&ast.Option{Value: p.numericOnly()}).Text()
	case kwParallel:
		o.Name, o.Text = p.consume(), p.colID()
	case kwSupport:
		o.Name, o.Text = p.consume(), p.anyName().Name
	case kwSet:
		o.Name, o.Set = p.consume(), p.setVar()
	case kwReset:
		p.next()
		if o.Name, o.Set = "set", (&ast.SetVar{At: o.At, Default: true}); !p.accept(kwAll) {
			o.Set.Name = p.parameterName()
		}
	default:
		return false
	}
	return true
}

func (p *parser) createRoutineOption(o *ast.RoutineOption) bool {
	switch p.k {
	case kwAs:
		o.Name, o.TextAt, o.Text = p.consume(), p.currentOffset(), p.parseString()
		if o.On = p.accept(','); o.On {
			p.parseString()
		}
	case kwLanguage:
		if o.Name = p.consume(); p.k == tString {
			o.Text = p.consume()
		} else {
			o.Text = p.nonReserved()
		}
	case kwWindow:
		o.Name, o.On = p.consume(), true
	case kwTransform:
		o.Name = p.consume()
		for more := true; more && p.failed == nil; more = p.accept(',') {
			p.expect(kwFor)
			p.expect(kwType)
			p.typeName()
		}
	default:
		return false
	}
	return true
}

// atomicBody reads the statements after BEGIN ATOMIC, and END. It represents RETURN x as SELECT x.
func (p *parser) atomicBody() (body []ast.Stmt) {
	for p.failed == nil && !p.accept(kwEnd) {
		switch at := p.currentOffset(); {
		case p.k == ';':
		case p.accept(kwReturn):
			body = append(body, &ast.Select{At: at, Targets: []ast.Target{{X: p.parseExpr()}}})
		default:
			body = append(body, p.parseStatement())
		}
		if p.k == ';' && p.i == len(p.toks)-1 {
			p.lexMore()
		}
		p.expect(';')
	}
	return body
}

// createAggregate reads CREATE AGGREGATE.
func (p *parser) createAggregate(at ast.At, replace bool) ast.Stmt {
	p.next()
	s := &ast.CreateAggregate{At: at, Replace: replace, Name: p.routineName()}
	if s.OldStyle = p.peek(2) == '='; !s.OldStyle {
		s.Params, s.Ordered = p.aggregateParams()
	}
	p.expect('(')
	for more := true; more && p.failed == nil; more = p.accept(',') {
		o := ast.AggregateOption{At: p.currentOffset(), Name: p.colLabel()}
		switch {
		case !p.accept('='):
		case p.k.isNonReserved():
			o.Type = p.typeName()
		case p.k == kwOperator || !p.k.isLabel() && p.k != tString && p.k != tInt && p.k != tNumeric && p.peek(1) != tInt && p.peek(1) != tNumeric:
			o.Text = p.consume() // an operator
		default:
			o.Text = (&ast.Option{Value: p.definitionArg()}).Text()
		}
		s.Options = append(s.Options, o)
	}
	p.expect(')')
	return s
}

// aggregateParams reads the parameter list of an aggregate, which can be (*) or have ORDER BY.
func (p *parser) aggregateParams() (params []ast.RoutineParam, ordered bool) {
	p.expect('(')
	for more := !p.accept('*'); more && p.failed == nil; more = p.accept(',') || p.k == kwOrder && !ordered {
		ordered = p.accept2(kwOrder, kwBy) || ordered
		param := p.routineParam()
		if param.Mode == ast.OutMode || param.Mode == ast.InOutMode {
			p.errorAt(param.At, dberr.FeatureNotSupported, "aggregates cannot have output arguments")
		}
		params = append(params, param)
	}
	p.expect(')')
	return params, ordered
}

// routineSignature reads the name of an existing routine and its optional parameter list.
func (p *parser) routineSignature(of ast.ObjectType) ast.Signature {
	s := ast.Signature{Name: p.routineName()}
	if s.HasParams = of == "AGGREGATE" || p.k == '('; of == "AGGREGATE" {
		s.Params, _ = p.aggregateParams()
	} else if s.HasParams {
		s.Params = p.routineParams(false)
	}
	return s
}

func (p *parser) routineSignatures(of ast.ObjectType) []ast.Signature {
	list := []ast.Signature{p.routineSignature(of)}
	for p.accept(',') {
		list = append(list, p.routineSignature(of))
	}
	return list
}

// alterRoutine reads ALTER FUNCTION, PROCEDURE, ROUTINE and AGGREGATE.
func (p *parser) alterRoutine(at ast.At) ast.Stmt {
	s := &ast.AlterRoutine{At: at, Type: ast.ObjectType(joinUpper(p.consume()))}
	s.Routine = p.routineSignature(s.Type)
	switch {
	case p.accept2(kwRename, kwTo):
		s.RenameTo = p.colID()
	case p.accept2(kwOwner, kwTo):
		s.Owner = p.parseRole()
	case p.peek(2) != tString && p.accept2(kwSet, kwSchema):
		s.SetSchema = p.colID()
	case p.k == kwDepends, p.k == kwNo:
		return p.skipUnsupported(at, "ALTER "+string(s.Type)+" ... DEPENDS ON EXTENSION")
	case s.Type == "AGGREGATE":
		p.reportUnexpected()
	default:
		if s.Options = p.routineOptions(false); s.Options == nil {
			p.reportUnexpected()
		}
		p.accept(kwRestrict)
	}
	return s
}

// dropRoutine reads DROP FUNCTION, PROCEDURE, ROUTINE and AGGREGATE.
func (p *parser) dropRoutine(at ast.At) ast.Stmt {
	s := &ast.DropRoutine{At: at, Type: ast.ObjectType(joinUpper(p.consume())), IfExists: p.ifExists()}
	s.Routines, s.Cascade = p.routineSignatures(s.Type), p.parseCascade()
	return s
}

// commentOnRoutine reads COMMENT ON FUNCTION, PROCEDURE, ROUTINE and AGGREGATE.
func (p *parser) commentOnRoutine(at ast.At) ast.Stmt {
	s := &ast.CommentRoutine{At: at, Type: ast.ObjectType(joinUpper(p.consume()))}
	s.Routine = p.routineSignature(s.Type)
	if p.expect(kwIs); !p.accept(kwNull) {
		s.Text = p.parseString()
	}
	return s
}
