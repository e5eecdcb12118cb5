package isolation

import (
	"context"
	"fmt"
)

// bank transfers money between accounts on all shards, at READ COMMITTED and REPEATABLE READ. Every
// reader must see the same total.
type bank struct{}

const (
	bankAccounts = 16
	bankOpening  = 100
)

func (bank) name() string                   { return "bank" }
func (bank) detectableFault() faultInjector { return faultInjector{double: true} }

func (bank) setup() []string {
	return []string{
		"CREATE TABLE bank (id int PRIMARY KEY, balance int)",
		fmt.Sprintf("INSERT INTO bank SELECT g, %d FROM generate_series(1, %d) g", bankOpening, bankAccounts),
	}
}

func bankTotal(sum int64) error {
	if sum != bankAccounts*bankOpening {
		return fmt.Errorf("a reader sees %d, want %d", sum, bankAccounts*bankOpening)
	}
	return nil
}

func (bank) clients() (fs []func(context.Context, *client) error) {
	for _, level := range []string{"READ COMMITTED", "REPEATABLE READ"} {
		fs = append(fs, func(ctx context.Context, c *client) error {
			from, to, n := 1+c.rng.IntN(bankAccounts), 1+c.rng.IntN(bankAccounts), 1+c.rng.IntN(5)
			return c.inTransaction(ctx, level, func() error {
				if _, _, err := c.execStatement(ctx, "UPDATE bank SET balance = balance - $1 WHERE id = $2", n, from); err != nil {
					return err
				}
				_, _, err := c.execStatement(ctx, "UPDATE bank SET balance = balance + $1 WHERE id = $2", n, to)
				return err
			})
		})
	}
	// This client uses a single autocommit statement.
	fs = append(fs, func(ctx context.Context, c *client) error {
		from := 1 + c.rng.IntN(bankAccounts)
		_, _, err := c.execStatement(ctx, "UPDATE bank SET balance = balance + CASE WHEN id = $1 THEN -1 ELSE 1 END WHERE id IN ($1, $2)", from, 1+from%bankAccounts)
		return err
	}, func(ctx context.Context, c *client) error {
		got, _, err := c.execStatement(ctx, "SELECT sum(balance) FROM bank")
		if err != nil {
			return err
		}
		return bankTotal(got.intAt(0, 0))
	}, func(ctx context.Context, c *client) error {
		var one, all int64
		err := c.inTransaction(ctx, "REPEATABLE READ", func() error {
			one = 0
			for id := range bankAccounts {
				got, _, err := c.execStatement(ctx, "SELECT balance FROM bank WHERE id = $1", id+1)
				if err != nil {
					return err
				}
				one += got.intAt(0, 0)
			}
			got, _, err := c.execStatement(ctx, "SELECT sum(balance) FROM bank")
			if err != nil {
				return err
			}
			all = got.intAt(0, 0)
			return nil
		})
		if err != nil {
			return err
		}
		if err := bankTotal(one); err != nil {
			return fmt.Errorf("one by one: %w", err)
		}
		return bankTotal(all)
	})
	return fs
}

func (bank) check(ctx context.Context, c *client) error {
	got, _, err := c.execStatement(ctx, "SELECT sum(balance) FROM bank")
	if err != nil {
		return err
	}
	return bankTotal(got.intAt(0, 0))
}
