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
	registerPlanner((*binder).planSelect)
	registerPlanner((*binder).planInsert)
	registerPlanner((*binder).planUpdate)
	registerPlanner((*binder).planDelete)
	registerPlanner((*binder).planMerge)
	registerPlanner((*binder).planTruncate)
	registerPlanner((*binder).planCopy)
	registerPlanner((*binder).planExplain)
	registerPlanner((*binder).planCommitOffsets)

	// These statements apply to many kinds of object.
	registerPlanner((*binder).planDrop)
	registerPlanner((*binder).planRename)
	registerPlanner((*binder).planComment)

	registerPlanner((*binder).planCreateTable)
	registerPlanner((*binder).planAlter)
	registerPlanner((*binder).planCreateSequence)
	registerPlanner((*binder).planCreateIndex)
	registerPlanner((*binder).planReindex)
	registerPlanner((*binder).planCreateView)
	registerPlanner(planCreateGraph)
	registerPlanner(planAlterGraph)
	registerPlanner(planCreateAlert)
	registerPlanner(planAlterAlert)
	registerPlanner((*binder).planCreateSchema)
	registerPlanner((*binder).planAlterSchema)
	registerPlanner((*binder).planCreateExtension)
	registerPlanner((*binder).planCreatePolicy)
	registerPlanner((*binder).planAlterPolicy)
	registerPlanner((*binder).planDropPolicy)
	registerPlanner((*binder).planCreateTrigger)
	registerPlanner((*binder).planRenameTrigger)
	registerPlanner((*binder).planRestartTrigger)
	registerPlanner((*binder).planDropTrigger)
	registerPlanner((*binder).planCreateStream)
	registerPlanner((*binder).planAlterStream)
	registerPlanner((*binder).planCreateRetentionPolicy)
	registerPlanner((*binder).planAlterRetentionPolicy)
	registerPlanner((*binder).planDropRetentionPolicy)
	registerPlanner((*binder).planCreateSchedule)
	registerPlanner((*binder).planAlterSchedule)
	registerPlanner((*binder).planDropSchedule)

	registerPlanner((*binder).planCreateEnum)
	registerPlanner((*binder).planCreateComposite)
	registerPlanner((*binder).planCreateDomain)
	registerPlanner((*binder).planAlterType)

	registerPlanner((*binder).planCreateRoutine)
	registerPlanner((*binder).planCreateAggregate)
	registerPlanner((*binder).planAlterRoutine)
	registerPlanner((*binder).planCommentRoutine)
	registerPlanner((*binder).planDropRoutine)
	registerPlanner((*binder).planCall)

	registerPlanner((*binder).planCreateRole)
	registerPlanner((*binder).planAlterRole)
	registerPlanner((*binder).planDropRole)
	registerPlanner((*binder).planGrantRole)
	registerPlanner((*binder).planGrant)
	registerPlanner((*binder).planAlterDefaults)
	registerPlanner((*binder).planReassignOwned)
	registerPlanner((*binder).planDropOwned)
	registerPlanner((*binder).planAlterDatabase)

	// The executor handles these two at the top level. They get here inside another statement.
	registerPlanner(func(b *binder, _ *physical.Prepared, s *ast.Unsupported) error {
		return b.unsupportedError(-1, "%s is not supported", s.Name)
	})
	registerPlanner(func(b *binder, _ *physical.Prepared, _ *ast.CreateTableAs) error {
		return b.unsupportedError(-1, "CREATE TABLE AS is not supported here")
	})
}

// registerPlanner makes plan the function that plans nodes of type S.
func registerPlanner[S ast.Stmt](plan func(*binder, *physical.Prepared, S) error) {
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
	return b.unsupportedError(-1, "this kind of statement is not supported by the planner")
}
