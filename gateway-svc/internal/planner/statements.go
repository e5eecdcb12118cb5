package planner

import (
	"maps"
	"reflect"
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
)

// planFunc plans a statement into p.
type planFunc func(b *binder, p *physical.Prepared, stmt ast.Stmt) error

// planFuncs maps the type of a syntax node to the function that plans it.
var planFuncs = map[reflect.Type]planFunc{}

// init fills planFuncs. A variable initializer cannot do so, because EXPLAIN, COPY and WITH use the
// map to plan the statement inside them.
func init() {
	register((*binder).planSelect)
	register((*binder).planInsert)
	register((*binder).planUpdate)
	register((*binder).planDelete)
	register((*binder).planMerge)
	register((*binder).planTruncate)
	register((*binder).planCopy)
	register((*binder).planExplain)

	// These statements apply to many kinds of object.
	register((*binder).planDrop)
	register((*binder).planRename)
	register((*binder).planComment)

	register((*binder).planCreateTable)
	register((*binder).planAlter)
	register((*binder).planCreateSequence)
	register((*binder).planCreateIndex)
	register((*binder).planCreateView)
	register((*binder).planCreateSchema)
	register((*binder).planAlterSchema)
	register((*binder).planCreateExtension)
	register((*binder).planCreatePolicy)
	register((*binder).planAlterPolicy)
	register((*binder).planDropPolicy)
	register((*binder).planCreateRetentionPolicy)
	register((*binder).planAlterRetentionPolicy)
	register((*binder).planDropRetentionPolicy)

	register((*binder).planCreateEnum)
	register((*binder).planCreateComposite)
	register((*binder).planCreateDomain)
	register((*binder).planAlterType)

	register((*binder).planCreateRole)
	register((*binder).planAlterRole)
	register((*binder).planDropRole)
	register((*binder).planGrantRole)
	register((*binder).planGrant)
	register((*binder).planAlterDefaults)
	register((*binder).planReassignOwned)
	register((*binder).planDropOwned)
	register((*binder).planAlterDatabase)

	// The executor handles these two at the top level. They get here inside another statement.
	register(func(b *binder, _ *physical.Prepared, s *ast.Unsupported) error {
		return b.unsupported(-1, "%s is not supported", s.Name)
	})
	register(func(b *binder, _ *physical.Prepared, _ *ast.CreateTableAs) error {
		return b.unsupported(-1, "CREATE TABLE AS is not supported here")
	})
}

// register makes plan the function that plans nodes of type S.
func register[S ast.Stmt](plan func(*binder, *physical.Prepared, S) error) {
	planFuncs[reflect.TypeFor[S]()] = func(b *binder, p *physical.Prepared, stmt ast.Stmt) error {
		return plan(b, p, stmt.(S))
	}
}

// NodeTypes returns the types of the syntax nodes that Plan accepts, in no particular order.
func NodeTypes() []reflect.Type { return slices.Collect(maps.Keys(planFuncs)) }

// planStatement plans stmt into p.
func (b *binder) planStatement(p *physical.Prepared, stmt ast.Stmt) error {
	if b.parts == nil && withOf(stmt).Writes() {
		return b.planParts(p, stmt)
	}
	if plan := planFuncs[reflect.TypeOf(stmt)]; plan != nil {
		return plan(b, p, stmt)
	}
	return b.unsupported(-1, "this kind of statement is not supported by the planner")
}
