package wire

import (
	"errors"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/lock"
	"nodedb.internal/services/sql/sequence"
	"nodedb.internal/services/sql/series"
	"nodedb.internal/services/sql/value"
)

// sample is a named test message.
type sample struct {
	name    string
	message any
}

// samples returns an example of every message. Add a new message here, and run the golden test with
// -update to add it to testdata.
func samples() []sample {
	int4, text := value.Of(value.Int4), value.Of(value.Text)
	col := &expr.Column{Index: 1, Typ: int4}
	lit := &expr.Const{Value: value.NewInt(value.Int4, 7), Typ: int4}
	cond := &expr.Call{Func: 147, Args: []expr.Expr{col, lit}, Typ: value.Of(value.Bool)} // int4gt
	table := plan.Table{ID: 16390, Version: 3}
	source := plan.Source{
		Table: table, Columns: []uint32{0, 2, 5}, Types: []value.Type{value.Of(value.Int8), int4, text.WithMod(24)},
		Filter: cond, Project: []expr.Expr{col, lit}, OrderBy: []expr.SortKey{{X: col, Desc: true, NullsFirst: true}, {X: lit}},
		Limit: 10, Lock: plan.ForUpdate, LockWait: plan.SkipLocked,
		Aggregate: &plan.Aggregate{
			GroupBy: []expr.Expr{col},
			Calls: []expr.AggCall{
				{Func: 2803, Typ: value.Of(value.Int8)}, // count(*)
				{Func: 2108, Args: []expr.Expr{col}, Distinct: true, Filter: cond, OrderBy: []expr.SortKey{{X: col}}, Typ: value.Of(value.Int8)},
			},
		},
	}
	plain := plan.Source{Table: table, Columns: []uint32{1}, Types: []value.Type{int4}}
	keys := []plan.Key{{VShard: 0, Key: []byte("k0")}, {VShard: 1023, Key: []byte{0, 255}}}
	span := plan.Span{Lower: []byte("a"), Upper: []byte("b")}
	returning := &plan.Returning{Columns: []uint32{1, 2}, Project: []expr.Expr{lit, col}}
	write := plan.Write{
		Table: table, Rows: []plan.Row{{VShard: 5, Key: []byte("k"), Tuple: []byte("tuple")}, {VShard: 6, Key: []byte("l"), Tuple: []byte("u")}},
		Conflict: &plan.Conflict{
			Columns: []uint32{1, 2}, Set: []plan.Assign{{Column: 2, Value: lit}}, Where: cond,
			Checks: []plan.RowCheck{{Name: "positive", Expr: cond}, {NotNull: 2}},
		},
		Overwrite: true, Returning: returning,
	}
	update := plan.Update{
		Source: source, Set: []plan.Assign{{Column: 5, Value: lit}},
		Checks: []plan.RowCheck{{Name: "c", Expr: cond}}, Returning: returning,
	}
	txn := plan.TxnID{1, 2, 3, 15: 16}
	request := func(op plan.Op) *ExecuteRequest { return &ExecuteRequest{Shard: 1, Op: op} }
	iso := "ISO, DMY"
	session := &Session{
		Changes: []SettingChange{{Name: "datestyle", Before: &iso}, {Name: "my.own", After: new(string)}},
		ID:      SessionID{9, 15: 1}, User: "ada", Database: "nodedb", PID: 4711, RemoteAddr: "127.0.0.1:50000",
		Settings: map[string]string{"timezone": "Europe/Berlin", "datestyle": "ISO"}, Failed: true, Block: ImplicitBlock,
	}
	prepared := &PreparedStatement{Name: "p", SQL: "SELECT $1", ParamTypes: []uint32{23}, FromSQL: true}
	columns := []Column{{Name: "id", Type: int4, TableOID: 16390, Attr: 1}, {Name: "ναμε", Type: text, Attr: -1}}
	batch := value.NewBatch([]value.Type{int4, text}, 2)
	batch.AppendRow([]value.Value{value.NewInt(value.Int4, -5), value.NewText("x")})
	batch.AppendRow([]value.Value{{}, value.NewText("")})

	all := []sample{
		{"execute-request", &ExecuteRequest{
			Shard: 4, Epoch: 7, Op: &plan.PointGet{Source: plain, Keys: keys},
			Params:   []value.Value{value.NewInt(value.Int8, 1<<40), {}, value.NewText("päram")},
			TimeZone: "Europe/Berlin", Now: 848_123_456_789_000,
			Txn:    Txn{ID: txn, Primary: 1023, Statement: 3, Snapshot: 1 << 50, StartTime: -4},
			ReadTS: 1 << 51, TimeoutMS: 30_000, Prepare: &plan.Prepare{Txn: txn, Primary: 5, Statements: 3},
			Idempotency: Idempotency{Session: [16]byte{7}, Sequence: 99},
			Request:     1234, Trace: [16]byte{8}, LockTimeoutMS: 50,
		}},
		{"execute-request-definer", &ExecuteRequest{
			Shard: 1, Op: &plan.Scan{Source: plain}, Txn: Txn{ID: txn, Statement: 2, Frozen: true}, By: Principal{User: "ada", Definer: 1<<28 + 16400},
		}},
		{"part-notices", &Part{Kind: PartNotices, Notices: []Notice{{Severity: "NOTICE", SQLState: "00000", Message: "m", Context: "SQL function \"f\""}}}},
		{"execute-reply", &ExecuteReply{
			Affected: 3, CommitTS: 1 << 52, Outcome: UnknownOutcome, MinCommit: 12, PreparedVShards: []uint16{1, 1023},
			Applied: 88, Term: 5, VShards: []uint16{0, 9},
		}},
		{"execute-reply-empty", &ExecuteReply{}},
		{"op-point-get", request(&plan.PointGet{Source: source, Keys: keys})},
		{"op-scan", request(&plan.Scan{Source: source})},
		{"op-scan-no-column", request(&plan.Scan{Source: plan.Source{Table: table, Project: []expr.Expr{}}})},
		{"op-range-scan", request(&plan.RangeScan{Source: source, Span: span, Reverse: true})},
		{"op-index-lookup", request(&plan.IndexLookup{Source: plain, Index: 16400, Span: plan.Span{Lower: []byte{}}, Reverse: true})},
		{"op-expand", request(&plan.Expand{
			Source: plan.Source{Table: table, Limit: 5, Sorted: 2}, Index: 16400, Spans: []plan.Span{span, {Lower: []byte("c")}}, Reverse: true, Top: 3,
		})},
		{"op-search", request(&plan.Search{
			Source: plain, Index: 16400, Terms: []plan.SearchTerm{{Part: 1, Operator: 2, Args: []value.Value{value.NewText("raft")}}},
			Ranked: true, OnlyHits: true, Else: plan.Access{Index: 16401, Span: span},
		})},
		{"op-await-shadow", request(&plan.AwaitShadow{Table: table, Index: 16400})},
		{"op-report-shadows", request(&plan.ReportShadows{})},
		{"op-search-counts", request(&plan.SearchCounts{Source: plain, Index: 16400, Terms: []plan.SearchTerm{{Operator: 2}}})},
		{"op-expand-homes", request(&plan.Expand{Source: plain, Spans: []plan.Span{{Lower: []byte{1}, Upper: []byte{2}, Home: 1024}}})},
		{"op-expand-items", request(&plan.Expand{Source: plain, Index: 16400, Spans: []plan.Span{span}, Groups: [][]uint32{{0}}})},
		{"op-bulk-update-items", request(&plan.BulkUpdate{Update: update, Access: plan.Access{Index: 16400, Spans: []plan.Span{span}, Groups: [][]uint32{{0}}}})},
		{"op-bulk-delete-items", request(&plan.BulkDelete{Source: plain, Access: plan.Access{Index: 16400, Spans: []plan.Span{span}, Groups: [][]uint32{{0}}}})},
		{"op-bulk-update-spans", request(&plan.BulkUpdate{Update: update, Access: plan.Access{Spans: []plan.Span{span}}})},
		{"op-bulk-delete-spans", request(&plan.BulkDelete{Source: plain, Access: plan.Access{Spans: []plan.Span{span}}})},
		{"execute-request-together", &ExecuteRequest{Shard: 1, Op: &plan.Scan{Source: plain}, ReadTS: 9, Together: []ReadPart{
			{Shard: 1, Epoch: 1 << 40, Last: 511}, {Shard: 7, Epoch: 2, First: 512, Last: 1023, Statement: 3},
		}}},
		{"execute-request-authority", &ExecuteRequest{Shard: 1, Op: &plan.Scan{Source: plain}, By: Principal{
			User: "ada", Login: "eve", TemporaryRole: true, Catalog: 12, Draft: [16]byte{3}, Enforcement: true, Job: true, RequiredPrivileges: []plan.RequiredPrivilege{
				{As: "bob", Privileges: 2, Table: table, Columns: []uint32{1, 300}, AnyColumn: true, Policies: 1<<63 | 5}, {Privileges: 256, Schema: "app"}, {Privileges: 128, Function: 65},
			},
		}}},
		{"op-point-insert", request(&plan.PointInsert{Write: write})},
		{"op-point-upsert", request(&plan.PointUpsert{Write: write})},
		{"op-batch-insert", request(&plan.BatchInsert{Write: plan.Write{Table: table}})},
		{"op-point-update", request(&plan.PointUpdate{Update: update, Keys: keys})},
		{"op-bulk-update", request(&plan.BulkUpdate{Update: update, Access: plan.Access{Index: 16400, Span: span}})},
		{"op-point-delete", request(&plan.PointDelete{Source: plain, Keys: keys, Returning: returning})},
		{"op-bulk-delete", request(&plan.BulkDelete{Source: source, Access: plan.Access{Span: span}, Returning: returning})},
		{"op-truncate", request(&plan.Truncate{Table: table})},
		{"op-statistics", request(&plan.Statistics{Table: table, Effort: plan.QuickSample, Have: 7})},
		{"op-read-changes", request(&plan.ReadChanges{
			Logs: []catalog.ID{change.SchemaLog, 16400}, After: change.End(1 << 50), UpTo: 1 << 51, Tables: []plan.Table{table}, MaxBytes: 4096,
		})},
		{"op-await-changes", request(&plan.AwaitChanges{Watches: []change.Watch{{Log: 16400, After: 1 << 50, Held: true}}, Wait: plan.MaxAwait})},
		{"op-trim-changes", request(&plan.TrimChanges{Log: 16400, UpTo: 1 << 50})},
		{"op-write-markers", request(&plan.WriteMarkers{Markers: []change.Marker{{Log: 16400, Draft: catalog.DraftID(txn), Catalog: 77}}})},
		{"op-publish", &ExecuteRequest{
			Shard: 1, TriggerDepth: 3, Op: &plan.Publish{Table: table, VShard: 9, Messages: []plan.Message{{ID: []byte("id"), Hash: 7, Tuple: []byte("tuple"), At: 1 << 50}}},
		}},
		{"op-size", request(&plan.Size{Collection: 16390, Index: 16391})},
		{"activities", Activities{{1001, "ada", "nodedb", "psql", "[::1]:5", "f1", "pgwire", true, Open, "SELECT 1", 1, 2, 3, 4}}},
		{"interruption", &Interruption{PID: 1001, Terminate: true, User: "ada"}},
		{"tallies", StatementStatsList{{"ada", -7, "SELECT $1", 2, 3, 1.5, 0.5, 1, 0.125}}},
		{"tally-filter", &StatsFilter{User: "ada", ID: -7}},
		{"post", &NotifyBatch{9, []NotifyMessage{{Number: 1, Notifications: []Notification{{1001, "a", ""}}}, {Number: 2, Kind: NotifyCommitted, Of: 1}}}},
		{"op-backfill-index", request(&plan.BackfillIndex{Table: table, Index: 16400, After: []byte("k"), Rows: 512})},
		{"op-backfill-keys", request(&plan.BackfillKeys{Table: table, At: 1 << 40, Keys: plan.OwnedKeys{
			{Index: 16400, VShard: 9, Key: []byte("k"), To: plan.OwnerOf(1023, []byte("b"))},
		}})},
		{"op-claim", request(&plan.Claim{Table: table, Ask: true, Keys: plan.OwnedKeys{
			{Index: 16400, VShard: 9, Key: []byte("k"), From: plan.OwnerOf(3, []byte("a")), To: plan.OwnerOf(1023, []byte("b"))},
			{Index: 16401, VShard: 1, Key: []byte{0}, To: plan.OwnerOf(0, []byte{0})},
		}})},
		{"op-drop-keys", request(&plan.DropKeys{Keys: 16402})},
		{"op-owners", request(&plan.Owners{Table: table, Index: 16400, Keys: keys})},
		{"op-drop-index", request(&plan.DropIndex{Collection: 16390, Index: 16400})},
		{"op-kv-get", request(&plan.KVGet{Table: table, Key: keys[0]})},
		{"op-kv-put", request(&plan.KVPut{Table: table, Key: keys[1], Value: []byte("v"), NX: true, XX: true, TTL: 60_000})},
		{"op-kv-delete", request(&plan.KVDelete{Table: table, Key: keys[1]})},
		{"op-draw-values", request(&plan.DrawValues{Table: table, Gateway: "gateway-1", Count: 32})},
		{"op-read-sequence", request(&plan.ReadSequence{Table: table, Gateway: "gateway-1"})},
		{"op-set-sequence", request(&plan.SetSequence{Table: table, Gateway: "gateway-1", Last: -1 << 40, Called: true, Keep: true})},
		{"op-return-values", request(&plan.ReturnValues{Table: table, Unused: sequence.Unused{Stamp: 1 << 40, Last: 7, Called: true}})},
		{"op-keyspace-run", request(&plan.KeyspaceRun{Table: table, Batch: []byte("b"), Privileges: 3, Writes: true, Unbatched: true, First: 1, Last: 2})},
		{"op-keyspace-await", request(&plan.KeyspaceAwait{Table: table, Command: []byte("c"), Since: 7, Wait: 9, First: 1, Last: 2})},
		{"op-keyspace-get", request(&plan.KeyspaceGet{Table: table, Keys: keys})},
		{"op-keyspace-scan", request(&plan.KeyspaceScan{Table: table, After: []byte("k"), Bare: true})},
		{"op-keyspace-lend", request(&plan.KeyspaceLend{Table: table, Keys: keys})},
		{"op-keyspace-lend-limit", request(&plan.KeyspaceLend{Table: table, Keys: keys, Limit: 30 << 20})},
		{"op-keyspace-store", request(&plan.KeyspaceStore{Table: table, Rows: plan.Rows{{VShard: 1, Key: []byte("k"), Tuple: []byte("d")}}})},
		{"op-feed", request(&plan.Feed{Verb: plan.FeedTake, ID: 5, Data: []byte("d"), Taken: 6, Wait: 7, Number: 8, Age: 9})},
		{"keyspace-request", &KeyspaceRequest{
			Op: &plan.KeyspaceRun{Table: table, Batch: []byte("b")}, User: "ada", Catalog: 4, Idempotency: Idempotency{[16]byte{1}, 2},
		}},
		{"execute-reply-data", &ExecuteReply{Data: []byte("answer")}},
		{"op-ingest", request(&plan.Ingest{Table: table, Partial: true, Rows: &series.Batch{
			Series: []series.Tags{"\x02\x01a"}, SeriesOf: []int32{0}, Times: []int64{1e18}, Fields: []value.Vec{},
		}})},
		{"op-series-scan", request(&plan.SeriesScan{Source: source, SeriesSelection: plan.SeriesSelection{Policy: cond, Tags: cond, From: -1, To: 2}, CountBlocks: true})},
		{"op-series-delete", request(&plan.SeriesDelete{Source: source, SeriesSelection: plan.SeriesSelection{To: 2}, Expire: true})},
		{"op-kv-scan", request(&plan.KVScan{Table: table, After: []byte("k")})},
		{"op-prepare", request(&plan.Prepare{Txn: txn, Primary: 6, Statements: 2})},
		{"op-decide", request(&plan.Decide{Txn: txn, Primary: 6, Commit: 1 << 53, Participants: []uint16{6, 700}, Affected: 2})},
		{"op-resolve", request(&plan.Resolve{Outcomes: []plan.Outcome{{Txn: txn, Primary: 6, Commit: 9, PreparedVShards: []uint16{6}}, {Txn: txn}}})},
		{"op-renew", request(&plan.Renew{Txns: []plan.TxnID{txn, {}}})},
		{"op-cancel", request(&plan.Cancel{Request: 17})},
		{"op-commit", request(&plan.Commit{Txn: txn, Primary: 6, Statements: 4, Affected: 5})},
		{"op-commit-many", request(&plan.Commit{Txn: txn, Primary: 6, Statements: 4, Participants: []uint16{300, 1023}})},
		{"op-bundle", request(&plan.Bundle{Ops: []plan.Op{&plan.PointGet{Source: plain, Keys: keys}, &plan.PointGet{Source: plain, Keys: keys[:1]}}, Keys: 2})},
		{"op-resolve-lazy", request(&plan.Resolve{Outcomes: []plan.Outcome{{Txn: txn, Commit: 9, PreparedVShards: []uint16{3}}}, Lazy: true})},
		{"op-inquire", request(&plan.Inquire{Txn: txn, Primary: 6, Wait: true})},
		{"op-floor", request(&plan.Floor{Collection: 16390, Version: 12})},
		{"op-locking", request(&plan.Locking{Verb: lock.Acquire, IDs: []uint64{7}, Wait: 5, Txn: plan.TxnID{1}, StartTime: 2, Requests: []lock.Request{
			{ID: 1 << 63, Key: lock.Key{Space: lock.Pair, Number: 3}, Mode: lock.Share, Session: 4, PID: 5, Implicit: true, Waits: 6, Count: 7},
		}})},
		{"op-settle", request(&plan.Settle{Session: [16]byte{7}, First: 1 << 32, Last: 1<<32 + 1<<16 - 1})},
		{"op-release", request(&plan.Release{Txn: txn, From: 3})},
		{"error", &dberr.Error{
			Code: dberr.UniqueViolation, Message: "duplicate key", Detail: "Key (id)=(1) exists.", Hint: "Choose another.",
			Position: 17, Schema: "public", Table: "t", Column: "id", Type: "int4", Constraint: "t_pkey", Leader: "n2", LeaderTerm: 6,
		}},
		{"error-row", &dberr.Error{Code: dberr.CheckViolation, Message: "new row", Row: []string{"id", "1"}}},
		{"error-context", &dberr.Error{Code: dberr.BadCopyFileFormat, Message: "extra data", Context: "COPY t, line 3"}},
		{"gateway-request", &GatewayRequest{
			Session: session, SQL: "SELECT $1", ParamTypes: []uint32{23, 0}, Params: []value.Value{value.NewInt(value.Int4, 1), {}},
			Implicit: true, Prepared: prepared, Idempotency: Idempotency{Session: [16]byte{7}, Sequence: 3<<32 | 1<<16}, Catalog: 12,
		}},
		{"gateway-request-operation", &GatewayRequest{Session: session, SQL: "PUT users", Operation: &Operation{
			Verb: Put, Schema: "public", Collection: "users", Key: []string{"ada", ""}, Document: "{}",
			IfMatch: []string{"*"}, IfAbsent: true, Cursor: "YQA", Limit: 7,
		}}},
		{"gateway-request-ingest", &GatewayRequest{Session: session, SQL: "INGEST cpu", Operation: &Operation{
			Verb: Ingest, Collection: "cpu", Points: &series.Points{Names: []string{"host"}, Batch: series.Batch{
				Series: []series.Tags{"\x00\x01a"}, SeriesOf: []int32{0}, Times: []int64{1e18}, Fields: []value.Vec{},
			}},
		}}},
		{"gateway-request-search", &GatewayRequest{Session: session, SQL: "SEARCH docs", Operation: &Operation{
			Verb: Search, Collection: "docs", Limit: 5, Search: &SearchQuery{
				Text: "raft", TextColumns: []string{"body"}, Vector: []float32{1, -0.5}, VectorColumn: "embedding", Metric: "l2",
				Filter: `{"lang":"en"}`, Fields: []string{"id"},
			},
		}}},
		{"gateway-request-path", &GatewayRequest{Session: session, SQL: "PATH roads", Operation: &Operation{
			Verb: Path, Collection: "roads", Key: []string{"1"}, Graph: &GraphQuery{
				Target: []string{"2"}, SourceTable: "towns", TargetTable: "ports", EdgeLabel: "road", Direction: "both", Weight: "km", Hops: 3,
			},
		}}},
		{"gateway-request-own", &GatewayRequest{Session: session, SQL: "SELECT 1", Own: true}},
		{"gateway-request-arguments", &GatewayRequest{Session: session, SQL: "SELECT $1", Arguments: "[1]"}},
		{"gateway-request-kept", &GatewayRequest{Session: session, SQL: "TABLE pg_cursors", SessionObjects: &SessionObjects{
			Statements: []StatementInfo{{Name: "p", Text: "SELECT $1", Params: []uint32{23}, FromSQL: true, Since: 1 << 50, Runs: 3}, {}},
			Cursors:    []CursorInfo{{Name: "c", Text: "SELECT 1", Hold: true, Binary: true, Since: 1 << 50}, {}},
		}}},
		{"describe-request", &DescribeRequest{Session: session, SQL: "SELECT 1", ParamTypes: []uint32{25}, Prepared: prepared}},
		{"copy-data-request", &CopyDataRequest{Session: session, Data: []byte("1\t2\n"), Done: true, Fail: "no more"}},
		{"end-request", &EndRequest{Session: session, Commit: true}},
		{"session-id", session.ID},
		{"description", &Description{
			Params: []value.Type{int4, text}, Columns: columns, Empty: true, NeedsPrepared: "p", Cursor: "c",
		}},
		{"description-no-column", &Description{Columns: []Column{}}},
		{"description-no-rows", &Description{}},
		{"result", &Result{
			Changes: []SettingChange{{Name: "timezone", Before: &iso, After: &iso}},
			Tag:     "INSERT 0 1", Empty: true, Err: dberr.New(dberr.SyntaxError, "near x").At(4), TxnStatus: Failed, ImplicitOpen: true,
			Notices:  []Notice{{Severity: "NOTICE", SQLState: "00000", Message: "m", Detail: "d", Hint: "h", Position: 3}, {}},
			Settings: map[string]string{"a": "1"}, Unset: []string{"b", "c"},
			Statements: []StatementSpan{{0, 8}, {9, 20}}, CopyIn: &CopyIn{Columns: 3, Binary: true},
			Session: []SessionAction{
				{Prepare: prepared}, {Deallocate: "p"}, {DeallocateAll: true}, {Declare: &Cursor{Name: "c", SQL: "SELECT 1", Hold: true}},
				{Fetch: &Fetch{Name: "c", Count: -1, Move: true}}, {CloseCursor: "c"}, {CloseAll: true},
			},
			NeedsPrepared: "q", Catalog: 13,
		}},
		{"gateway-request-expected", &GatewayRequest{Session: &Session{ID: SessionID{9}}, SQL: "SELECT", Expected: NoEffect}},
		{"gateway-request-live", &GatewayRequest{Session: session, SQL: "LIVE SELECT * FROM t", Live: &Live{After: "01", Limit: 2}}},
		{"result-progress", &Result{TxnStatus: Idle, Progress: &Progress{Logs: []uint32{16384}, Position: "01", Frontier: 2}}},
		{"change-watches", ChangeWatches{{Log: 16384, After: 2}}},
		{"result-unexpected", &Result{TxnStatus: Idle, Unexpected: true}},
		{"result-needs-kept", &Result{TxnStatus: Open, NeedsSessionObjects: true}},
		{"result-drew", &Result{Tag: "SELECT 1", TxnStatus: Idle, SequencesChanged: true, SequenceValues: []SequenceValue{{16400, -1 << 40}, {1 << 31, 7}}}},
		{"end-request-drawn", &EndRequest{Session: &Session{ID: SessionID{9}, User: "ada", SequenceValues: []SequenceValue{{16400, 1}}}}},
		{"result-plain", &Result{Tag: "SELECT 1", TxnStatus: Idle}},
		{"part-columns", &Part{Kind: PartColumns, Columns: columns}},
		{"part-no-column", &Part{Kind: PartColumns, Columns: []Column{}}},
		{"part-batch", &Part{Kind: PartBatch, Batch: batch}},
		{"part-copy-out", &Part{Kind: PartCopyOut, Copy: CopyIn{Columns: 2, Binary: true}}},
		{"part-copy-data", &Part{Kind: PartCopyOutData, Data: []byte("1\t2\n")}},
		{"catalog-change", &catalog.Change{PutSetting: &catalog.PutSetting{Name: "x", Value: "y"}}},
		{"timestamps-request", &TimestampsRequest{N: 16, Oldest: 1 << 40}},
		{"number", number(1 << 60)},
		{"raft-append", &RaftAppend{
			Group: 3, Term: 7, PrevIndex: 99, PrevTerm: 6, Commit: 98, Stream: 1 << 60, Sequence: 4,
			Entries: []RaftEntry{
				{Index: 100, Term: 7, Type: 5, AppendedAt: 1_700_000_000_000_000_000, Data: []byte("data"), Extensions: []byte{1}},
				{Index: 101, Term: 7, Data: []byte{}}, {Index: 102, Term: 7},
			},
		}},
		{"raft-append-empty", &RaftAppend{Group: 1, Term: 1}},
		{"raft-appended", &RaftAppended{Term: 7, LastIndex: 101, Success: true, NoBackoff: true}},
		{"raft-appended-unknown", &RaftAppended{Unknown: true}},
		{"raft-chunk", &RaftChunk{Transfer: 9, Size: 1 << 21, Offset: 1 << 20, Data: []byte("piece")}},
		{"raft-vote", &RaftVote{Group: 3, Term: 8, LastIndex: 101, LastTerm: 7, Handover: true}},
		{"raft-voted", &RaftVoted{Term: 8, Granted: true}},
		{"raft-beats", &RaftHeartbeats{Idle: true, Heartbeats: []RaftGroupHeartbeat{{3, 8, 101, 7, 100}, {4, 1, 0, 0, 0}}}},
		{"raft-answers", raftAnswers{{Term: 8, LastIndex: 101, Success: true}, {Unknown: true}}},
		{"raft-numbers", raftNumbers{3, 4, 1 << 63}},
		{"raft-stands", raftStands{{Term: 8, Committed: 101}, {Term: 7}, {}}},
		{"raft-install", &RaftInstall{
			Group: 3, Term: 8, Offer: 5, Version: 1, LastIndex: 100, LastTerm: 7, Configuration: []byte("conf"), ConfigurationIndex: 2, Size: 1 << 40,
		}},
		{"raft-piece", &RaftPiece{Offset: 1 << 33, Data: []byte("piece")}},
		{"raft-fetched", &RaftFetched{Size: 1 << 40, CRC: 1 << 63}},
		{"raft-orphans", &RaftOrphans{Groups: []RaftOrphan{{3, 101, 7}, {4, 0, 0}}}},
		{"shard-request", &ShardRequest{Shard: 7, Action: ShardTransfer, Node: "n2"}},
		{"shard-request-split", &ShardRequest{Shard: 7, Action: ShardSplit, Split: catalog.Split{At: 512, Lower: 9, Upper: 10}}},
		{"shard-status", &ShardStatus{
			Shard: 7, Node: "n1", Leading: true, Leader: "n1", Term: 8, Applied: 100, Commit: 101, Epoch: 2,
			Replicas: []ShardReplica{{"n1", true, true, 100}, {"n2", false, false, 0}}, Copied: 1 << 33,
		}},
		{"shard-status-empty", &ShardStatus{}},
		{"lock-waits", &LockWaits{Node: "n1", Waits: []LockWait{
			{Number: 3, Txn: txn, StartTime: -5, On: []LockTarget{{txn, true}, {plan.TxnID{9}, false}}}, {Number: 4},
		}}},
		{"lock-victims", LockVictims{3, 1 << 40}},
		{"visit", &EndRequest{Session: &Session{ID: SessionID{9}, User: "ada", Generation: 1 << 40}}},
		{"session-ids", SessionIDs{{9, 15: 1}, {10}}},
		{"leads", &Leaderships{Node: "n1", Shards: []Leadership{{1, 2}, {1 << 30, 1 << 40}}}},
		{"swim-ping", &SwimMessage{Kind: SwimPing, Sequence: 7, Updates: []SwimUpdate{
			{Contact: &SwimContact{Member: "n1", Role: "storage", Addr: "10.0.0.1:7501", Draining: true}, State: SwimAlive, Incarnation: Incarnation{3, 1}},
			{Contact: &SwimContact{Member: "n2"}, State: SwimSuspect, Incarnation: Incarnation{1 << 40, 300}, By: "n3"},
		}}},
		{"swim-ping-req", &SwimMessage{Kind: SwimPingReq, Sequence: 8, Target: "n2"}},
		{"swim-ack", &SwimMessage{Kind: SwimAck, Sequence: 7}},
		{"swim-nack", &SwimMessage{Kind: SwimNack, Sequence: 8}},
		{"swim-gossip", &SwimMessage{Kind: SwimGossip, Updates: []SwimUpdate{
			{Contact: &SwimContact{Member: "n2"}, State: SwimLeft, Incarnation: Incarnation{MaxIncarnation, MaxIncarnation}, By: "n2"},
		}}},
		{"swim-sync", &SwimMessage{Kind: SwimSync, Updates: []SwimUpdate{
			{Contact: &SwimContact{Member: "n1", Role: "gateway", Addr: "n1:7601"}, State: SwimDead, By: "n3"},
		}}},
		{"swim-synced", &SwimMessage{Kind: SwimSynced}},
		{"greeting", &Greeting{Epoch: 1 << 40}},
		{"header-request", Header{Length: MaxChunk + 4, Type: Request, Flags: FlagDeadline | FlagChunk, Method: StorageReserved, Request: 5<<16 | 3}},
		{"header-goaway", Header{Type: GoAway, Flags: FlagDrain | FlagMore}},
		{"header-beat", Header{Type: Heartbeat}},
		{"header", Header{Length: 4 << 20, Type: Failure, Flags: 0, Method: GatewayEnd, Request: 1 << 63}},
	}
	return all
}

type (
	number      uint64
	raftAnswers []RaftAppended
	raftNumbers []uint64
	raftStands  []RaftConfirmation
)

// encode serializes a message according to its type. The function decode reverses it.
func encode(m any) []byte {
	switch m := m.(type) {
	case *dberr.Error:
		return AppendError(nil, m, Enough)
	case *Result:
		return m.Append(nil, func(dst []byte, err error) []byte { return AppendError(dst, dberr.From(err), NoSignal) })
	case *catalog.Change:
		b, err := AppendChange(nil, m)
		if err != nil {
			panic(err)
		}
		return b
	case number:
		return AppendNumber(nil, uint64(m))
	case interface{ Append([]byte) []byte }:
		return m.Append(nil)
	case raftAnswers:
		return AppendRaftResponses(nil, m)
	case raftNumbers:
		return AppendRaftNumbers(nil, m)
	case raftStands:
		return AppendRaftConfirmations(nil, m)
	}
	panic("no encoder")
}

func decode(like any, b []byte) (any, error) {
	switch like.(type) {
	case *ExecuteRequest:
		return DecodeExecuteRequest(b)
	case *ExecuteReply:
		return DecodeExecuteReply(b)
	case *dberr.Error:
		e, signal, err := DecodeError(b)
		if err == nil && signal != Enough {
			return e, errors.New("the signal was lost")
		}
		return e, err
	case *GatewayRequest:
		return DecodeGatewayRequest(b)
	case ChangeWatches:
		return DecodeChangeWatches(b)
	case *KeyspaceRequest:
		return DecodeKeyspaceRequest(b)
	case *DescribeRequest:
		return DecodeDescribeRequest(b)
	case *CopyDataRequest:
		return DecodeCopyDataRequest(b)
	case *EndRequest:
		return DecodeEndRequest(b)
	case SessionID:
		return DecodeSessionID(b)
	case *Description:
		return DecodeDescription(b)
	case *Result:
		return DecodeResult(b, func(p []byte) error {
			e, _, err := DecodeError(p)
			if err != nil {
				return err
			}
			return e
		})
	case *Part:
		return DecodePart(b)
	case *catalog.Change:
		return DecodeChange(b)
	case *TimestampsRequest:
		return DecodeTimestampsRequest(b)
	case number:
		u, err := DecodeNumber(b)
		return number(u), err
	case *ShardRequest:
		return DecodeShardRequest(b)
	case *ShardStatus:
		return DecodeShardStatus(b)
	case *LockWaits:
		return DecodeLockWaits(b)
	case LockVictims:
		return DecodeLockVictims(b)
	case SessionIDs:
		return DecodeSessionIDs(b)
	case *Leaderships:
		return DecodeLeaderships(b)
	case *SwimMessage:
		return DecodeSwimMessage(b)
	case *RaftAppend:
		return DecodeRaftAppend(b)
	case *RaftAppended:
		return DecodeRaftAppended(b)
	case *RaftChunk:
		return DecodeRaftChunk(b)
	case *RaftVote:
		return DecodeRaftVote(b)
	case *RaftVoted:
		return DecodeRaftVoted(b)
	case *RaftHeartbeats:
		return DecodeRaftHeartbeats(b)
	case *RaftInstall:
		return DecodeRaftInstall(b)
	case *RaftPiece:
		return DecodeRaftPiece(b)
	case *RaftFetched:
		return DecodeRaftFetched(b)
	case *RaftOrphans:
		return DecodeRaftOrphans(b)
	case raftAnswers:
		as, err := DecodeRaftResponses(b)
		return raftAnswers(as), err
	case raftNumbers:
		us, err := DecodeRaftNumbers(b)
		return raftNumbers(us), err
	case raftStands:
		ss, err := DecodeRaftConfirmations(b)
		return raftStands(ss), err
	case Header:
		return DecodeHeader(b)
	case *Greeting:
		return DecodeGreeting(b)
	case Activities:
		return DecodeActivities(b)
	case *Interruption:
		return DecodeInterruption(b)
	case StatementStatsList:
		return DecodeStatementStatsList(b)
	case *StatsFilter:
		return DecodeStatsFilter(b)
	case *NotifyBatch:
		return DecodeNotifyBatch(b)
	}
	panic("no decoder")
}
