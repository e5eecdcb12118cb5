package api

import (
	"fmt"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/tso"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// cache returns the descriptor of a key-value collection.
func cache() *catalog.Collection {
	return &catalog.Collection{
		ID: 20100, Version: 1, Schema: "public", Name: "cache", Engine: catalog.KeyValue,
		Columns: []catalog.Column{
			{ID: 1, Name: "k", Type: value.Of(value.Text), NotNull: true, State: catalog.Public},
			{ID: 2, Name: "v", Type: value.Of(value.Text), State: catalog.Public},
		},
		NextColumn: 3, PrimaryKey: []uint32{1}, PrimaryKeyName: "cache_pkey",
	}
}

var cacheTable = plan.Table{ID: 20100, Version: 1}

func cacheKey(k string) plan.Key {
	b := value.AppendKey(nil, value.NewText(k), false, false)
	return plan.Key{VShard: catalog.VShard(20100, b), Key: b}
}

func when(now int64) func(*wire.ExecuteRequest) {
	return func(r *wire.ExecuteRequest) { r.Now = now }
}

func (n *node) putKV(k, v string, ttl int64, more ...func(*wire.ExecuteRequest)) {
	n.t.Helper()
	key := cacheKey(k)
	if _, _, err := n.do(key.VShard, &plan.KVPut{Table: cacheTable, Key: key, Value: []byte(v), TTL: ttl}, more...); err != nil {
		n.t.Fatal(err)
	}
}

func (n *node) getKV(k string, more ...func(*wire.ExecuteRequest)) string {
	n.t.Helper()
	key := cacheKey(k)
	_, rows, err := n.do(key.VShard, &plan.KVGet{Table: cacheTable, Key: key}, more...)
	if err != nil {
		n.t.Fatal(err)
	}
	if len(rows) == 0 {
		return ""
	}
	return rows[0][0].Str()
}

// Expired keys are invisible, and are removed once the horizon has passed their expiry, unless they
// were written again or are locked by a transaction.
func TestExpiredKeysAreRemoved(t *testing.T) {
	n := start(t, vfs.NewMem(), &oracle{}, patient)
	defer n.stop()
	n.catalog.Put(catalog.Edit(n.catalog.Current()).PutCollection(cache()).Snapshot(3))
	const second = int64(1_000_000)
	for _, k := range []string{"gone", "again", "locked"} {
		n.putKV(k, "old", 1000, when(second))
		if got := n.getKV(k, when(2*second-1)); got != "old" {
			t.Fatalf("%s before its expiry: %q", k, got)
		}
		if got := n.getKV(k, when(2*second)); got != "" {
			t.Fatalf("%s after its expiry: %q", k, got)
		}
	}
	n.putKV("stays", "v", 0, when(second))
	n.putKV("again", "new", 0, when(3*second))
	tx := wire.Txn{ID: txnID(), Primary: cacheKey("locked").VShard, Statement: 1}
	n.putKV("locked", "new", 0, in(tx), when(3*second))
	for _, s := range n.api.Shards() {
		if err := s.Collect(t.Context(), uint64(4*second)*tso.Step); err != nil {
			t.Fatal(err)
		}
	}
	stored := func(k string) bool {
		n.getKV(k, when(second)) // A write is acknowledged before it is applied, and a read waits for that.
		key := cacheKey(k)
		d := n.catalog.Current().ShardOf(key.VShard)
		view := mvcc.NewView(n.state.DB, mvcc.Newest)
		defer view.Close()
		v, err := view.Get(mvcc.AppendRow(nil, d.ID, cacheTable.ID, key.Key))
		if err != nil {
			t.Fatal(err)
		}
		return v.Exists()
	}
	for k, want := range map[string]bool{"gone": false, "again": true, "locked": true, "stays": true} {
		if got := stored(k); got != want {
			t.Errorf("%s is stored: %v, want %v", k, got, want)
		}
	}
	if _, _, err := n.do(tx.Primary, &plan.Commit{Txn: tx.ID, Primary: tx.Primary, Statements: 1}); err != nil {
		t.Fatal(err)
	}
	for k, want := range map[string]string{"gone": "", "again": "new", "locked": "new", "stays": "v"} {
		if got := n.getKV(k, when(4*second)); got != want {
			t.Errorf("%s is %q, want %q", k, got, want)
		}
	}
}

// Key-value operations are transactional. Only the transaction sees its values until it commits,
// and a rollback leaves nothing behind.
func TestTransactionsOverKeys(t *testing.T) {
	n := start(t, vfs.NewMem(), &oracle{}, patient)
	defer n.stop()
	n.catalog.Put(catalog.Edit(n.catalog.Current()).PutCollection(cache()).Snapshot(3))
	k := cacheKey("k")
	n.putKV("k", "a", 0)
	tx := wire.Txn{ID: txnID(), Primary: k.VShard, Statement: 1}
	n.putKV("k", "b", 0, in(tx))
	if in, out := n.getKV("k", in(tx)), n.getKV("k"); in != "b" || out != "a" {
		t.Fatalf("within %q, without %q", in, out)
	}
	if _, _, err := n.do(k.VShard, &plan.Release{Txn: tx.ID}); err != nil {
		t.Fatal(err)
	}
	if got := n.getKV("k"); got != "a" {
		t.Fatalf("after the release %q", got)
	}
	tx.ID = txnID()
	if _, _, err := n.do(k.VShard, &plan.KVDelete{Table: cacheTable, Key: k}, in(tx)); err != nil {
		t.Fatal(err)
	}
	if _, _, err := n.do(k.VShard, &plan.Prepare{Txn: tx.ID, Primary: tx.Primary, Statements: 1}); err != nil {
		t.Fatal(err)
	}
	commit, _ := n.oracle.Fetch(t.Context())
	if _, _, err := n.do(k.VShard, &plan.Decide{Txn: tx.ID, Primary: tx.Primary, Commit: commit}); err != nil {
		t.Fatal(err)
	}
	if got := n.getKV("k"); got != "" {
		t.Fatalf("after the delete %q", got)
	}
}

// A scan returns a shard's keys in order with their expiry times, and skips expired keys.
func TestKeysAreScanned(t *testing.T) {
	n := start(t, vfs.NewMem(), &oracle{}, patient)
	defer n.stop()
	n.catalog.Put(catalog.Edit(n.catalog.Current()).PutCollection(cache()).Snapshot(3))
	const second = int64(1_000_000)
	var of []string // keys of one shard
	first := n.catalog.Current().ShardOf(cacheKey("k0").VShard)
	for i := range 60 {
		k := fmt.Sprintf("k%d", i)
		if v := cacheKey(k).VShard; first.First <= v && v <= first.Last {
			of = append(of, k)
			n.putKV(k, "of "+k, int64(len(of)-1)*1000, when(second))
		}
	}
	slices.Sort(of)
	var got []string
	_, rows, err := n.do(first.First, &plan.KVScan{Table: cacheTable, After: cacheKey(of[0]).Key}, when(2*second))
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range rows {
		got = append(got, fmt.Sprint(r[0].Str() == string(cacheKey(r[1].Str()[3:]).Key), r[1].Str()[3:], !r[2].IsNull()))
	}
	var want []string
	for _, k := range of[1:] {
		if n.getKV(k, when(2*second)) != "" {
			want = append(want, fmt.Sprint(true, k, k != "k0"))
		}
	}
	if len(of) < 4 || !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// An unversioned write, and its lock, stay in memory when a transaction spills.
func TestAKeyStaysLockedWhenRowsAreWrittenOut(t *testing.T) {
	n := start(t, vfs.NewMem(), &oracle{}, early)
	defer n.stop()
	n.catalog.Put(catalog.Edit(n.catalog.Current()).PutCollection(cache()).Snapshot(3))
	k := cacheKey("k")
	txn := wire.Txn{ID: plan.TxnID{1}, Primary: k.VShard, Statement: 1}
	n.putKV("k", "mine", 0, in(txn))
	for id := int64(0); txn.Statement < 4; id++ {
		if r, snap := row(id, 0, "x"), n.catalog.Current(); snap.ShardOf(r.VShard) == snap.ShardOf(k.VShard) {
			txn.Statement++
			if _, _, err := n.do(r.VShard, &plan.PointInsert{Write: plan.Write{Table: table, Rows: []plan.Row{r}}}, in(txn)); err != nil {
				t.Fatal(err)
			}
		}
	}
	n.leftover() // This waits until the spilled writes are applied.
	_, _, err := n.do(k.VShard, &plan.KVPut{Table: cacheTable, Key: k}, func(r *wire.ExecuteRequest) { r.LockTimeoutMS = 1 })
	if dberr.CodeOf(err) != dberr.LockNotAvailable {
		t.Errorf("another writer of the key gets %v, want it to be locked", err)
	}
}
