package doors

import (
	"testing"

	"nodedb.internal/embedded"
	"nodedb.internal/services/process"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/sql/value"
)

// unseen is a sink that discards rows.
type unseen struct{ rpcclient.Sink }

func (unseen) Columns([]rpcclient.Column) error { return nil }
func (unseen) Batch(*value.Batch) error         { return nil }

// The gateway determines a statement's effect from its plan, whatever the frontend guessed from its
// text.
func TestEffectsOfStatements(t *testing.T) {
	t.Parallel()
	var gw rpcclient.Gateway
	c := start(t, setup{build: func(env *process.Env) { gw = env.Directory().Gateway() }}).connect(t, listeners[0])
	c.must(t, `CREATE SEQUENCE s; CREATE TABLE t (id int PRIMARY KEY); CREATE VIEW v AS SELECT setval('s', 1);
		CREATE TABLE d (id int PRIMARY KEY, n bigint DEFAULT setval('s', 1))`)
	for text, want := range map[string]wire.Effect{
		"SELECT 'setval', nextval('s')":                 wire.NoEffect,
		"SELECT * FROM t FOR UPDATE":                    wire.NoEffect,
		"SHOW timezone":                                 wire.NoEffect,
		"INSERT INTO t VALUES (1)":                      wire.KeyedEffect,
		"WITH w AS (INSERT INTO t VALUES (2)) SELECT 1": wire.KeyedEffect,
		"MERGE INTO t USING (SELECT 3) s ON false WHEN NOT MATCHED THEN INSERT VALUES (3)": wire.KeyedEffect,
		"COMMIT":                                   wire.KeyedEffect,
		"SELECT pg_notify('a', 'b')":               wire.AnyEffect,
		"SELECT * FROM setval('s', 1)":             wire.AnyEffect,
		"TABLE v":                                  wire.AnyEffect,
		"INSERT INTO d VALUES (1)":                 wire.AnyEffect,
		"SELECT 1 AS n INTO made":                  wire.AnyEffect,
		"SELECT 1 AS n INTO united UNION SELECT 2": wire.AnyEffect,
		"CREATE TABLE other (id int)":              wire.AnyEffect,
	} {
		for _, effect := range []wire.Effect{wire.NoEffect, wire.KeyedEffect, wire.AnyEffect} {
			req := &rpcclient.GatewayRequest{Session: &rpcclient.Session{User: embedded.User}, SQL: text, Expected: effect}
			res, err := gw.Execute(bounded(t), req, unseen{})
			if check(t, err); res.Err != nil || res.Unexpected != (effect != want) || res.TxnStatus != rpcclient.Idle {
				t.Errorf("%s, of which effect %d is expected: got %+v", text, effect, res)
			}
			if effect == want {
				break
			}
		}
	}

	// Schema changes in a transaction block have no effect unless it commits.
	s := rpcclient.Session{ID: rpcclient.SessionID{1}, User: embedded.User}
	effect := wire.AnyEffect
	for _, text := range []string{"BEGIN", "ALTER TABLE t ADD n int", "DROP TABLE d", "ALTER SEQUENCE s RESTART", "COMMIT", "ROLLBACK"} {
		if text == "COMMIT" { // its commit record would not cover the sequence change
			effect = wire.KeyedEffect
		}
		res, err := gw.Execute(bounded(t), &rpcclient.GatewayRequest{Session: new(s), SQL: text, Expected: effect}, unseen{})
		if check(t, err); res.Err != nil || res.Unexpected != (text == "COMMIT") {
			t.Errorf("%s in a block: got %+v", text, res)
		}
		s.Block, effect = wire.ExplicitBlock, wire.NoEffect
	}
}
