package pgwire

import (
	"errors"
	"fmt"
	"regexp"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
)

// decodeError decodes the ErrorResponse in w.
func decodeError(t *testing.T, w *writer) *pgproto3.ErrorResponse {
	t.Helper()
	var m pgproto3.ErrorResponse
	if err := m.Decode(w.buf[5:]); err != nil {
		t.Fatal(err)
	}
	return &m
}

// Every error code is sent with a valid SQLSTATE, a message, and a severity that matches whether
// the connection is closed.
func TestEveryCode(t *testing.T) {
	valid := regexp.MustCompile(`^[0-9A-Z]{5}$`)
	for _, code := range dberr.Codes() {
		w := &writer{}
		w.sendError(severity(dberr.New(code, "")), dberr.New(code, ""))
		m := decodeError(t, w)
		wantSeverity := "ERROR"
		switch code {
		case dberr.AdminShutdown, dberr.IdleSessionTimeout, dberr.IdleInTransactionTimeout:
			wantSeverity = "FATAL"
		}
		if m.Severity != wantSeverity || m.SeverityUnlocalized != wantSeverity {
			t.Errorf("%v: got severity %q, want %q", code, m.Severity, wantSeverity)
		}
		if !valid.MatchString(m.Code) {
			t.Errorf("%v: got SQLSTATE %q", code, m.Code)
		}
		if m.Code != code.SQLState() {
			t.Errorf("%v: got SQLSTATE %q, want %q", code, m.Code, code.SQLState())
		}
		if m.Message == "" || m.Hint != code.Info().Advice {
			t.Errorf("%v: got message %q, hint %q", code, m.Message, m.Hint)
		}
	}
}

func TestErrorFields(t *testing.T) {
	e := dberr.New(dberr.UniqueViolation, "duplicate key").WithDetail("Key (id)=(1) already exists.").WithHint("Take another.").
		On("public", "users").At(7).WithContext("COPY users, line 3")
	e.Column, e.Type, e.Constraint = "id", "integer", "users_pkey"
	w := &writer{}
	w.sendError("ERROR", fmt.Errorf("insert: %w", e))
	m := decodeError(t, w)
	got := fmt.Sprint(m.Code, m.Message, m.Detail, m.Hint, m.Position, m.SchemaName, m.TableName, m.ColumnName, m.DataTypeName, m.ConstraintName, m.Where)
	want := fmt.Sprint("23505", "duplicate key", "Key (id)=(1) already exists.", "Take another.", 7, "public", "users", "id", "integer", "users_pkey", "COPY users, line 3")
	if got != want {
		t.Errorf("got %s\nwant %s", got, want)
	}

	// An error without a code is reported as internal, and bytes that would corrupt the message are
	// replaced.
	w = &writer{}
	w.sendError("ERROR", errors.New("a\x00b\xffc"))
	if m = decodeError(t, w); m.Code != "XX000" || m.Message != "a\ufffdb\ufffdc" {
		t.Errorf("got %s %q", m.Code, m.Message)
	}
}

func TestNoticeStates(t *testing.T) {
	for severity, want := range map[string]string{"NOTICE": "00000", "WARNING": "01000", "INFO": "00000"} {
		w := &writer{}
		w.sendNotice(&rpcclient.Notice{Severity: severity, Message: "m"})
		if m := decodeError(t, w); m.Code != want || m.Severity != severity {
			t.Errorf("%s: got %s %s, want %s", severity, m.Severity, m.Code, want)
		}
	}
}
