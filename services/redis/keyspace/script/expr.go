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

func constant(v value) expr { return func(*machine) value { return v } }

func (c *compiler) site(at ast.PositionHolder, operands ...ast.Expr) *site {
	s := &site{line: at.Line()}
	for i, e := range operands {
		switch e := e.(type) {
		case *ast.IdentExpr:
			s.operands[i] = origin{"upvalue", e.Value}
			if v := c.resolve(e); v.variable == nil {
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

func (c *compiler) expr(e ast.Expr) expr {
	c.descend(e)
	defer c.ascend()
	switch e := e.(type) {
	case *ast.TrueExpr:
		return constant(true)
	case *ast.FalseExpr:
		return constant(false)
	case *ast.StringExpr:
		return constant(e.Value)
	case *ast.NumberExpr:
		f, ok := parseNumber(e.Value)
		if !ok {
			panic(&parse.Error{Pos: ast.Position{Line: e.Line()}, Message: "malformed number", Token: e.Value})
		}
		return constant(f)
	case *ast.IdentExpr:
		return c.name(e)
	case *ast.AttrGetExpr:
		o, s := c.operands(e.Object, e.Key), c.site(e, e.Object)
		return func(m *machine) value {
			t, key := o.values(m)
			return m.index(t, key, s)
		}
	case *ast.Comma3Expr, *ast.FuncCallExpr:
		all := c.multiValue(e)
		return func(m *machine) value {
			at := len(m.stack)
			all(m)
			return m.result(at)
		}
	case *ast.TableExpr:
		return c.constructor(e)
	case *ast.FunctionExpr:
		return c.closure(e)
	case *ast.LogicalOpExpr:
		return c.logical(e)
	case *ast.RelationalOpExpr:
		return c.comparison(e)
	case *ast.ArithmeticOpExpr:
		return c.arithmetic(e)
	case *ast.StringConcatOpExpr:
		return c.concatenation(e)
	case *ast.UnaryMinusOpExpr:
		x, s := c.expr(e.Expr), c.site(e, e.Expr)
		return func(m *machine) value {
			v := x(m)
			return m.arithmetic(negate, v, v, s)
		}
	case *ast.UnaryNotOpExpr:
		x := c.expr(e.Expr)
		return func(m *machine) value { return !truthy(x(m)) }
	case *ast.UnaryLenOpExpr:
		return c.length(e)
	}
	return constant(nil)
}

func (c *compiler) name(e *ast.IdentExpr) expr {
	switch v := c.resolve(e); {
	case v.variable == nil:
		if global := globals.get(e.Value); global != nil {
			return constant(global)
		}
		name, line := e.Value, e.Line()
		return func(m *machine) value { return m.global(name, line) }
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

// global returns a global variable whose value differs between scripts.
func (m *machine) global(name string, line int) value {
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
		prepare, s := c.callee(call)
		return func(m *machine) {
			at := len(m.stack)
			prepare(m)
			m.call(at, s)
		}
	}
	if !c.variadic {
		refuse(e, "cannot use '...' outside a vararg function near '...'")
	}
	c.spreads = true
	return func(m *machine) {
		m.spend(m.varargs)
		m.stack = append(m.stack, m.stack[m.base-m.varargs:m.base]...)
	}
}

// spreads reports whether e can produce a variable number of values as the last expression of a
// list.
func spreads(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.FuncCallExpr:
		return !e.AdjustRet
	case *ast.Comma3Expr:
		return !e.AdjustRet
	}
	return false
}

func (c *compiler) list(list []ast.Expr) pusher {
	var single []expr
	var last pusher
	for i, e := range list {
		if i < len(list)-1 || !spreads(e) {
			single = append(single, c.expr(e))
			continue
		}
		c.descend(e)
		last = c.multiValue(e)
		c.ascend()
	}
	return func(m *machine) {
		m.spend(len(single))
		for _, e := range single {
			m.push(e(m))
		}
		if last != nil {
			last(m)
		}
	}
}

// callee compiles the setup of a call, which pushes the function and its arguments.
func (c *compiler) callee(e *ast.FuncCallExpr) (pusher, *site) {
	if e.Func != nil {
		f, args := c.expr(e.Func), c.list(e.Args)
		return func(m *machine) {
			m.push(f(m))
			args(m)
		}, c.site(e, e.Func)
	}
	receiver, args, s, method := c.expr(e.Receiver), c.list(e.Args), c.site(e, e.Receiver), value(e.Method)
	return func(m *machine) {
		self := receiver(m)
		m.stack = append(m.stack, nil, self)
		f := m.index(self, method, s)
		m.stack[len(m.stack)-2] = f
		args(m)
	}, &site{e.Line(), [2]origin{{"method", e.Method}}}
}

// operands holds the two operands of a binary expression.
type operands struct {
	left, right expr
	plain       bool // evaluating right cannot run other code
}

func (c *compiler) operands(left, right ast.Expr) *operands {
	_, isConstant := right.(ast.ConstExpr)
	_, isName := right.(*ast.IdentExpr)
	return &operands{c.expr(left), c.expr(right), isConstant || isName}
}

func (o *operands) values(m *machine) (a, b value) {
	if a = o.left(m); o.plain {
		return a, o.right(m)
	}
	m.push(a)
	b = o.right(m)
	m.stack = m.stack[:len(m.stack)-1]
	return a, b
}

func (c *compiler) logical(e *ast.LogicalOpExpr) expr {
	left, right, decides := c.expr(e.Lhs), c.expr(e.Rhs), e.Operator == "or"
	return func(m *machine) value {
		if v := left(m); truthy(v) == decides {
			return v
		}
		return right(m)
	}
}

func (c *compiler) comparison(e *ast.RelationalOpExpr) expr {
	o, line, op := c.operands(e.Lhs, e.Rhs), e.Line(), e.Operator
	if op == "==" || op == "~=" {
		return func(m *machine) value {
			a, b := o.values(m)
			return m.equal(a, b, line) == (op[0] == '=')
		}
	}
	return func(m *machine) value {
		a, b := o.values(m)
		if op[0] == '>' {
			a, b = b, a
		}
		return m.less(a, b, len(op) == 2, line)
	}
}

func (c *compiler) arithmetic(e *ast.ArithmeticOpExpr) expr {
	o, s, op := c.operands(e.Lhs, e.Rhs), c.site(e, e.Lhs, e.Rhs), e.Operator[0]
	return func(m *machine) value {
		a, b := o.values(m)
		return m.arithmetic(op, a, b, s)
	}
}

func (c *compiler) concatenation(e *ast.StringConcatOpExpr) expr {
	var parts []expr
	var sites []site
	for {
		next, goesOn := e.Rhs.(*ast.StringConcatOpExpr)
		parts = append(parts, c.expr(e.Lhs))
		if sites = append(sites, *c.site(e, e.Lhs, e.Rhs)); !goesOn {
			break
		}
		e = next
	}
	parts = append(parts, c.expr(e.Rhs))
	return func(m *machine) value {
		at := len(m.stack)
		for _, part := range parts {
			m.push(part(m))
		}
		return m.concat(at, sites)
	}
}

func (c *compiler) length(e *ast.UnaryLenOpExpr) expr {
	x, s := c.expr(e.Expr), c.site(e, e.Expr)
	return func(m *machine) value {
		switch v := x(m).(type) {
		case string:
			return integer(len(v))
		case *table:
			return integer(v.length())
		default:
			m.wrongType(s, 0, "get length of", v)
			return nil
		}
	}
}

// constructor compiles a table constructor, {...}. Its fields are evaluated onto the stack, each
// key before its value.
func (c *compiler) constructor(e *ast.TableExpr) expr {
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
	values := c.list(all)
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
				if place(rest[0], items) < 0 { // otherwise the positional item with that index wins
					m.rawSet(t, rest[0], rest[1], line)
				}
				rest = rest[1:]
			}
		}
		m.stack = m.stack[:at]
		return t
	}
}

func (c *compiler) closure(e *ast.FunctionExpr) expr {
	p := &proto{chunk: c.chunk, variadic: e.ParList.HasVargs, height: 2}
	inner := &compiler{proto: p, outer: c, nesting: c.nesting, floor: c.nesting, around: c.around + len(c.visible)}
	if p.params = inner.declare(e, e.ParList.Names...); p.variadic {
		p.arg = inner.declare(e, "arg")[0]
	}
	p.body = inner.block(e.Stmts)
	c.chunk.size += nodeSize + len(p.captures)*cellSize
	return func(m *machine) value {
		m.charge(functionSize + len(p.captures)*cellSize)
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
