package executor

import (
	"testing"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

func TestExecuteSQLCollectsRowsAndLeavesNothingOpen(t *testing.T) {
	h := newHarness(t)
	session := &h.client("alice").session
	session.Receipt = "1~AA"
	res, err := h.g.ExecuteSQL(t.Context(), session, "SELECT current_user || $1 FROM generate_series(1, 2)", value.NewText("!"))
	if err != nil || res.Tag != "SELECT 2" || len(res.Rows) != 2 || res.Rows[1][0].Str() != "alice!" || res.Receipt != "1~AA" {
		t.Fatalf("got %+v, %v", res, err)
	}
	for sql, want := range map[string]dberr.Code{"SELECT 1 / 0": dberr.DivisionByZero, "BEGIN": dberr.FeatureNotSupported, "SELECT; SELECT": dberr.FeatureNotSupported} {
		session.Receipt = "1~AA"
		if _, err := h.g.ExecuteSQL(t.Context(), session, sql); dberr.CodeOf(err) != want || session.Receipt != "" {
			t.Errorf("%s: got %v and the receipt %q, want %s and none", sql, err, session.Receipt, want)
		}
		if sessions, _ := h.g.open.count(); sessions != 0 {
			t.Errorf("%s has left a session", sql)
		}
	}
}
