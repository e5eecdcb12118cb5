package archive

import "testing"

// Views are restored although their tables get different IDs, regardless of the order of creation.
func TestViews(t *testing.T) {
	d := start(t)
	d.exec(
		`CREATE VIEW v AS SELECT 1 AS id`, `CREATE TABLE t (gone int, id int, n serial)`,
		`CREATE OR REPLACE VIEW v AS SELECT id FROM t WHERE id > 0 WITH CHECK OPTION`, `ALTER VIEW v ALTER id SET DEFAULT 7`,
		`CREATE VIEW drawn AS SELECT nextval('t_n_seq')`,
		`ALTER TABLE t DROP gone`, `ALTER TABLE t RENAME id TO key`, `TRUNCATE t`, `INSERT INTO v VALUES (1), (2)`,
		`CREATE MATERIALIZED VIEW m AS TABLE v`, `CREATE UNIQUE INDEX ON m (id)`, `INSERT INTO v VALUES (3)`,
		`CREATE MATERIALIZED VIEW unfilled AS TABLE m WITH NO DATA`,
	)
	store := directory(t.TempDir())
	m, _, err := d.save(t.Context(), store, 4<<10, quiet)
	if err != nil {
		t.Fatal(err)
	}
	to := start(t)
	if err := to.restore(store, m.Name()); err != nil {
		t.Fatal(err)
	}
	for _, sql := range []string{
		`SELECT relname, relispopulated, reloptions, pg_get_viewdef(oid) FROM pg_class WHERE oid >= 16384 ORDER BY 1`,
		`SELECT sum(id) FROM m`, `INSERT INTO v DEFAULT VALUES RETURNING id`, `SELECT nextval > 3 FROM drawn`,
		`REFRESH MATERIALIZED VIEW CONCURRENTLY m`, `SELECT sum(id) FROM m`,
	} {
		if got, want := to.rows(sql), d.rows(sql); got != want {
			t.Errorf("%s: got\n%s\nwant\n%s", sql, got, want)
		}
	}
}
