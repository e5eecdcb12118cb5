package executor

import (
	"errors"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/rpc/wire"
)

// errUnexpected stops a statement, before it has done anything, if it can have more effect than the
// frontend declared. If this gateway failed, the frontend would wrongly retry the statement or
// report that it had no effect.
var errUnexpected = errors.New("the statement has more of an effect than its frontend expects")

// flagUnexpected converts errUnexpected into the Unexpected flag of the result.
func (x *execution) flagUnexpected(err error) error {
	if x.res.Unexpected = errors.Is(err, errUnexpected); x.res.Unexpected {
		x.res.Tag = ""
		return nil
	}
	return err
}

// defaultEffect is the effect of a statement whose handler declares none. Inside a transaction block
// there is none, because the block is lost together with its gateway.
func (x *execution) defaultEffect() wire.Effect {
	if x.req.Session.Block != wire.NoBlock {
		return wire.NoEffect
	}
	return wire.AnyEffect
}

// noEffect is the effect of a statement that only reads, whose plan is checked by effectOfPlan, or
// that changes only session state, which the frontend applies when it gets the response.
func noEffect(*execution, ast.Stmt) wire.Effect { return wire.NoEffect }

func selectEffect(_ *execution, s ast.Stmt) wire.Effect {
	if ast.TableAs(s) != nil {
		return wire.AnyEffect
	}
	return wire.NoEffect
}

func transactionEffect(x *execution, stmt ast.Stmt) wire.Effect {
	switch s := stmt.(*ast.Transaction); {
	case s.Chain: // No other gateway knows the options of the next block.
		return wire.AnyEffect
	case s.Kind == ast.Begin, s.Kind == ast.Rollback: // A block that is lost with its gateway leaves nothing.
		return wire.NoEffect
	case s.Kind != ast.Commit:
		return x.defaultEffect()
	case x.s.onlyNotifies() || x.s.hasRestartedSequences():
		return wire.AnyEffect
	}
	return wire.KeyedEffect
}

// hasRestartedSequences reports whether the session's block has restarted sequences. They are updated after the
// commit, so the commit record does not prove to another gateway that all work is done.
func (s *session) hasRestartedSequences() bool {
	s.mu.Lock()
	b := s.block
	s.mu.Unlock()
	return b != nil && len(b.counterStates()) > 0
}

func (x *execution) effectOfPlan(p *physical.Prepared) wire.Effect {
	switch {
	case x.req.Session.Block != wire.NoBlock:
		return wire.NoEffect
	case p.Root == nil, p.Once, p.Shape.Nests && p.Shape.Writes == physical.None:
		return wire.AnyEffect
	case p.Shape.Writes != physical.None:
		return wire.KeyedEffect
	}
	return wire.NoEffect
}
