package script

import (
	"github.com/yuin/gopher-lua/ast"
	"github.com/yuin/gopher-lua/parse"
)

// expr evaluates an expression to a single value. It leaves the stack's contents unchanged, but may
// reallocate the stack.
type expr func(*machine) value

// pusher is compiled code that pushes any number of values onto the stack.
type pusher func(*machine)

func constantExpr(v value) expr { return func(*machine) value { return v } }

func (c *compiler) newSite(at ast.PositionHolder, operands ...ast.Expr) *site {
	s := &site{line: at.Line()}
	for i, e := range operands {
		switch e := e.(type) {
		case *ast.IdentExpr:
			s.operands[i] = origin{"upvalue", e.Value}
			if v := c.resolveName(e); v.variable == nil {
				s.operands[i].kind = "global"
			} else if v.cell < 0 {
				s.operands[i].kind = "local"
			}
		case *ast.AttrGetExpr:
			s.operands[i] = origin{"field", "?"}
			if key, ok := e.Key.(*ast.StringExpr); ok {
				s.operands[i].name = key.Value
			}
		}
	}
	return s
}

func (c *compiler) compileExpr(e ast.Expr) expr {
	c.enterNode(e)
	defer c.leaveNode()
	switch e := e.(type) {
	case *ast.TrueExpr:
		return constantExpr(true)
	case *ast.FalseExpr:
		return constantExpr(false)
	case *ast.StringExpr:
		return constantExpr(e.Value)
	case *ast.NumberExpr:
		f, ok := parseNumber(e.Value)
		if !ok {
			panic(&parse.Error{Pos: ast.Position{Line: e.Line()}, Message: "malformed number", Token: e.Value})
		}
		return constantExpr(f)
	case *ast.IdentExpr:
		return c.compileName(e)
	case *ast.AttrGetExpr:
		o, s := c.compileOperands(e.Object, e.Key), c.newSite(e, e.Object)
		return func(m *machine) value {
			t, key := o.evalOperands(m)
			return m.indexValue(t, key, s)
		}
	case *ast.Comma3Expr, *ast.FuncCallExpr:
		all := c.multiValue(e)
		return func(m *machine) value {
			at := len(m.stack)
			all(m)
			return m.popResult(at)
		}
	case *ast.TableExpr:
		return c.compileTableConstructor(e)
	case *ast.FunctionExpr:
		return c.compileClosure(e)
	case *ast.LogicalOpExpr:
		return c.compileLogical(e)
	case *ast.RelationalOpExpr:
		return c.compileComparison(e)
	case *ast.ArithmeticOpExpr:
		return c.compileArithmetic(e)
	case *ast.StringConcatOpExpr:
		return c.compileConcat(e)
	case *ast.UnaryMinusOpExpr:
		x, s := c.compileExpr(e.Expr), c.newSite(e, e.Expr)
		return func(m *machine) value {
			v := x(m)
			return m.evalArithmetic(negate, v, v, s)
		}
	case *ast.UnaryNotOpExpr:
		x := c.compileExpr(e.Expr)
		return func(m *machine) value { return !truthy(x(m)) }
	case *ast.UnaryLenOpExpr:
		return c.compileLength(e)
	}
	return constantExpr(nil)
}

func (c *compiler) compileName(e *ast.IdentExpr) expr {
	switch v := c.resolveName(e); {
	case v.variable == nil:
		if global := globals.get(e.Value); global != nil {
			return constantExpr(global)
		}
		name, line := e.Value, e.Line()
		return func(m *machine) value { return m.lookupGlobal(name, line) }
	case v.cell >= 0:
		return func(m *machine) value { return m.cells[v.cell].v }
	default:
		return func(m *machine) value {
			if v.captured {
				return m.stack[m.base+v.slot].(*cell).v
			}
			return m.stack[m.base+v.slot]
		}
	}
}

// lookupGlobal returns a global variable whose value differs between scripts.
func (m *machine) lookupGlobal(name string, line int) value {
	switch name {
	case "KEYS":
		return m.keys
	case "ARGV":
		return m.argv
	case "coroutine", "load":
		m.failAt(line, "'"+name+"' is not supported")
	}
	m.failAt(line, "Script attempted to access nonexistent global variable '"+name+"'")
	return nil
}

// multiValue compiles a call or "..." so that it pushes all its values.
func (c *compiler) multiValue(e ast.Expr) pusher {
	if call, ok := e.(*ast.FuncCallExpr); ok {
		prepare, s := c.compileCallSetup(call)
		return func(m *machine) {
			at := len(m.stack)
			prepare(m)
			m.call(at, s)
		}
	}
	if !c.variadic {
		failCompilation(e, "cannot use '...' outside a vararg function near '...'")
	}
	c.spreads = true
	return func(m *machine) {
		m.spendSteps(m.varargs)
		m.stack = append(m.stack, m.stack[m.base-m.varargs:m.base]...)
	}
}

// isMultiValued reports whether e can produce a variable number of values as the last expression of a
// list.
func isMultiValued(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.FuncCallExpr:
		return !e.AdjustRet
	case *ast.Comma3Expr:
		return !e.AdjustRet
	}
	return false
}

func (c *compiler) compileExprList(list []ast.Expr) pusher {
	var single []expr
	var last pusher
	for i, e := range list {
		if i < len(list)-1 || !isMultiValued(e) {
			single = append(single, c.compileExpr(e))
			continue
		}
		c.enterNode(e)
		last = c.multiValue(e)
		c.leaveNode()
	}
	return func(m *machine) {
		m.spendSteps(len(single))
		for _, e := range single {
			m.push(e(m))
		}
		if last != nil {
			last(m)
		}
	}
}

// compileCallSetup compiles the setup of a call, which pushes the function and its arguments.
func (c *compiler) compileCallSetup(e *ast.FuncCallExpr) (pusher, *site) {
	if e.Func != nil {
		f, args := c.compileExpr(e.Func), c.compileExprList(e.Args)
		return func(m *machine) {
			m.push(f(m))
			args(m)
		}, c.newSite(e, e.Func)
	}
	receiver, args, s, method := c.compileExpr(e.Receiver), c.compileExprList(e.Args), c.newSite(e, e.Receiver), value(e.Method)
	return func(m *machine) {
		self := receiver(m)
		m.stack = append(m.stack, nil, self)
		f := m.indexValue(self, method, s)
		m.stack[len(m.stack)-2] = f
		args(m)
	}, &site{e.Line(), [2]origin{{"method", e.Method}}}
}

// operands holds the two operands of a binary expression.
type operands struct {
	left, right expr
	plain       bool // evaluating right cannot run other code
}

func (c *compiler) compileOperands(left, right ast.Expr) *operands {
	_, isConstant := right.(ast.ConstExpr)
	_, isName := right.(*ast.IdentExpr)
	return &operands{c.compileExpr(left), c.compileExpr(right), isConstant || isName}
}

func (o *operands) evalOperands(m *machine) (a, b value) {
	if a = o.left(m); o.plain {
		return a, o.right(m)
	}
	m.push(a)
	b = o.right(m)
	m.stack = m.stack[:len(m.stack)-1]
	return a, b
}

func (c *compiler) compileLogical(e *ast.LogicalOpExpr) expr {
	left, right, decides := c.compileExpr(e.Lhs), c.compileExpr(e.Rhs), e.Operator == "or"
	return func(m *machine) value {
		if v := left(m); truthy(v) == decides {
			return v
		}
		return right(m)
	}
}

func (c *compiler) compileComparison(e *ast.RelationalOpExpr) expr {
	o, line, op := c.compileOperands(e.Lhs, e.Rhs), e.Line(), e.Operator
	if op == "==" || op == "~=" {
		return func(m *machine) value {
			a, b := o.evalOperands(m)
			return m.equal(a, b, line) == (op[0] == '=')
		}
	}
	return func(m *machine) value {
		a, b := o.evalOperands(m)
		if op[0] == '>' {
			a, b = b, a
		}
		return m.less(a, b, len(op) == 2, line)
	}
}

func (c *compiler) compileArithmetic(e *ast.ArithmeticOpExpr) expr {
	o, s, op := c.compileOperands(e.Lhs, e.Rhs), c.newSite(e, e.Lhs, e.Rhs), e.Operator[0]
	return func(m *machine) value {
		a, b := o.evalOperands(m)
		return m.evalArithmetic(op, a, b, s)
	}
}

func (c *compiler) compileConcat(e *ast.StringConcatOpExpr) expr {
	var parts []expr
	var sites []site
	for {
		next, goesOn := e.Rhs.(*ast.StringConcatOpExpr)
		parts = append(parts, c.compileExpr(e.Lhs))
		if sites = append(sites, *c.newSite(e, e.Lhs, e.Rhs)); !goesOn {
			break
		}
		e = next
	}
	parts = append(parts, c.compileExpr(e.Rhs))
	return func(m *machine) value {
		at := len(m.stack)
		for _, part := range parts {
			m.push(part(m))
		}
		return m.concat(at, sites)
	}
}

func (c *compiler) compileLength(e *ast.UnaryLenOpExpr) expr {
	x, s := c.compileExpr(e.Expr), c.newSite(e, e.Expr)
	return func(m *machine) value {
		switch v := x(m).(type) {
		case string:
			return integerValue(len(v))
		case *table:
			return integerValue(v.length())
		default:
			m.wrongType(s, 0, "get length of", v)
			return nil
		}
	}
}

// compileTableConstructor compiles a table constructor, {...}. Its fields are evaluated onto the stack, each
// key before its value.
func (c *compiler) compileTableConstructor(e *ast.TableExpr) expr {
	var all []ast.Expr
	var keyed []bool
	pairs, line := 0, e.Line()
	for _, f := range e.Fields {
		if keyed = append(keyed, f.Key != nil); f.Key != nil {
			if call, ok := f.Value.(*ast.FuncCallExpr); ok {
				call.AdjustRet = true
			} else if dots, ok := f.Value.(*ast.Comma3Expr); ok {
				dots.AdjustRet = true
			}
			all, pairs = append(all, f.Key), pairs+1
		}
		all = append(all, f.Value)
	}
	values := c.compileExprList(all)
	return func(m *machine) value {
		at := len(m.stack)
		values(m)
		items := len(m.stack) - at - 2*pairs
		t := m.newTable(items)
		t.entries = make([]entry, 0, pairs)
		for field, rest := 0, m.stack[at:]; len(rest) > 0; field++ {
			if field < len(keyed) && keyed[field] {
				rest = rest[2:]
			} else {
				t.array, rest = append(t.array, rest[0]), rest[1:]
			}
		}
		for field, rest := 0, m.stack[at:]; field < len(keyed) && len(rest) > 0; field, rest = field+1, rest[1:] {
			if keyed[field] {
				if arrayIndex(rest[0], items) < 0 { // otherwise the positional item with that index wins
					m.rawSet(t, rest[0], rest[1], line)
				}
				rest = rest[1:]
			}
		}
		m.stack = m.stack[:at]
		return t
	}
}

func (c *compiler) compileClosure(e *ast.FunctionExpr) expr {
	p := &proto{chunk: c.chunk, variadic: e.ParList.HasVargs, height: 2}
	inner := &compiler{proto: p, outer: c, nesting: c.nesting, floor: c.nesting, around: c.around + len(c.visible)}
	if p.params = inner.declareVariables(e, e.ParList.Names...); p.variadic {
		p.arg = inner.declareVariables(e, "arg")[0]
	}
	p.body = inner.compileBlock(e.Stmts)
	c.chunk.size += nodeSize + len(p.captures)*cellSize
	return func(m *machine) value {
		m.chargeMemory(functionSize + len(p.captures)*cellSize)
		f := &function{proto: p, cells: make([]*cell, len(p.captures))}
		for i, from := range p.captures {
			if from.cell < 0 {
				f.cells[i] = m.stack[m.base+from.slot].(*cell)
			} else {
				f.cells[i] = m.cells[from.cell]
			}
		}
		return f
	}
}
