package shell

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"
)

// server is a fake PostgreSQL server on a real socket. It looks up the response to each statement
// in answers.
type server struct {
	addr    string
	answers map[string][]pgproto3.BackendMessage
	copied  chan string
}

func newServer(t *testing.T, answers map[string][]pgproto3.BackendMessage) *server {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &server{addr: ln.Addr().String(), answers: answers, copied: make(chan string, 1)}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			c, err := ln.Accept()
			if err != nil {
				return
			}
			if err := s.serve(c); err != nil {
				t.Error(err)
			}
			c.Close()
		}
	}()
	t.Cleanup(func() { ln.Close(); <-done })
	return s
}

func (s *server) serve(c net.Conn) error {
	b := pgproto3.NewBackend(c, c)
	if _, err := b.ReceiveStartupMessage(); err != nil {
		return err
	}
	b.Send(&pgproto3.AuthenticationOk{})
	b.Send(&pgproto3.ParameterStatus{Name: "is_superuser", Value: "on"})
	b.Send(&pgproto3.BackendKeyData{ProcessID: 1, SecretKey: []byte{0, 0, 0, 1}})
	b.Send(&pgproto3.ReadyForQuery{TxStatus: 'I'})
	for b.Flush() == nil {
		m, err := b.Receive()
		if err != nil {
			return nil
		}
		switch m := m.(type) {
		case *pgproto3.Query:
			answer, ok := s.answers[m.String]
			if !ok {
				return errors.New("unexpected statement: " + m.String)
			}
			for _, a := range answer {
				b.Send(a)
				if _, in := a.(*pgproto3.CopyInResponse); in {
					if err := s.takeCopy(b); err != nil {
						return err
					}
				}
			}
			b.Send(&pgproto3.ReadyForQuery{TxStatus: 'I'})
		case *pgproto3.Terminate:
			return nil
		}
	}
	return nil
}

func (s *server) takeCopy(b *pgproto3.Backend) error {
	if err := b.Flush(); err != nil {
		return err
	}
	text := ""
	for {
		m, err := b.Receive()
		if err != nil {
			return err
		}
		switch m := m.(type) {
		case *pgproto3.CopyData:
			text += string(m.Data)
		case *pgproto3.CopyDone:
			s.copied <- text
			return nil
		default:
			return errors.New("unexpected message in COPY")
		}
	}
}

func rowsOf(name string, values ...string) []pgproto3.BackendMessage {
	out := []pgproto3.BackendMessage{&pgproto3.RowDescription{Fields: []pgproto3.FieldDescription{{Name: []byte(name), DataTypeOID: 25}}}}
	for _, v := range values {
		out = append(out, &pgproto3.DataRow{Values: [][]byte{[]byte(v)}})
	}
	return append(out, &pgproto3.CommandComplete{CommandTag: []byte("SELECT 1")})
}

func connect(t *testing.T, s *server, format Format) (*Shell, *strings.Builder, *strings.Builder) {
	t.Helper()
	var out, errs strings.Builder
	sh, err := Connect(t.Context(), "postgres://u@"+s.addr+"/db?sslmode=disable", format, &out, &errs)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { sh.Close(context.Background()) })
	return sh, &out, &errs
}

func tag(s string) []pgproto3.BackendMessage {
	return []pgproto3.BackendMessage{&pgproto3.CommandComplete{CommandTag: []byte(s)}}
}

func TestAFileOfStatements(t *testing.T) {
	s := newServer(t, map[string][]pgproto3.BackendMessage{
		"CREATE TABLE t (a int)": append([]pgproto3.BackendMessage{
			&pgproto3.NoticeResponse{Severity: "NOTICE", Message: "it exists", Hint: "so what"}}, tag("CREATE TABLE")...),
		"SELECT a FROM t":      rowsOf("a", "x", "y"),
		"SELECT last":          rowsOf("b", "z"),
		"COPY t FROM STDIN":    append([]pgproto3.BackendMessage{&pgproto3.CopyInResponse{}}, tag("COPY 2")...),
		"COPY t TO STDOUT":     {&pgproto3.CopyOutResponse{}, &pgproto3.CopyData{Data: []byte("1\n2\n")}, &pgproto3.CopyDone{}, &pgproto3.CommandComplete{CommandTag: []byte("COPY 2")}},
		"INSERT INTO t SELECT": tag("INSERT 0 5"),
	})
	sh, out, errs := connect(t, s, Aligned)
	err := sh.Run(t.Context(), strings.NewReader(`CREATE TABLE t (a int);
SELECT a FROM t; -- both rows
COPY t FROM STDIN;
1
2
\.
COPY t TO STDOUT;
INSERT INTO t SELECT;
SELECT last
`))
	if err != nil {
		t.Fatal(err)
	}
	if got := <-s.copied; got != "1\n2\n" {
		t.Errorf("COPY sent %q", got)
	}
	want := "CREATE TABLE\n a \n---\n x\n y\n(2 rows)\n\nCOPY 2\n1\n2\nINSERT 0 5\n b \n---\n z\n(1 row)\n\n"
	if out.String() != want {
		t.Errorf("printed\n%s\nwant\n%s", out, want)
	}
	if want := "NOTICE:  it exists\nHINT:  so what\n"; errs.String() != want {
		t.Errorf("reported %q, want %q", errs, want)
	}
}

func TestTheFirstErrorEndsARun(t *testing.T) {
	s := newServer(t, map[string][]pgproto3.BackendMessage{
		"SELECT 1\n  FROM nowhere": {&pgproto3.ErrorResponse{Severity: "ERROR", Code: "42P01", Message: `relation "nowhere" does not exist`, Position: 17}},
	})
	sh, out, errs := connect(t, s, Aligned)
	err := sh.Run(t.Context(), strings.NewReader("SELECT 1\n  FROM nowhere; SELECT never;"))
	if err == nil {
		t.Fatal("no error")
	}
	sh.Report(err)
	want := "ERROR:  relation \"nowhere\" does not exist\nLINE 2:   FROM nowhere\n               ^\n"
	if errs.String() != want || out.Len() > 0 {
		t.Errorf("reported\n%s\nwant\n%s", errs, want)
	}
}

func TestAMessageForgesNothing(t *testing.T) {
	s := newServer(t, map[string][]pgproto3.BackendMessage{
		"SELECT 1": {&pgproto3.ErrorResponse{Severity: "ERROR", Code: "22P02", Message: "bad: \"\x1b[2J\n(1 row)\"", Hint: "a\nERROR:  b"}},
	})
	sh, _, errs := connect(t, s, Aligned)
	sh.Report(sh.Exec(t.Context(), "SELECT 1"))
	if want := "ERROR:  bad: \"\\x1B[2J\n        (1 row)\"\nHINT:  a\n        ERROR:  b\n"; errs.String() != want {
		t.Errorf("reported %q, want %q", errs, want)
	}
}

func TestOneTextIsOneRequest(t *testing.T) {
	s := newServer(t, map[string][]pgproto3.BackendMessage{
		"INSERT INTO a; INSERT INTO b": append(tag("INSERT 0 1"), rowsOf("n", "7")...),
	})
	sh, out, _ := connect(t, s, JSON)
	if err := sh.Exec(t.Context(), "INSERT INTO a; INSERT INTO b"); err != nil {
		t.Fatal(err)
	}
	if want := "[\n{\"n\":\"7\"}\n]\n"; out.String() != want {
		t.Errorf("printed %q, want %q", out, want)
	}
}

func TestMetaCommands(t *testing.T) {
	s := newServer(t, map[string][]pgproto3.BackendMessage{
		"SELECT 1": rowsOf("a", "1"),
		`SELECT datname AS "Name", pg_catalog.pg_get_userbyid(datdba) AS "Owner" FROM pg_catalog.pg_database ORDER BY 1`: rowsOf("Name", "nodedb"),
	})
	sh, out, _ := connect(t, s, Aligned)
	if err := sh.Run(t.Context(), strings.NewReader("\\conninfo\n\\l\n\\q\nSELECT never;")); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{`connected to database "db" as user "u"`, "List of databases\n", " nodedb\n(1 row)"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("printed\n%s\nwant %q in it", out, want)
		}
	}
	if err := sh.Run(t.Context(), strings.NewReader(`\nonsense`)); err == nil || !strings.Contains(err.Error(), `\?`) {
		t.Errorf("an unknown command: %v", err)
	}
	if quit := sh.runLine(t.Context(), "SELECT 1; SELECT 1;"); quit || strings.Count(out.String(), "---\n 1\n") != 2 {
		t.Errorf("two statements on a line print\n%s", out)
	}
	if got := sh.prompt("="); got != "db=# " {
		t.Errorf("prompt %q, want db=# ", got)
	}
	if !sh.runLine(t.Context(), "quit;") {
		t.Error("quit does not leave")
	}
}
