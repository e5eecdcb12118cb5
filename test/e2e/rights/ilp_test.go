package rights

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"nodedb.internal/test/e2e/doors"
)

// TestMatrixOfLines is the privilege matrix of the line protocol listener.
func TestMatrixOfLines(t *testing.T) {
	s := matrix(t)
	admin := s.admin(t)
	admin.must(t, `
		CREATE SCHEMA lines AUTHORIZATION m_owner;
		GRANT USAGE ON SCHEMA lines TO PUBLIC;
		SET ROLE m_owner;
		CREATE TIMESERIES lines.cpu (time timestamptz, host text TAG, v float8);
		GRANT ALL ON lines.cpu TO m_granted, m_policy;
		ALTER TABLE lines.cpu ENABLE ROW LEVEL SECURITY;
		CREATE POLICY p ON lines.cpu USING (current_user <> 'm_policy' OR host = 'open');
		RESET ROLE`)
	t.Cleanup(func() {
		if _, err := admin.Query(context.Background(), "DROP SCHEMA lines CASCADE"); err != nil {
			t.Error(err)
		}
	})
	for i, column := range columns {
		c := s.at(t, "ilp", column.user)
		for text, must := range map[string]who{
			"/write?db=lines cpu,host=open v=1 #":            granted,
			"/api/v2/write?bucket=lines cpu,host=hid v=1 #":  unlimited,
			"/write?db=lines cpu,host=open field#=1 #":       owner,
			"/write?db=lines cpu,host=open,tag#=x v=1 #":     owner,
			"/write?db=lines measurement#,host=open v=1 #":   owner,
			"/query q=CREATE+DATABASE+created_by_the_lines#": superuser,
		} {
			text = strings.ReplaceAll(text, "#", fmt.Sprint(i))
			_, err := c.Query(bounded(t), text)
			if err != nil && doors.State(err) == "" {
				t.Fatalf("%s: %v", text, err)
			}
			judge(t, column.user+": "+text, column.is, must, doors.State(err), fmt.Sprint(err))
		}
	}
	if got := admin.must(t, "SELECT host, count(*) FROM lines.cpu GROUP BY host ORDER BY host"); got != "[[hid 2] [open 4]]" {
		t.Errorf("the stored points by host: got %s", got)
	}
}
