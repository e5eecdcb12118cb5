package lostanswers

import (
	"cmp"
	"slices"
	"testing"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
)

// Each of these operations would fail or find nothing if its retry executed it again.
func TestAnOperationIsAskedForAgain(t *testing.T) {
	n, _ := start(t)
	f := newFrontend(t, n, 1)
	f.must("CREATE TABLE c (id int PRIMARY KEY, v int)", "CREATE TABLE")
	f.must("INSERT INTO c VALUES (1, 0), (2, 0)", "INSERT 0 2")
	key, etag := []string{"1"}, f.must("SELECT row_etag(ROW(1, 0))", "SELECT 1")
	for _, c := range []struct {
		req rpcclient.GatewayRequest
		tag string
	}{
		{rpcclient.GatewayRequest{Operation: &rpcclient.Operation{
			Verb: rpcclient.Patch, Collection: "c", Key: key, Document: `{"v": 1}`, IfMatch: etag,
		}}, "PATCH 1"},
		{rpcclient.GatewayRequest{Operation: &rpcclient.Operation{Verb: rpcclient.Delete, Collection: "c", Key: key}}, "DELETE 1"},
		{rpcclient.GatewayRequest{Operation: &rpcclient.Operation{
			Verb: rpcclient.Put, Collection: "c", Key: key, Document: "{}", IfAbsent: true,
		}}, "PUT 1"},
		{rpcclient.GatewayRequest{SQL: "DELETE FROM c WHERE id = $1 RETURNING v", Arguments: "[2]"}, "DELETE 1"},
	} {
		c.req.Session, c.req.Idempotency = f.s, f.lanes.Take()
		var got [2]rows
		for i := range got {
			res, err := f.g.Execute(t.Context(), &c.req, &got[i])
			if err != nil {
				t.Fatal(err)
			}
			if tag := cmp.Or(res.Tag, dberr.CodeOf(res.Err).String()); tag != c.tag || !slices.Equal(got[i].got, got[0].got) {
				t.Errorf("try %d: got %s %v, want %s %v", i, tag, got[i], c.tag, got[0])
			}
			c.req.Idempotency = c.req.Idempotency.Try()
		}
	}
}
