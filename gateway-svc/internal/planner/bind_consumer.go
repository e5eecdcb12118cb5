package planner

import (
	"nodedb.internal/gateway-svc/internal/group"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// This file binds reads of consumer groups and topics, and COMMIT OFFSETS.

// allowGroupRead is called with the query of a statement, or of an INSERT. If the query reads a consumer
// group, it returns a copy without LIMIT and WAIT, which belong to the read. The receipt covers all events
// that are read, so nothing above the read may stop early.
func (b *binder) allowGroupRead(q *ast.Select) (*ast.Select, error) {
	if q.GroupRead() == nil {
		return q, nil
	}
	if q.OrderBy != nil || q.Offset != nil || q.Locking != nil || q.AsOf != nil || b.groupQuery != nil {
		return nil, b.unsupportedError(q.GroupRead().Pos(), "a read of a consumer group cannot have ORDER BY, OFFSET, FOR UPDATE or AS OF SYSTEM TIME, and a statement can have only one")
	}
	rest := *q
	rest.Limit, rest.Wait, b.groupQuery = nil, nil, q
	return &rest, nil
}

// bindGroupRead binds the FROM item of a query that allowGroupRead has accepted.
func (b *binder) bindGroupRead(t *ast.GroupRead) (logical.Rel, []*scopeItem, bool, error) {
	q := b.groupQuery
	if q.GroupRead() != t || b.defining != nil || b.routines.body != nil {
		return nil, nil, false, b.unsupportedError(t.Pos(), "a consumer group can be read only as the single FROM item of a SELECT statement or of INSERT ... SELECT").
			WithHint("Joins, subqueries, views and set operations could lose events that the receipt covers.")
	}
	columns, name := physical.StreamColumns, "changes"
	if t.Topic != nil {
		columns, name = physical.TopicColumns, t.Topic.Name
	}
	r := &logical.Source{Args: make([]expr.Expr, 3)}
	types := []value.Type{textType, int8Type, value.Of(value.Interval)}
	for i, arg := range []ast.Expr{t.Stream, q.Limit, q.Wait} {
		var err error
		if r.Args[i], err = b.bindChangeArg(&scope{clause: clauseFunctionFrom}, arg, types[i]); err != nil {
			return nil, nil, false, err
		}
	}
	for _, c := range columns {
		r.Out = append(r.Out, b.opt.NewColumn(c.Name, c.Type))
	}
	out := logical.TypesOf(r.Out)
	r.Node = func(args []exec.Compiled) physical.Node {
		return &group.ReadNode{Group: t.Group, Topic: t.Topic, Stream: args[0], Limit: args[1], Wait: args[2], Out: out}
	}
	it := itemOf(name, "", r.Out)
	return r, []*scopeItem{it}, false, b.applyAlias(it, &t.Alias, name)
}

// asTopicRead returns the read of a topic if item is the table "topic" with an alias, and there is no such
// table. The parser cannot tell the two apart. Any other item is returned as it is.
func (b *binder) asTopicRead(s *scope, item ast.TableExpr) ast.TableExpr {
	t, ok := item.(*ast.Table)
	if !ok || t.Name.Name != "topic" || t.Name.Schema != "" || t.Alias.Name == "" || t.Alias.Columns != nil || t.Only || t.Sample != nil {
		return item
	}
	if s.ctes.find(t.Name.Name) != nil || b.findTransitionTable(&t.Name) != nil {
		return item
	}
	if c, v, _, err := b.lookupRelation(&t.Name); c != nil || v != nil || err != nil {
		return item
	}
	return &ast.Changes{At: t.At, Topic: &ast.Name{At: t.Alias.At, Name: t.Alias.Name}}
}

// planCommitOffsets plans COMMIT OFFSET and COMMIT OFFSETS.
func (b *binder) planCommitOffsets(p *physical.Prepared, q *ast.CommitOffsets) error {
	n, lo := &group.CommitNode{Group: q.Group}, b.opt.NewLowerer(p)
	for _, arg := range []struct {
		to  **exec.Compiled
		x   ast.Expr
		typ value.Type
	}{{&n.Partition, q.Partition, value.Of(value.Int4)}, {&n.Position, q.Position, textType}, {&n.Receipt, q.Receipt, textType}} {
		if arg.x == nil {
			continue
		}
		x, err := b.bindChangeArg(&scope{clause: clauseFunctionFrom}, arg.x, arg.typ)
		if err == nil {
			*arg.to, _, err = lo.Compile(x, nil)
		}
		if err != nil {
			return err
		}
	}
	if p.Command = "COMMIT OFFSETS"; q.Partition != nil {
		p.Command = "COMMIT OFFSET"
	}
	p.Root, p.Shape = n, physical.Shape{Reads: requestCount(lo.Reads), Nests: true}
	return nil
}
