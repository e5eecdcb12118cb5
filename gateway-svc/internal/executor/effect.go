package executor

import (
	"errors"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/rpc/wire"
)

// errUnexpected ends a statement, before it has done anything, that its frontend would repeat or
// call undone, wrongly, if this gateway went away.
var errUnexpected = errors.New("the statement has more of an effect than its frontend expects")

// unexpected makes an answer of errUnexpected.
func (x *execution) unexpected(err error) error {
	if x.res.Unexpected = errors.Is(err, errUnexpected); x.res.Unexpected {
		return nil
	}
	return err
}

// effectOf returns the effect of a statement, as far as its plan does not tell.
func (x *execution) effectOf(stmt ast.Stmt) wire.Effect {
	switch s := stmt.(type) {
	case *ast.Select:
		if ast.TableAs(s) != nil {
			return wire.AnyEffect
		}
		return wire.NoEffect
	case *ast.Insert, *ast.Update, *ast.Delete, *ast.Merge, *ast.Show, *ast.ShowObjects, *ast.ShowAudit, *ast.ShowQuarantine, *ast.Describe:
		return wire.NoEffect
	case *ast.Transaction:
		if s.Chain { // no other gateway knows the options of the next block
			return wire.AnyEffect
		} else if s.Kind == ast.Commit && (x.s.onlyNotifies() || x.s.restarts()) {
			return wire.AnyEffect
		} else if s.Kind == ast.Commit {
			return wire.KeyedEffect
		}
	}
	if x.req.Session.Block != wire.NoBlock {
		return wire.NoEffect
	}
	return wire.AnyEffect
}

// restarts reports whether the session's block has restarted sequences. These follow its commit,
// whose record therefore does not tell another gateway that all is done.
func (s *session) restarts() bool {
	s.mu.Lock()
	b := s.block
	s.mu.Unlock()
	return b != nil && len(b.counted()) > 0
}

func (x *execution) effectOfPlan(p *physical.Prepared) wire.Effect {
	switch {
	case x.req.Session.Block != wire.NoBlock:
		return wire.NoEffect
	case p.Root == nil, p.Once:
		return wire.AnyEffect
	case p.Shape.Writes != physical.None:
		return wire.KeyedEffect
	}
	return wire.NoEffect
}
