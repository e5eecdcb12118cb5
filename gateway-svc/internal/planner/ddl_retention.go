package planner

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// planCreateRetentionPolicy plans CREATE RETENTION POLICY.
func (b *binder) planCreateRetentionPolicy(p *physical.Prepared, q *ast.CreateRetentionPolicy) error {
	p.Command = "CREATE RETENTION POLICY"
	if s, err := b.retentionStream(p, &q.Table); err != nil {
		return err
	} else if s != nil {
		return b.createStreamRetention(p, s, q)
	}
	c, err := b.retentionTable(p, &q.Table, false)
	if err != nil {
		return err
	}
	seconds, err := catalog.ParseRetention(q.DropAfter)
	switch {
	case err != nil:
		return err
	case c.Retention == nil, c.IsTopic() && c.Retention.Name == catalog.DefaultRetentionPolicy && q.Name != c.Retention.Name: // Every new topic has that one.
		policy := &catalog.RetentionPolicy{Name: q.Name, DropAfter: seconds}
		if policy.Column, err = b.retentionColumn(p, c, q.Column); err != nil {
			return err
		}
		b.setRetention(p, c, policy)
	case q.IfNotExists && c.Retention.Name == q.Name:
		addNotice(p, dberr.DuplicateObject, "retention policy \"%s\" on \"%s\" already exists, skipping", q.Name, c.Name)
	default:
		return b.secondRetentionPolicyError(c.Kind(), c.Name, c.Retention.Name)
	}
	return nil
}

// planAlterRetentionPolicy plans ALTER RETENTION POLICY.
func (b *binder) planAlterRetentionPolicy(p *physical.Prepared, q *ast.AlterRetentionPolicy) error {
	p.Command = "ALTER RETENTION POLICY"
	if s, err := b.retentionStream(p, &q.Table); err != nil {
		return err
	} else if s != nil {
		return b.alterStreamRetention(p, s, q)
	}
	c, err := b.retentionTable(p, &q.Table, false)
	if err != nil {
		return err
	}
	if c.Retention == nil || c.Retention.Name != q.Name {
		return b.noRetentionPolicyError(c.Name, q.Name)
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
	b.setRetention(p, c, &policy)
	return nil
}

// planDropRetentionPolicy plans DROP RETENTION POLICY.
func (b *binder) planDropRetentionPolicy(p *physical.Prepared, q *ast.DropRetentionPolicy) error {
	p.Command = "DROP RETENTION POLICY"
	if s, err := b.retentionStream(p, &q.Table); err != nil {
		return err
	} else if s != nil {
		return b.dropStreamRetention(p, s, q)
	}
	c, err := b.retentionTable(p, &q.Table, q.IfExists)
	switch {
	case c == nil || err != nil:
		return err
	case c.Retention != nil && c.Retention.Name == q.Name:
		b.addAlterActions(p, c, []catalog.Action{{DropRetention: true}})
		p.DefinesTask = c.Retention.Column != 0
	default:
		return b.skipMissingRetentionPolicy(p, c.Name, q)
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

// retentionColumn returns the ID of the column that a new policy names, or 0 if it names none.
func (b *binder) retentionColumn(p *physical.Prepared, c *catalog.Collection, name string) (uint32, error) {
	if name == "" {
		return 0, nil
	}
	col := c.ColumnNamed(name)
	if col == nil {
		return 0, b.errorf(-1, dberr.UndefinedColumn, "column \"%s\" of relation \"%s\" does not exist", name, c.Name)
	}
	indexed := slices.ContainsFunc(c.Indexes, func(x catalog.Index) bool { return x.Where == nil && x.Parts[0].Column == col.ID })
	if !indexed && len(c.PrimaryKey) > 0 && c.PrimaryKey[0] != col.ID {
		addNotice(p, dberr.SuccessfulCompletion, "column \"%s\" has no index, so the retention policy will scan table \"%s\"", name, c.Name)
	}
	return col.ID, nil
}

// setRetention plans to create or replace the policy of a collection.
func (b *binder) setRetention(p *physical.Prepared, c *catalog.Collection, policy *catalog.RetentionPolicy) {
	if policy.Column != 0 {
		policy.Version++
		p.DefinesTask = true
	}
	b.addAlterActions(p, c, []catalog.Action{{SetRetention: policy}})
}

func (b *binder) skipMissingRetentionPolicy(p *physical.Prepared, on string, q *ast.DropRetentionPolicy) error {
	if !q.IfExists {
		return b.noRetentionPolicyError(on, q.Name)
	}
	addNotice(p, dberr.SuccessfulCompletion, "retention policy \"%s\" on \"%s\" does not exist, skipping", q.Name, on)
	return nil
}

func (b *binder) noRetentionPolicyError(on, name string) error {
	return b.errorf(-1, dberr.UndefinedObject, "retention policy \"%s\" on \"%s\" does not exist", name, on)
}

func (b *binder) secondRetentionPolicyError(kind, on, existing string) error {
	return b.errorf(-1, dberr.DuplicateObject, "%s \"%s\" already has retention policy \"%s\"", kind, on, existing).
		WithHint("There can be only one retention policy. Use ALTER RETENTION POLICY to change it.")
}
