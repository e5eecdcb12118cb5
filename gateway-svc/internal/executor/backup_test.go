package executor

import (
	"encoding/json"
	"strconv"
	"testing"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/tso"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/backup"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// A backup reports its timestamp to the oracle, so that the versions it reads are not garbage
// collected. Only superusers can back up, and not within a transaction.
func TestBackupsHoldTheirVersions(t *testing.T) {
	h := newHarness(t)
	run := func(name, sql string, args ...any) error {
		k := h.client(name)
		k.session.Settings = map[string]string{backup.FormatSetting: strconv.Itoa(catalog.Format)}
		req := &rpcclient.GatewayRequest{Session: &k.session, SQL: sql}
		for _, a := range args {
			b, err := json.Marshal(a)
			if err != nil {
				t.Fatal(err)
			}
			req.Params = append(req.Params, value.NewText(string(b)))
		}
		res, err := h.g.Execute(t.Context(), req, &printer{})
		if err != nil {
			return err
		}
		return res.Err
	}
	at := uint64(77 * tso.Step)
	if err := run("root", "BACKUP ROWS", backup.Part{Time: at}); err != nil || h.c.oldest.Load() != at {
		t.Errorf("%v; the oldest timestamp reported to the oracle is %d, want %d", err, h.c.oldest.Load(), at)
	}
	if err := run("root", "BACKUP CATALOG"); err != nil || h.c.oldest.Load() != 0 {
		t.Errorf("%v; the oracle was still sent %d after the backup", err, h.c.oldest.Load())
	}
	for sql, want := range map[string]dberr.Code{
		"BACKUP CATALOG": dberr.InsufficientPrivilege, "RESTORE CATALOG": dberr.InsufficientPrivilege,
		"BACKUP ROWS": dberr.InsufficientPrivilege, "RESTORE ROWS": dberr.InsufficientPrivilege,
	} {
		if err := run("alice", sql); dberr.CodeOf(err) != want {
			t.Errorf("%s by alice: %v", sql, err)
		}
		if err := run("root", sql, 1, 2, 3); dberr.CodeOf(err) != dberr.ProtocolViolation {
			t.Errorf("%s with three arguments: %v", sql, err)
		}
	}
	if err := run("root", "BACKUP ROWS", backup.Part{Collection: 16384, Version: 1, Time: at}); dberr.CodeOf(err) != dberr.ObjectNotInPrerequisiteState {
		t.Errorf("rows of a table that is gone: %v", err)
	}
	if err := run("root", "BACKUP ROWS", "x"); dberr.CodeOf(err) != dberr.InvalidParameterValue {
		t.Errorf("a malformed argument: %v", err)
	}
	if err := run("root", "BEGIN"); err != nil {
		t.Fatal(err)
	}
	if err := run("root", "BACKUP CATALOG"); dberr.CodeOf(err) != dberr.ActiveTransaction {
		t.Errorf("within a block: %v", err)
	}
}
