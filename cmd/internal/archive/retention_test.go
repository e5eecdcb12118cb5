package archive

import "testing"

func TestRestoreLeavesRetentionPaused(t *testing.T) {
	d, store := start(t), directory(t.TempDir())
	d.exec(`CREATE TIMESERIES m (time timestamptz, n int) WITH (retention = '1 day')`, `INSERT INTO m VALUES (now(), 1)`)
	m, _, err := d.save(t.Context(), store, 256<<10, quiet)
	if err != nil {
		t.Fatal(err)
	}
	to := start(t)
	if err := to.restore(store, m.Name()); err != nil {
		t.Fatal(err)
	}
	const policy = `SELECT concat_ws(', ', policy_name, drop_after, paused, (SELECT count(*) FROM m)) FROM nodedb_retention_policies`
	if got := to.rows(policy); got != "retention, 1 day, t, 1" {
		t.Errorf("the restored policy and the number of rows are %q", got)
	}
	if got := d.rows(policy); got != "retention, 1 day, f, 1" {
		t.Errorf("the original policy and the number of rows are %q", got)
	}
}
