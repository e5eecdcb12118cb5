package rights

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"nodedb.internal/test/e2e/doors"
)

func TestSessionsBeginWithTheSettingsOfTheirRole(t *testing.T) {
	s := shared(t)
	s.admin(t).must(t, `CREATE ROLE set_team; CREATE USER set_ada PASSWORD 'sesame' IN ROLE set_team;
		ALTER ROLE set_ada SET work_mem = '7MB'; ALTER ROLE set_ada SET role = set_team`)
	const ask, want = `SELECT current_setting('work_mem') || ' ' || current_user || ' ' || session_user`, "[[7MB set_team set_ada]]"
	for _, door := range doors.WithSQL() {
		if got := s.at(t, door, "set_ada").must(t, ask); got != want {
			t.Errorf("%s: got %s, want %s", door, got, want)
		}
	}
	ada := s.at(t, "pgwire", "set_ada")
	ada.must(t, `SET work_mem = '1MB'; SET ROLE NONE`)
	ada.must(t, `DISCARD ALL`)
	if got := ada.must(t, ask); got != want {
		t.Errorf("after DISCARD ALL: got %s, want %s", got, want)
	}
}

// The session also does not fall back to the more privileged user that it was before.
func TestASessionThatLostItsRoleIsNobody(t *testing.T) {
	s := shared(t)
	admin := s.admin(t)
	admin.must(t, `CREATE ROLE lost_team; CREATE USER lost_ada PASSWORD 'sesame' CREATEROLE IN ROLE lost_team;
		CREATE USER lost_root PASSWORD 'sesame' SUPERUSER`)
	ada, root := s.at(t, "pgwire", "lost_ada"), s.at(t, "pgwire", "lost_root")
	ada.must(t, `SET ROLE lost_team`)
	root.must(t, `SET SESSION AUTHORIZATION lost_ada`)

	admin.must(t, `DROP ROLE lost_team; CREATE ROLE lost_team SUPERUSER; ALTER ROLE lost_root NOSUPERUSER`)
	for _, c := range []session{ada, root} {
		c.fails(t, "42501", `CREATE ROLE lost_new`)
		c.fails(t, "42501", `SET ROLE lost_team`)
	}
	root.fails(t, "42501", `SET SESSION AUTHORIZATION lost_ada`)
	ada.must(t, `RESET ROLE`)
	ada.must(t, `CREATE ROLE lost_new`)
}

func TestGrantsAtOnceLoseNothing(t *testing.T) {
	const n = 6
	s := shared(t)
	admin := s.admin(t)
	admin.must(t, `CREATE SCHEMA once; CREATE TABLE once.t (a int)`)
	var wg sync.WaitGroup
	for i := range n {
		c := s.admin(t)
		c.must(t, fmt.Sprintf(`CREATE ROLE once_%d`, i))
		wg.Go(func() { // every second GRANT runs in a transaction block
			if _, err := c.Query(bounded(t), strings.Repeat("SELECT 1; ", i%2)+fmt.Sprintf(`GRANT SELECT (a) ON once.t TO once_%d`, i)); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	for i := range n {
		want := fmt.Sprintf("[table once t a once_%d SELECT false nodedb]", i)
		if got := admin.must(t, fmt.Sprintf(`SHOW GRANTS FOR once_%d`, i)); !strings.Contains(got, want) || strings.Count(got, " once t ") != 1 {
			t.Errorf("got %s, want of the table only %s", got, want)
		}
	}
}
