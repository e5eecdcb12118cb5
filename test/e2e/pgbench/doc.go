// Package pgbench runs PostgreSQL's unmodified pgbench against NodeDB, with its three built-in
// scripts, in all protocol modes, with several clients. No transaction may fail, and afterwards the
// balances must add up.
package pgbench
