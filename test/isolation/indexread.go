package isolation

import (
	"context"
	"fmt"
)

// indexes checks that reads through an index agree with reads of the table.
type indexes struct{}

const (
	indexedRows   = 24
	indexedValues = 4
)

func (indexes) name() string                   { return "indexes" }
func (indexes) detectableFault() faultInjector { return faultInjector{stale: true} }

func (indexes) setup() []string {
	return []string{
		"CREATE TABLE indexes (id int PRIMARY KEY, v int, w int)",
		"CREATE INDEX ON indexes (v)",
		fmt.Sprintf("INSERT INTO indexes SELECT g, g %% %d, 0 FROM generate_series(1, %d) g", indexedValues, indexedRows),
	}
}

func (indexes) clients() (fs []func(context.Context, *client) error) {
	for i := range 3 {
		fs = append(fs, func(ctx context.Context, c *client) error {
			id, v := 1+c.rng.IntN(indexedRows), c.rng.IntN(indexedValues)
			var err error
			switch i {
			case 0:
				_, _, err = c.execStatement(ctx, "UPDATE indexes SET v = $1 WHERE id = $2", v, id)
			case 1: // find the rows through the index that is being updated
				_, _, err = c.execStatement(ctx, "UPDATE indexes SET v = $1, w = w + 1 WHERE v = $2", v, c.rng.IntN(indexedValues))
			default:
				err = c.inTransaction(ctx, "READ COMMITTED", func() error {
					if _, _, err := c.execStatement(ctx, "DELETE FROM indexes WHERE id = $1", id); err != nil {
						return err
					}
					_, _, err := c.execStatement(ctx, "INSERT INTO indexes VALUES ($1, $2, 0)", id, v)
					return err
				})
			}
			return err
		})
	}
	return append(fs, func(ctx context.Context, c *client) error {
		var byIndex, byRow rows
		v := c.rng.IntN(indexedValues)
		err := c.inTransaction(ctx, "REPEATABLE READ", func() (err error) {
			if byIndex, _, err = c.execStatement(ctx, "SELECT id FROM indexes WHERE v = $1 ORDER BY id", v); err != nil {
				return err
			}
			byRow, _, err = c.execStatement(ctx, "SELECT id FROM indexes WHERE v + 0 = $1 ORDER BY id", v)
			return err
		})
		if err != nil {
			return err
		}
		return sameRows(v, byIndex, byRow)
	}, func(ctx context.Context, c *client) error { // one statement
		v := c.rng.IntN(indexedValues)
		got, _, err := c.execStatement(ctx, "SELECT count(*), (SELECT count(*) FROM indexes WHERE v + 0 = $1), (SELECT count(*) FROM indexes) FROM indexes WHERE v = $1", v)
		if err != nil {
			return err
		}
		if got.intAt(0, 0) != got.intAt(0, 1) || got.intAt(0, 2) != indexedRows {
			return fmt.Errorf("in one statement the index has %s rows with %d, the table %s; in all %s of %d", got[0][0], v, got[0][1], got[0][2], indexedRows)
		}
		return nil
	})
}

func sameRows(v int, byIndex, byRow rows) error {
	if fmt.Sprint(byIndex) != fmt.Sprint(byRow) {
		return fmt.Errorf("by the index the rows with %d are %v, by the table %v", v, byIndex, byRow)
	}
	return nil
}

func (indexes) check(ctx context.Context, c *client) error {
	for v := range indexedValues {
		byIndex, _, err := c.execStatement(ctx, "SELECT id FROM indexes WHERE v = $1 ORDER BY id", v)
		if err != nil {
			return err
		}
		byRow, _, err := c.execStatement(ctx, "SELECT id FROM indexes WHERE v + 0 = $1 ORDER BY id", v)
		if err != nil {
			return err
		}
		if err := sameRows(v, byIndex, byRow); err != nil {
			return err
		}
	}
	return nil
}
