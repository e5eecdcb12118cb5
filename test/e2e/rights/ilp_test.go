package rights

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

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
		for text, must := range map[string]privilegeLevel{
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
			checkAccess(t, column.user+": "+text, column.is, must, doors.State(err), fmt.Sprint(err))
		}
	}
	if got := admin.must(t, "SELECT host, count(*) FROM lines.cpu GROUP BY host ORDER BY host"); got != "[[hid 2] [open 4]]" {
		t.Errorf("the stored points by host: got %s", got)
	}
}

func TestLoginOfPlainLines(t *testing.T) {
	t.Parallel()
	ca := newTestCA(t)
	s := startPrivateServer(t, t.TempDir(), append(ca.flags(t), "--ilp-tcp-user=loader")...)
	admin := s.admin(t)
	admin.must(t, `CREATE USER loader; CREATE USER agent; CREATE TIMESERIES cpu (time timestamptz, sender text TAG, v float8);
		GRANT INSERT ON cpu TO PUBLIC; ALTER TABLE cpu ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON cpu USING (sender = current_user)`)
	// send writes one line for each role, of which the policy admits the sender's own.
	send := func(timestamp int, want string, certs ...tls.Certificate) {
		t.Helper()
		nc, err := net.Dial("tcp", s.addr("ilp"))
		if err != nil {
			t.Fatal(err)
		}
		defer nc.Close()
		if nc.SetDeadline(time.Now().Add(waitTimeout)); certs != nil {
			nc = tls.Client(nc, &tls.Config{InsecureSkipVerify: true, Certificates: certs})
		}
		fmt.Fprintf(nc, "cpu,sender=loader v=%d %[1]d\ncpu,sender=agent v=%[1]d %[1]d", timestamp)
		nc.(interface{ CloseWrite() error }).CloseWrite()
		if reply, _ := io.ReadAll(nc); !strings.Contains(string(reply), want) || want == "" && len(reply) > 0 {
			t.Errorf("connection %d: got %q, want %q", timestamp, reply, want)
		}
	}
	send(1, "")
	admin.must(t, "DENY USER loader")
	send(2, `role "loader" is denied`)
	admin.must(t, "ALLOW USER loader; CREATE LOGIN RULE 1 FOR nodedb USING password; CREATE LOGIN RULE 2 USING certificate")
	send(3, "error: ")
	send(4, "", ca.certify(t, "agent"))
	if got := admin.must(t, "SELECT sender, v FROM cpu ORDER BY v"); got != "[[loader 1] [agent 4]]" {
		t.Errorf("the stored points: got %s", got)
	}
}
