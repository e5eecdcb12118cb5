package main

import "fmt"

// triggerSchema adds a trigger to each table of schema. One keeps a timestamp, and the other writes an
// audit row.
var triggerSchema = []string{
	`ALTER TABLE rows ADD updated_at timestamptz`,
	`CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.updated_at := now(); RETURN NEW; END'`,
	`CREATE TRIGGER touch BEFORE UPDATE ON rows FOR EACH ROW EXECUTE FUNCTION touch()`,
	`CREATE TABLE audit (id bigserial PRIMARY KEY, at timestamptz, operation text, new jsonb)`,
	`CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN
		INSERT INTO audit (at, operation, new) VALUES (now(), TG_OP, to_jsonb(NEW)); RETURN NULL; END'`,
	`CREATE TRIGGER audit AFTER INSERT ON ins FOR EACH ROW EXECUTE FUNCTION audit()`,
}

func init() {
	for _, b := range []struct {
		name, script string
		clients      int
		atLeast      float64
	}{
		{"timestamp-update", "update", 1, 0.7}, {"timestamp-update", "update", 50, 0.7},
		{"audited-insert", "insert", 1, 0.4}, {"audited-insert", "insert", 50, 1},
	} {
		register(Benchmark{
			Name: fmt.Sprintf("triggers/%s-%d-clients", b.name, b.clients), Unit: "op/s", Reference: pgName, AtLeast: b.atLeast,
			Start: sqlRun(b.script, b.clients, "simple", triggerSchema...),
		})
	}
}
