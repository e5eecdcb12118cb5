package executor

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// The harness has no storage, so the loop also shows that these expressions run no statement.
func TestLoopsDoNotAllocate(t *testing.T) {
	h := newHarness(t)
	allocations := func(iterations int) float64 {
		req := &rpcclient.GatewayRequest{Session: &h.client("a").session, SQL: fmt.Sprintf(`DO $$
			DECLARE total bigint := 0; small int; r record := ROW(1, 2); steps int[] := '{1,2}';
			BEGIN
				FOR i IN 1..%d LOOP
					IF i %% 3 = 0 THEN total := total + i * steps[2]; ELSE small := total %% 7 + r.f1; END IF;
				END LOOP;
			END $$`, iterations)}
		return testing.AllocsPerRun(5, func() {
			if res, err := h.g.Execute(t.Context(), req, &printer{}); err != nil || res.Err != nil {
				t.Fatal(err, res.Err)
			}
		})
	}
	if few, many := allocations(10), allocations(10_000); many > few+100 {
		t.Errorf("10 iterations allocate %v times, and 10,000 iterations %v times", few, many)
	}
}

func TestRunAs(t *testing.T) {
	h := newHarness(t)
	h.table()
	int4 := catalog.DeclaredType{Type: value.Of(value.Int4)}
	add := &catalog.Routine{
		ID: catalog.RoutineID(20001), Schema: "public", Name: "add", Owner: "root", Kind: catalog.Function, Language: catalog.PLpgSQL,
		Volatility: catalog.Volatile, Params: []catalog.Param{{Name: "n", Mode: catalog.In, DeclaredType: int4}}, Result: int4,
		Source: "BEGIN INSERT INTO t VALUES (n, n); RETURN n + 1; END",
	}
	onEvent := &catalog.Routine{
		ID: catalog.RoutineID(20002), Schema: "public", Name: "on_event", Owner: "root", Kind: catalog.Function, Language: catalog.PLpgSQL,
		Volatility: catalog.Volatile, Result: catalog.DeclaredType{Type: value.Of(value.Trigger)},
		Source: "BEGIN PERFORM add(NEW.a); RETURN NULL; END",
	}
	h.c.follower.Put(catalog.Edit(h.c.follower.Current()).Put(catalog.Routines.Put(add)).Put(catalog.Routines.Put(onEvent)).Snapshot(3))
	var sent []plan.Kind
	var writeErr error
	h.c.execute = func(req *wire.ExecuteRequest) (*wire.ExecuteReply, error) {
		if sent = append(sent, req.Op.Kind()); req.Op.About().Write != nil {
			return &wire.ExecuteReply{Affected: 1, VShards: []uint16{req.Op.About().Write.Rows[0].VShard}}, writeErr
		}
		return &wire.ExecuteReply{Outcome: wire.Committed, CommitTS: 1}, nil
	}
	run := func(role string, work func(*Tx) error) (committed bool, err error) {
		sent = nil
		err = h.g.RunAs(t.Context(), role, work)
		return slices.Contains(sent, plan.KindCommit), err
	}

	committed, err := run("root", func(tx *Tx) error {
		if v, err := tx.Call(add.ID, fn.Int4(1)); err != nil || v.Int() != 2 {
			t.Errorf("Call returned %v, %v", v, err)
		}
		if rows, n, err := tx.Exec("SELECT current_user || $1", value.NewText("!")); err != nil || n != 1 || rows[0][0].Str() != "root!" {
			t.Errorf("Exec returned %v, %v", rows, err)
		}
		columns := []fn.SetColumn{{Name: "a", Type: int4.Type}}
		return tx.CallTrigger(onEvent.ID, &fn.TriggerData{When: "AFTER", Level: "ROW", Columns: columns, New: []value.Value{fn.Int4(1)}})
	})
	if err != nil || !committed || len(sent) != 3 {
		t.Errorf("two writes: got %v and the operations %v", err, sent)
	}

	stop := errors.New("stop")
	if committed, err := run("root", func(tx *Tx) error { tx.Call(add.ID, fn.Int4(1)); return stop }); committed || !errors.Is(err, stop) {
		t.Errorf("a callback that fails: committed %v, error %v", committed, err)
	}
	ignoresErrors := func(tx *Tx) error { tx.Call(add.ID, fn.Int4(1)); return nil }
	if committed, err := run("alice", ignoresErrors); committed || dberr.CodeOf(err) != dberr.InsufficientPrivilege {
		t.Errorf("a role without privileges: committed %v, error %v", committed, err)
	}
	if _, err := run("nobody", ignoresErrors); dberr.CodeOf(err) != dberr.UndefinedObject {
		t.Errorf("an unknown role: %v", err)
	}
	writeErr = dberr.New(dberr.SerializationFailure, "conflict")
	if _, err := run("root", ignoresErrors); !errors.Is(err, dberr.SerializationFailure) || len(sent) > 2 {
		t.Errorf("a conflict: got %v and the operations %v, want no retry", err, sent)
	}
}
