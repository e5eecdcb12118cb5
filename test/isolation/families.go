package isolation

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
)

// families inserts and deletes parent rows that three child tables reference. Rows in heirs are
// deleted with their parent, rows in wards prevent its deletion, and rows in namesakes follow
// updates of its unique name.
type families struct{ next atomic.Int64 }

const sharedParents = 6 // every other parent belongs to a single client

func (*families) name() string                   { return "families" }
func (*families) detectableFault() faultInjector { return faultInjector{lose: true} }

func (*families) setup() []string {
	return []string{
		"CREATE TABLE parents (id bigint PRIMARY KEY, v int DEFAULT 0, name bigint UNIQUE)",
		"CREATE TABLE namesakes (id bigint PRIMARY KEY, parent bigint REFERENCES parents (name) ON UPDATE CASCADE ON DELETE CASCADE)",
		"CREATE TABLE heirs (id bigint PRIMARY KEY, parent bigint REFERENCES parents ON DELETE CASCADE)",
		"CREATE TABLE wards (id bigint PRIMARY KEY, parent bigint REFERENCES parents)",
	}
}

// isForeignKeyViolation reports whether err is a foreign_key_violation (23503).
func isForeignKeyViolation(err error) bool {
	return err != nil && strings.HasPrefix(err.Error(), "23503")
}

func (w *families) clients() (fs []func(context.Context, *client) error) {
	for i := range 5 {
		fs = append(fs, func(ctx context.Context, c *client) error {
			id, parent := sharedParents+w.next.Add(1), c.rng.IntN(sharedParents)
			var err error
			switch i {
			case 0:
				if _, _, err = c.execStatement(ctx, "INSERT INTO parents VALUES ($1) ON CONFLICT DO NOTHING", parent); err == nil {
					_, _, err = c.execStatement(ctx, "UPDATE parents SET v = v + 1 WHERE id = $1", parent)
				}
			case 1:
				err = c.inTransaction(ctx, "READ COMMITTED", func() error {
					if _, _, err := c.execStatement(ctx, "INSERT INTO heirs VALUES ($1, $2)", id, parent); err != nil {
						return err
					}
					_, _, err := c.execStatement(ctx, "INSERT INTO wards VALUES ($1, $2)", id, parent)
					return err
				})
			case 2:
				_, _, err = c.execStatement(ctx, "UPDATE parents SET name = $1 WHERE id = $2", id, parent)
			case 3:
				err = c.inTransaction(ctx, "REPEATABLE READ", func() error {
					_, _, err := c.execStatement(ctx, "INSERT INTO namesakes SELECT $1::bigint, name FROM parents WHERE id = $2 AND name IS NOT NULL", id, parent)
					return err
				})
			default:
				if _, _, err = c.execStatement(ctx, "DELETE FROM parents WHERE id = $1", parent); isForeignKeyViolation(err) {
					_, _, err = c.execStatement(ctx, "DELETE FROM wards WHERE parent = $1", parent)
				}
			}
			if isForeignKeyViolation(err) {
				return nil
			}
			return err
		})
	}
	return append(fs, func(ctx context.Context, c *client) error {
		id := sharedParents + w.next.Add(1)
		if _, _, err := c.execStatement(ctx, "INSERT INTO parents VALUES ($1)", id); err != nil {
			return err
		}
		_, _, err := c.execStatement(ctx, "INSERT INTO heirs VALUES ($1, $1)", id)
		if isForeignKeyViolation(err) {
			return fmt.Errorf("parent %d was acknowledged and is not there", id)
		}
		return err
	})
}

func (w *families) check(ctx context.Context, c *client) error {
	for children, key := range map[string]string{"heirs": "id", "wards": "id", "namesakes": "name"} {
		got, _, err := c.execStatement(ctx, "SELECT id, parent FROM "+children+" c WHERE NOT EXISTS (SELECT FROM parents p WHERE p."+key+" = c.parent)")
		if err != nil {
			return err
		}
		if len(got) > 0 {
			return fmt.Errorf("%s without a parent: %v", children, got)
		}
	}
	return nil
}
