package script

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/yuin/gopher-lua/ast"
	"github.com/yuin/gopher-lua/parse"
)

const (
	maxSource = 8 << 20
	maxTokens = 128 << 10 // the parser may allocate half a KiB per token
	maxLocals = 200       // live local variables per function
	maxCells  = 60        // upvalues per function
	nodeSize  = 128       // approximate bytes per compiled expression or statement
)

// chunk is a compilation unit.
type chunk struct{ size int }

// proto is the compiled code of a function. It is immutable, and shared by all executions of its
// script.
type proto struct {
	chunk    *chunk
	params   []*variable
	variadic bool
	// arg is the implicit variable after the parameters of a variadic function. It holds the extra
	// arguments as a table, unless the function uses "...".
	arg     *variable
	spreads bool
	slots   int
	// height is the approximate number of Go stack frames that a call needs.
	height int
	// captures lists where a new closure finds its upvalues.
	captures []capture
	body     stmt
}

// variable is a local variable. Its slot holds a *cell if a closure captures it, which is known
// only at the end of its scope.
type variable struct {
	name     string
	slot     int
	captured bool
}

// capture is an upvalue: either a local variable of the enclosing function, or one of that
// function's own upvalues.
type capture struct {
	*variable
	cell int // index of the upvalue, or -1 for a local variable
}

// stmt executes a statement. Beforehand, the stack ends with the frame's slots. Afterwards, only
// return values, or the function and arguments of a tail call, may follow them.
type stmt func(*machine) flow

type flow uint8

const (
	goesOn flow = iota
	breaks
	returns
	tailCalls
)

// compiler compiles one function. It reports errors by panicking with a *parse.Error.
type compiler struct {
	*proto
	outer   *compiler
	visible []*variable
	around  int // the number of variables in enclosing functions
	loops   int
	// nesting is the depth of the current syntax node, and floor is the depth of the function's
	// node.
	nesting, floor int
}

func compile(source []byte, name string) (f *function, err error) {
	defer func() {
		r := recover()
		if e, ok := r.(*parse.Error); ok {
			err = syntaxError(e, source, name)
		} else if r != nil {
			panic(r)
		}
	}()
	source = plainComments(source)
	if len(source) > maxSource || len(source) > maxTokens && countTokens(source) > maxTokens {
		return nil, fmt.Errorf("%s: a script may have at most %d MiB and %d tokens", name, maxSource>>20, maxTokens)
	}
	stmts, err := parse.Parse(bytes.NewReader(source), name)
	if e, ok := errors.AsType[*parse.Error](err); ok {
		return nil, syntaxError(e, source, name)
	} else if err != nil {
		return nil, err
	}
	c := &compiler{proto: &proto{chunk: &chunk{size: 1024 + 2*len(source)}, variadic: true}}
	c.body = c.compileBlock(stmts)
	return &function{proto: c.proto}, nil
}

func countTokens(source []byte) (n int) {
	scanner, lexer := parse.NewScanner(bytes.NewReader(source), ""), new(parse.Lexer)
	for ; n <= maxTokens; n++ {
		if t, err := scanner.Scan(lexer); err != nil || t.Type == parse.EOF {
			break
		}
	}
	return n
}

func syntaxError(e *parse.Error, source []byte, name string) error {
	line, near, text := e.Pos.Line, e.Token, e.Message
	if line == parse.EOF {
		line, near = 1+bytes.Count(source, []byte{'\n'}), "<eof>"
	}
	if text == "syntax error" {
		text = "unexpected symbol"
	}
	if near != "" {
		text += " near '" + near[:min(len(near), 80)] + "'"
	}
	return fmt.Errorf("%s:%d: %s", name, line, text)
}

func failCompilation(at ast.PositionHolder, text string) {
	panic(&parse.Error{Pos: ast.Position{Line: at.Line()}, Message: text})
}

// enterNode enters a syntax node and enforces the nesting limit. It must be paired with a call of
// ascend.
func (c *compiler) enterNode(at ast.PositionHolder) {
	if c.nesting++; c.nesting > maxNesting {
		failCompilation(at, "chunk has too many syntax levels")
	}
	c.height = max(c.height, 2*(c.nesting-c.floor)+2)
	c.chunk.size += nodeSize
}

func (c *compiler) leaveNode() { c.nesting-- }

func (c *compiler) declareVariables(at ast.PositionHolder, names ...string) []*variable {
	first := len(c.visible)
	if first+len(names) > maxLocals || c.around > 4*maxLocals {
		failCompilation(at, fmt.Sprintf("function has more than %d local variables", maxLocals))
	}
	for _, name := range names {
		c.visible = append(c.visible, &variable{name: name, slot: len(c.visible)})
	}
	c.slots = max(c.slots, len(c.visible))
	c.chunk.size += len(names) * nodeSize
	return slices.Clone(c.visible[first:])
}

// leaveScope ends the scope of all variables except the first n.
func (c *compiler) leaveScope(n int) { c.visible = c.visible[:n] }

// resolveName looks up a name. The result has a nil variable for a global.
func (c *compiler) resolveName(e *ast.IdentExpr) capture {
	for _, v := range slices.Backward(c.visible) {
		if v.name == e.Value {
			return capture{v, -1}
		}
	}
	if i := slices.IndexFunc(c.captures, func(v capture) bool { return v.name == e.Value }); i >= 0 {
		return capture{c.captures[i].variable, i}
	}
	if c.outer == nil {
		return capture{}
	}
	from := c.outer.resolveName(e)
	if from.variable == nil {
		return from
	}
	if len(c.captures) == maxCells {
		failCompilation(e, fmt.Sprintf("function has more than %d upvalues", maxCells))
	}
	from.captured, c.captures = true, append(c.captures, from)
	return capture{from.variable, len(c.captures) - 1}
}

// declareVariable creates a new instance of a variable. Closures that captured an earlier instance keep
// that one.
func (m *machine) declareVariable(v *variable, x value) {
	if v.captured {
		m.chargeMemory(cellSize)
		x = &cell{x}
	}
	m.stack[m.base+v.slot] = x
}

// declareAll pops the values starting at stack index at into new instances of vars.
func (m *machine) declareAll(vars []*variable, at int) {
	m.resizeStack(at + len(vars))
	for i, v := range vars {
		m.declareVariable(v, m.stack[at+i])
	}
	m.stack = m.stack[:at]
}

func (c *compiler) compileBlock(stmts []ast.Stmt) stmt {
	defer c.leaveScope(len(c.visible))
	return c.compileSequence(stmts)
}

// compileSequence compiles a block without ending its scope.
func (c *compiler) compileSequence(stmts []ast.Stmt) stmt {
	all := make([]stmt, len(stmts))
	for i, s := range stmts {
		all[i] = c.compileStmt(s)
	}
	return func(m *machine) flow {
		m.safePoint(1 + len(all))
		for _, s := range all {
			if how := s(m); how != goesOn {
				return how
			}
		}
		return goesOn
	}
}

func (c *compiler) compileStmt(s ast.Stmt) stmt {
	c.enterNode(s)
	defer c.leaveNode()
	switch s := s.(type) {
	case *ast.LocalAssignStmt:
		return c.compileLocal(s)
	case *ast.AssignStmt:
		return c.compileAssign(s.Lhs, s.Rhs)
	case *ast.FuncDefStmt:
		return c.compileFuncDef(s)
	case *ast.FuncCallStmt:
		call := c.compileExpr(s.Expr)
		return func(m *machine) flow { call(m); return goesOn }
	case *ast.DoBlockStmt:
		return c.compileBlock(s.Stmts)
	case *ast.IfStmt:
		return c.ifStmt(s)
	case *ast.WhileStmt:
		return c.compileWhile(s)
	case *ast.RepeatStmt:
		return c.compileRepeat(s)
	case *ast.NumberForStmt:
		return c.numericFor(s)
	case *ast.GenericForStmt:
		return c.genericFor(s)
	case *ast.ReturnStmt:
		return c.returnStmt(s)
	case *ast.BreakStmt:
		if c.loops == 0 {
			failCompilation(s, "no loop to break")
		}
		return func(*machine) flow { return breaks }
	}
	failCompilation(s, "Lua 5.1 has neither goto nor labels")
	return nil
}

func (c *compiler) compileLocal(s *ast.LocalAssignStmt) stmt {
	// The parser sets a last line only for "local function", whose body can refer to its own name.
	if s.LastLine() != 0 {
		v := c.declareVariables(s, s.Names...)[0]
		f := c.compileExpr(s.Exprs[0])
		return func(m *machine) flow {
			m.declareVariable(v, nil)
			m.setLocal(v, f(m))
			return goesOn
		}
	}
	if len(s.Names) == 1 && len(s.Exprs) == 1 {
		e := c.compileExpr(s.Exprs[0])
		v := c.declareVariables(s, s.Names...)[0]
		return func(m *machine) flow { m.declareVariable(v, e(m)); return goesOn }
	}
	values := c.compileExprList(s.Exprs)
	vars := c.declareVariables(s, s.Names...)
	return func(m *machine) flow {
		at := len(m.stack)
		values(m)
		m.declareAll(vars, at)
		return goesOn
	}
}

func (m *machine) setLocal(v *variable, x value) {
	if v.captured {
		m.stack[m.base+v.slot].(*cell).v = x
	} else {
		m.stack[m.base+v.slot] = x
	}
}

// target is the left side of an assignment. Unless it is a variable, it has table and key
// expressions, whose values are passed to store.
type target struct {
	table, key expr
	store      func(m *machine, table, key, v value)
}

func (c *compiler) compileTarget(e ast.Expr) target {
	if e, ok := e.(*ast.AttrGetExpr); ok {
		s := c.newSite(e, e.Object)
		return target{c.compileExpr(e.Object), c.compileExpr(e.Key), func(m *machine, t, key, v value) { m.setIndex(t, key, v, s) }}
	}
	c.chunk.size += nodeSize
	switch v, line := c.resolveName(e.(*ast.IdentExpr)), e.Line(); {
	case v.variable == nil:
		return target{store: func(m *machine, _, _, _ value) { m.failAt(line, errReadOnly) }}
	case v.cell < 0:
		return target{store: func(m *machine, _, _, x value) { m.setLocal(v.variable, x) }}
	default:
		return target{store: func(m *machine, _, _, x value) { m.cells[v.cell].v = x }}
	}
}

func (c *compiler) compileAssign(left, right []ast.Expr) stmt {
	if len(left) > maxLocals {
		failCompilation(left[0], fmt.Sprintf("more than %d variables in assignment", maxLocals))
	}
	targets := make([]target, len(left))
	for i, e := range left {
		targets[i] = c.compileTarget(e)
	}
	if len(left) == 1 && len(right) == 1 && targets[0].table == nil {
		store, e := targets[0].store, c.compileExpr(right[0])
		return func(m *machine) flow { store(m, nil, nil, e(m)); return goesOn }
	}
	values := c.compileExprList(right)
	return func(m *machine) flow {
		at := len(m.stack)
		for _, t := range targets {
			if t.table == nil {
				m.stack = append(m.stack, nil, nil)
			} else {
				m.push(t.table(m))
				m.push(t.key(m))
			}
		}
		first := len(m.stack)
		values(m)
		m.resizeStack(first + len(targets))
		for i, t := range slices.Backward(targets) {
			t.store(m, m.stack[at+2*i], m.stack[at+2*i+1], m.stack[first+i])
		}
		m.stack = m.stack[:at]
		return goesOn
	}
}

func (c *compiler) compileFuncDef(s *ast.FuncDefStmt) stmt {
	name := s.Name.Func
	if name == nil {
		name = &ast.AttrGetExpr{Object: s.Name.Receiver, Key: &ast.StringExpr{Value: s.Name.Method}}
		name.SetLine(s.Line())
		s.Func.ParList.Names = slices.Insert(s.Func.ParList.Names, 0, "self")
	}
	return c.compileAssign([]ast.Expr{name}, []ast.Expr{s.Func})
}

func (c *compiler) returnStmt(s *ast.ReturnStmt) stmt {
	if len(s.Exprs) == 1 {
		if e, ok := s.Exprs[0].(*ast.FuncCallExpr); ok && !e.AdjustRet {
			prepare, s := c.compileCallSetup(e)
			return func(m *machine) flow {
				at := len(m.stack)
				if prepare(m); m.resolveCallable(at, s).proto != nil {
					return tailCalls
				}
				m.call(at, s)
				return returns
			}
		}
	}
	values := c.compileExprList(s.Exprs)
	return func(m *machine) flow { values(m); return returns }
}
