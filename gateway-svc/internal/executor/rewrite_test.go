package executor

import (
	"strconv"
	"testing"
	"testing/synctest"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/backup"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// Statements on a table that is being rewritten wait as they would for PostgreSQL's lock: until the
// rewrite ends, they are canceled, or lock_timeout expires.
func TestStatementsWaitForACopy(t *testing.T) {
	table := func(id catalog.ID, life catalog.Life) *catalog.Collection {
		return &catalog.Collection{
			ID: id, Version: 1, Schema: "public", Name: "t", Engine: catalog.Document, Life: life,
			Columns:    []catalog.Column{{ID: 1, Name: "a", Type: value.Of(value.Int4), State: catalog.Public}},
			PrimaryKey: []uint32{1}, PrimaryKeyName: "t_pkey",
			Indexes: []catalog.Index{{ID: 500, Name: "ix", State: catalog.Public, Parts: []catalog.IndexPart{{Column: 1, Type: value.Of(value.Int4)}}}},
		}
	}
	for _, text := range []string{
		"EXPLAIN SELECT * FROM t", "EXPLAIN UPDATE public.t SET a = 1", "DESCRIBE t", "ANALYZE t", "DROP INDEX ix", "describe",
		"PREPARE p AS SELECT * FROM t", "BACKUP CATALOG",
	} {
		for _, end := range []string{"copied", "canceled", "lock_timeout"} {
			t.Run(text+" "+end, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					h := newHarness(t)
					put := func(tables ...*catalog.Collection) {
						old := h.c.follower.Current()
						b := catalog.Edit(old)
						for _, c := range tables {
							b.PutCollection(c)
						}
						h.c.follower.Put(b.Snapshot(old.Version + 1))
					}
					put(table(20000, catalog.Rewriting), table(20001, catalog.Building))
					k := h.client("a")
					k.session.Settings = map[string]string{backup.FormatSetting: strconv.Itoa(catalog.Format)}
					if end == "lock_timeout" {
						k.session.Settings["lock_timeout"] = "1min"
					}
					done := make(chan error, 1)
					go func() {
						if text == "describe" {
							_, err := h.g.Describe(t.Context(), &rpcclient.DescribeRequest{Session: &k.session, SQL: "SELECT * FROM t"})
							done <- err
							return
						}
						res, err := h.g.Execute(t.Context(), &rpcclient.GatewayRequest{Session: &k.session, SQL: text}, &printer{})
						if err == nil {
							err = res.Err
						}
						done <- err
					}()
					synctest.Wait()
					put() // an unrelated catalog change
					synctest.Wait()
					select {
					case err := <-done:
						t.Fatalf("did not wait: %v", err)
					default:
					}
					want := dberr.SuccessfulCompletion
					switch end {
					case "copied":
						put(table(20000, catalog.Dropping), table(20001, catalog.InUse))
					case "canceled":
						want = dberr.QueryCanceled
						h.g.Cancel(t.Context(), k.session.ID)
					case "lock_timeout": // The fake clock advances by itself.
						want = dberr.LockNotAvailable
					}
					if err := <-done; (err != nil || want != dberr.SuccessfulCompletion) && dberr.CodeOf(err) != want {
						t.Errorf("got %v, want %v", err, want)
					}
				})
			})
		}
	}
}
