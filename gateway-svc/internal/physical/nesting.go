package physical

import (
	"context"
	"slices"

	"nodedb.internal/gateway-svc/internal/trigger"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/lock"
	"nodedb.internal/services/sql/value"
)

// Nesting is the state of a statement inside which triggers and VOLATILE functions can run other
// statements. The statement's referential actions share it.
//
// Such a statement still sends its rows in batches. A nested statement must see the rows that were
// written before it, so BeforeNested sends them early, but only if the nested statement could notice.
type Nesting struct {
	Triggers *trigger.Queue

	run     *Execution   // the statement's own execution; nil until it has begun
	writers []*rowWriter // the writes in progress
	// nestedWrites counts the nested statements that have written to each table. nestedCascades
	// counts those whose referential actions may have written to any table with a foreign key.
	nestedWrites   map[catalog.ID]int
	nestedCascades int
}

// Cascade is a kind of write to a table that can set off referential actions.
type Cascade struct {
	Table catalog.ID
	Event catalog.TriggerEvents
}

// BeforeNested must be called before a statement that sees the transaction's newest writes runs
// inside this one, at any depth. p is the plan of the nested statement. It is nil before DDL, and
// before a savepoint is set, because rolling back to the savepoint must not undo this statement's
// rows. n may be nil.
func (n *Nesting) BeforeNested(ctx context.Context, p *Prepared) error {
	if n == nil || n.run == nil || n.run.prepared.Shape.Writes == None {
		return nil
	}
	followsKeys := p != nil && n.noteWrites(p)
	changes := func(table catalog.ID) bool { return p == nil || followsKeys || p.Modes[table] >= lock.RowExclusive }
	for _, w := range n.writers {
		id := w.table.ID
		// A STABLE function shares the view of the nested statement that calls it, and may read any table.
		if changes(id) || p.Shape.Calls || slices.ContainsFunc(p.Tables, func(t plan.Table) bool { return t.ID == id }) {
			if err := w.flush(ctx); err != nil {
				return err
			}
		}
	}
	return n.run.Remote.ClaimKeys(ctx, changes)
}

// noteWrites records the tables that a nested statement writes. It reports whether the statement can
// also reach other tables through foreign keys.
func (n *Nesting) noteWrites(p *Prepared) (followsKeys bool) {
	if len(p.Cascades) > 0 {
		n.nestedCascades++
	}
	for id, mode := range p.Modes {
		if mode < lock.RowExclusive {
			continue
		}
		if n.nestedWrites == nil {
			n.nestedWrites = map[catalog.ID]int{}
		}
		n.nestedWrites[id]++
		c := n.run.Snapshot.Collection(id)
		followsKeys = followsKeys || c == nil || len(c.ForeignKeys) > 0
	}
	return followsKeys || len(p.Cascades) > 0
}

// writesTo returns a number that grows whenever a nested statement may have changed rows of c. n may
// be nil.
func (n *Nesting) writesTo(c *catalog.Collection) int {
	switch {
	case n == nil:
		return 0
	case len(c.ForeignKeys) > 0:
		return n.nestedWrites[c.ID] + n.nestedCascades
	}
	return n.nestedWrites[c.ID]
}

// fireAfterTriggers returns an operator that runs the writes of op to their end, enforces their keys
// and fires their AFTER triggers. Only then does it yield the rows of op.
func (x *Execution) fireAfterTriggers(op exec.Operator) exec.Operator {
	return &writeOperator{run: func(ctx context.Context, out *[]*value.Batch) error {
		if err := exec.Drain(ctx, op, KeepRows(x, out)); err != nil {
			return err
		}
		if err := x.Remote.EnforceKeys(ctx); err != nil {
			return err
		}
		return x.Nesting.Triggers.FireAfter()
	}}
}
