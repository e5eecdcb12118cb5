package keyspaces

import (
	"context"
	"fmt"
)

const accounts, tellers = 8, 2

// bank transfers money between accounts on several shards, which all start at 0. A transfer
// preserves the sum and increments a counter.
type bank struct {
	transfers [tellers]outcomeCounts
}

// outcomeCounts counts writes by their outcome.
type outcomeCounts [done + 1]int64

// checkCount checks that n executed writes are consistent with the recorded outcomes.
func (t outcomeCounts) checkCount(n int64) error {
	if n < t[done] || n > t[done]+t[unknown] {
		return fmt.Errorf("%d transfers were done; %d were acknowledged, and %d are unknown", n, t[done], t[unknown])
	}
	return nil
}

func checkBalance(amounts []int64) error {
	sum := int64(0)
	for _, a := range amounts {
		sum += a
	}
	if sum != 0 {
		return fmt.Errorf("the accounts have %v, which is %d in all", amounts, sum)
	}
	return nil
}

func accountKey(i int) string { return fmt.Sprint("account:", i) }
func tellerKey(i int) string  { return fmt.Sprint("teller:", i) }

func (*bank) setup(*client) error { return nil }

func (b *bank) clients() []operation {
	pieces := []operation{func(_ context.Context, c *client) error { return auditAccounts(c) }}
	for i := range tellers {
		pieces = append(pieces, func(_ context.Context, c *client) error {
			amount := 1 + c.rng.IntN(100)
			r := c.execMulti(formatCommand("DECRBY", accountKey(c.rng.IntN(accounts)), amount),
				formatCommand("INCRBY", accountKey(c.rng.IntN(accounts)), amount), formatCommand("INCR", tellerKey(i)))
			if r.null {
				return fmt.Errorf("an EXEC without WATCH was answered with null")
			}
			b.transfers[i][outcomeOf(r.err)]++
			return r.err
		})
	}
	return pieces
}

// auditAccounts reads all accounts atomically. That requires MULTI, because a plain MGET reads each shard
// separately.
func auditAccounts(c *client) error {
	all := []string{"MGET"}
	for i := range accounts {
		all = append(all, accountKey(i))
	}
	r := c.execMulti(all)
	if r.err != nil {
		return r.err
	}
	return checkBalance(r.items[0].numbers())
}

func (b *bank) check(c *client) error {
	for i, t := range b.transfers {
		r := c.do("GET", tellerKey(i))
		if r.err != nil {
			return r.err
		}
		if err := t.checkCount(r.number()); err != nil {
			return err
		}
	}
	return auditAccounts(c)
}
