package planner

import (
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// planCreateRetentionPolicy plans CREATE RETENTION POLICY.
func (b *binder) planCreateRetentionPolicy(p *physical.Prepared, q *ast.CreateRetentionPolicy) error {
	p.Command = "CREATE RETENTION POLICY"
	c, err := b.retentionTable(p, &q.Table, false)
	if err != nil {
		return err
	}
	seconds, err := catalog.ParseRetention(q.DropAfter)
	switch {
	case err != nil:
		return err
	case c.Retention == nil:
		b.addAlterActions(p, c, []catalog.Action{{SetRetention: &catalog.RetentionPolicy{Name: q.Name, DropAfter: seconds}}})
	case q.IfNotExists && c.Retention.Name == q.Name:
		addNotice(p, dberr.DuplicateObject, "retention policy \"%s\" on \"%s\" already exists, skipping", q.Name, c.Name)
	default:
		return b.errorf(-1, dberr.DuplicateObject, "time-series collection \"%s\" already has retention policy \"%s\"", c.Name, c.Retention.Name).
			WithHint("A collection has at most one retention policy. Use ALTER RETENTION POLICY to change it.")
	}
	return nil
}

// planAlterRetentionPolicy plans ALTER RETENTION POLICY.
func (b *binder) planAlterRetentionPolicy(p *physical.Prepared, q *ast.AlterRetentionPolicy) error {
	p.Command = "ALTER RETENTION POLICY"
	c, err := b.retentionTable(p, &q.Table, false)
	if err != nil {
		return err
	}
	if c.Retention == nil || c.Retention.Name != q.Name {
		return b.noRetentionPolicyError(c, q.Name)
	}
	policy := *c.Retention
	switch {
	case q.Pause || q.Resume:
		policy.Paused = q.Pause
	case q.RenameTo != "":
		policy.Name = q.RenameTo
	default:
		if policy.DropAfter, err = catalog.ParseRetention(q.DropAfter); err != nil {
			return err
		}
	}
	b.addAlterActions(p, c, []catalog.Action{{SetRetention: &policy}})
	return nil
}

// planDropRetentionPolicy plans DROP RETENTION POLICY.
func (b *binder) planDropRetentionPolicy(p *physical.Prepared, q *ast.DropRetentionPolicy) error {
	p.Command = "DROP RETENTION POLICY"
	c, err := b.retentionTable(p, &q.Table, q.IfExists)
	switch {
	case c == nil || err != nil:
		return err
	case c.Retention != nil && c.Retention.Name == q.Name:
		b.addAlterActions(p, c, []catalog.Action{{DropRetention: true}})
	case q.IfExists:
		addNotice(p, dberr.SuccessfulCompletion, "retention policy \"%s\" on \"%s\" does not exist, skipping", q.Name, c.Name)
	default:
		return b.noRetentionPolicyError(c, q.Name)
	}
	return nil
}

// retentionTable finds the collection whose policy a statement changes. With ifExists it may return
// nil.
func (b *binder) retentionTable(p *physical.Prepared, n *ast.Name, ifExists bool) (*catalog.Collection, error) {
	c, err := b.findAlterTarget(p, n, ifExists)
	if c == nil || err != nil {
		return nil, err
	}
	return c, c.RequireRetentionSupport()
}

func (b *binder) noRetentionPolicyError(c *catalog.Collection, name string) error {
	return b.errorf(-1, dberr.UndefinedObject, "retention policy \"%s\" on \"%s\" does not exist", name, c.Name)
}
