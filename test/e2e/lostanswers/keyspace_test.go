package lostanswers

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

// keyspace creates a keyspace.
func (f *frontend) keyspace(name, options string) plan.Table {
	f.t.Helper()
	f.must("CREATE COLLECTION "+name+" TYPE KEYSPACE "+options, "CREATE COLLECTION")
	var id catalog.ID
	if _, err := fmt.Sscan(f.must("SELECT '"+name+"'::regclass::oid", "SELECT 1")[0], &id); err != nil {
		f.t.Fatal(err)
	}
	return plan.Table{ID: id}
}

// sendBatch sends commands as a separate batch.
func (f *frontend) sendBatch(t plan.Table, k wire.Idempotency, alone bool, commands []byte) (keyspace.Outcome, error) {
	op := &plan.KeyspaceRun{Table: t, Batch: keyspace.Segment{Commands: commands}.Append(nil), Writes: true, Unbatched: alone}
	answer, err := f.g.Keyspace(f.t.Context(), &rpcclient.KeyspaceRequest{Op: op, User: f.s.User, Idempotency: k})
	if err != nil {
		return keyspace.Outcome{}, err
	}
	o, _, err := keyspace.NextOutcome(answer)
	return o, err
}

// pipeline executes commands as the Redis listener does, and returns their replies as
// space-separated words.
func (f *frontend) pipeline(t plan.Table, lines ...string) string {
	var rest, replies []byte
	for _, line := range lines {
		rest = keyspace.AppendCommand(rest, strings.Fields(line)...)
	}
	for alone := false; len(rest) > 0; {
		some := rest
		if _, behind, _ := keyspace.NextCommand(rest, nil); alone {
			some = rest[:len(rest)-len(behind)]
		}
		o, err := f.sendBatch(t, wire.Idempotency{}, alone, some)
		if err != nil {
			return err.Error()
		}
		rest, replies, alone = rest[o.Done:], append(replies, o.Replies...), o.Stop == keyspace.SendUnbatched
	}
	return strings.Join(strings.Fields(string(replies)), " ")
}

// Each command executes once and gets its own reply, on one shard and across several.
func TestCommandsCountOnce(t *testing.T) {
	n, _ := start(t)
	f := newFrontend(t, n, 1)
	tables := []plan.Table{f.keyspace("narrow", ""), f.keyspace("wide", "SPREAD")}
	n.lossy.Store(true)
	var wg sync.WaitGroup
	for who := range 8 {
		wg.Go(func() {
			named := func(line string, i int) string {
				return strings.NewReplacer("#", fmt.Sprint(who), "%", fmt.Sprint(i)).Replace(line)
			}
			for i := 11; i < 31; i++ {
				got := f.pipeline(tables[who%2], named("INCR a#", i), named("INCR b#", i), named("RPUSH from# % x", i),
					named("LMOVE from# to# LEFT RIGHT", i), named("LPOP to#", i), named("LPOP from#", i), named("EXISTS from# to#", i))
				if want := fmt.Sprintf(":%d :%[1]d :2 $2 %d $2 %[2]d $1 x :0", i-10, i); got != want {
					t.Errorf("client %d: got %s, want %s", who, got, want)
					return
				}
			}
		})
	}
	wg.Wait()
	n.lossy.Store(false)
	if n.requests.Load() == 0 || n.answers.Load() == 0 || n.tardy.Load() == 0 {
		t.Error("some kinds of message loss never occurred")
	}

	// A frontend has lost its gateway and retries on another one.
	pop := keyspace.AppendCommand(nil, "LPOP", "jobs")
	for i, want := range []string{"$1\r\n1\r\n", dberr.StatementCompletionUnknown.String()} {
		f.pipeline(tables[i], "RPUSH jobs 1 2 3")
		k := f.lanes.Take()
		if _, err := f.sendBatch(tables[i], k, false, pop); err != nil {
			t.Fatal(err)
		}
		o, err := f.sendBatch(tables[i], k.Try(), false, pop)
		if err != nil {
			o.Replies = []byte(dberr.CodeOf(err).String())
		}
		if left := f.pipeline(tables[i], "LLEN jobs"); string(o.Replies) != want || left != ":2" {
			t.Errorf("asked again: got %q, want %q; %s jobs are left", o.Replies, want, left)
		}
	}
	// The first attempt arrives after the second.
	k := f.lanes.Take()
	if o, err := f.sendBatch(tables[0], k.Try(), false, pop); err != nil || string(o.Replies) != "$1\r\n2\r\n" {
		t.Errorf("the second try: %q, %v", o.Replies, err)
	}
	if _, err := f.sendBatch(tables[0], k, false, pop); dberr.CodeOf(err) != dberr.TooOld || f.pipeline(tables[0], "LLEN jobs") != ":1" {
		t.Errorf("the first try, late: %v", err)
	}
}
