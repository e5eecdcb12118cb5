package script

import "github.com/yuin/gopher-lua/ast"

// ifStmt compiles an if statement with all its elseif branches, which the parser nests.
func (c *compiler) ifStmt(s *ast.IfStmt) stmt {
	var conditions []expr
	var branches []stmt
	rest := []ast.Stmt{s}
	for len(rest) == 1 {
		s, ok := rest[0].(*ast.IfStmt)
		if !ok {
			break
		}
		conditions, branches, rest = append(conditions, c.compileExpr(s.Condition)), append(branches, c.compileBlock(s.Then)), s.Else
	}
	otherwise := c.compileBlock(rest)
	return func(m *machine) flow {
		for i, condition := range conditions {
			if truthy(condition(m)) {
				return branches[i](m)
			}
		}
		return otherwise(m)
	}
}

// compileLoopBody compiles a loop body. The caller ends its scope.
func (c *compiler) compileLoopBody(stmts []ast.Stmt) stmt {
	c.loops++
	body := c.compileSequence(stmts)
	c.loops--
	return body
}

// flowAfterLoop returns the control flow after a loop whose body ended with how.
func flowAfterLoop(how flow) flow {
	if how == breaks {
		return goesOn
	}
	return how
}

func (c *compiler) compileWhile(s *ast.WhileStmt) stmt {
	defer c.leaveScope(len(c.visible))
	condition, body := c.compileExpr(s.Condition), c.compileLoopBody(s.Stmts)
	return func(m *machine) flow {
		for truthy(condition(m)) {
			if how := body(m); how != goesOn {
				return flowAfterLoop(how)
			}
		}
		return goesOn
	}
}

func (c *compiler) compileRepeat(s *ast.RepeatStmt) stmt {
	defer c.leaveScope(len(c.visible))
	body, condition := c.compileLoopBody(s.Stmts), c.compileExpr(s.Condition)
	return func(m *machine) flow {
		for {
			if how := body(m); how != goesOn || truthy(condition(m)) {
				return flowAfterLoop(how)
			}
		}
	}
}

// numericFor compiles a numeric for loop.
func (c *compiler) numericFor(s *ast.NumberForStmt) stmt {
	defer c.leaveScope(len(c.visible))
	line := s.Line()
	bound := func(e ast.Expr, what string) func(*machine) float64 {
		if e == nil {
			return func(*machine) float64 { return 1 }
		}
		x := c.compileExpr(e)
		return func(m *machine) float64 {
			f, ok := m.asNumber(x(m))
			if !ok {
				m.failAt(line, "'for' "+what+" must be a number")
			}
			return f
		}
	}
	from, to, by := bound(s.Init, "initial value"), bound(s.Limit, "limit"), bound(s.Step, "step")
	v := c.declareVariables(s, s.Name)[0]
	body := c.compileLoopBody(s.Stmts)
	return func(m *machine) flow {
		for i, limit, step := from(m), to(m), by(m); step > 0 && i <= limit || step <= 0 && i >= limit; i += step {
			m.declareVariable(v, numberValue(i))
			if how := body(m); how != goesOn {
				return flowAfterLoop(how)
			}
		}
		return goesOn
	}
}

// genericFor compiles a generic for loop.
func (c *compiler) genericFor(s *ast.GenericForStmt) stmt {
	defer c.leaveScope(len(c.visible))
	values, where := c.compileExprList(s.Exprs), c.newSite(s)
	state := c.declareVariables(s, "(function)", "(state)", "(control)")
	vars := c.declareVariables(s, s.Names...)
	body := c.compileLoopBody(s.Stmts)
	return func(m *machine) flow {
		at, first := len(m.stack), m.base+state[0].slot
		values(m)
		for m.declareAll(state, at); ; {
			m.stack = append(m.stack, m.stack[first:first+3]...)
			if m.call(at, where); len(m.stack) == at || m.stack[at] == nil {
				m.stack = m.stack[:at]
				return goesOn
			}
			m.stack[first+2] = m.stack[at]
			m.declareAll(vars, at)
			if how := body(m); how != goesOn {
				return flowAfterLoop(how)
			}
		}
	}
}
