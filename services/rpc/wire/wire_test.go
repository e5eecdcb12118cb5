package wire

import (
	"bytes"
	"encoding/hex"
	"errors"
	"flag"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"strings"
	"testing"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

var update = flag.Bool("update", false, "write the golden files of messages that have none")

// version is the directory in which -update writes golden files for new messages and for messages
// whose encoding has changed. Existing files are never overwritten, because processes that use
// those encodings may still be running.
const version = "v10"

// golden returns the newest golden file of a message; "" if there is none.
func golden(name string) string {
	// Glob sorts its results as text, so versions with two digits are looked up separately.
	for _, versions := range []string{"v??", "v?"} {
		if files, _ := filepath.Glob(filepath.Join("testdata", versions, name+".hex")); len(files) > 0 {
			return files[len(files)-1]
		}
	}
	return ""
}

func TestMessagesSurviveTheWire(t *testing.T) {
	for _, s := range samples() {
		t.Run(s.name, func(t *testing.T) {
			got, err := decode(s.message, encode(s.message))
			if err != nil {
				t.Fatal(err)
			}
			if !reflect.DeepEqual(got, s.message) {
				t.Errorf("got  %#v\nwant %#v", got, s.message)
			}
		})
	}
}

// TestEveryReleasedMessageIsStillRead decodes the golden files of all versions. It also checks that
// the newest file of each message matches the current encoding.
func TestEveryReleasedMessageIsStillRead(t *testing.T) {
	byName := map[string]any{}
	for _, s := range samples() {
		byName[s.name] = s.message
		now, newest := hexLines(encode(s.message)), golden(s.name)
		old, err := os.ReadFile(newest)
		if err == nil && string(old) == now {
			continue
		}
		file := filepath.Join("testdata", version, s.name+".hex")
		if *update && newest != file {
			if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(file, []byte(now), 0o644); err != nil {
				t.Fatal(err)
			}
			continue
		}
		t.Errorf("%s is written as\n%sbut %q has\n%s%v; run with -update if that is to be", s.name, now, newest, old, err)
	}
	files, err := filepath.Glob("testdata/v*/*.hex")
	if err != nil || len(files) == 0 {
		t.Fatalf("no golden files: %v", err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		b, err := hex.DecodeString(strings.ReplaceAll(string(text), "\n", ""))
		if err != nil {
			t.Fatal(err)
		}
		name := strings.TrimSuffix(filepath.Base(file), ".hex")
		want, known := byName[name]
		if !known {
			t.Errorf("%s: no such message any more", file)
			continue
		}
		got, err := decode(want, b)
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s reads as %#v, %v\nwant %#v", file, got, err, want)
		}
	}
}

func hexLines(b []byte) string {
	s, out := hex.EncodeToString(b), ""
	for len(s) > 64 {
		out, s = out+s[:64]+"\n", s[64:]
	}
	return out + s + "\n"
}

// TestEveryOperationHasAForm compares the kinds that package plan declares with
// the samples.
func TestEveryOperationHasAForm(t *testing.T) {
	sampled := map[string]bool{}
	for _, s := range samples() {
		if r, ok := s.message.(*ExecuteRequest); ok {
			sampled["Kind"+reflect.TypeOf(r.Op).Elem().Name()] = true
		}
	}
	files, err := filepath.Glob("../../schema/plan/*.go")
	if err != nil {
		t.Fatal(err)
	}
	declared := 0
	for _, file := range files {
		f, err := parser.ParseFile(token.NewFileSet(), file, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(f, func(n ast.Node) bool {
			spec, ok := n.(*ast.ValueSpec)
			if !ok || spec.Type == nil {
				return true
			}
			if id, ok := spec.Type.(*ast.Ident); ok && id.Name == "Kind" {
				declared++
				if !sampled[spec.Names[0].Name] {
					t.Errorf("plan.%s has no sample", spec.Names[0].Name)
				}
			}
			return true
		})
	}
	if declared < 20 {
		t.Fatalf("found %d kinds in package plan: the test looks in the wrong place", declared)
	}
}

// A newer version appends fields, which the decoder skips. An older version omits the fields that
// it does not know.
func TestMessagesOfOtherVersionsAreRead(t *testing.T) {
	type newer struct {
		N     int64
		U     uint64
		Added []string
		More  map[string]int
	}
	b := marshal(nil, &newer{N: 4, U: 5, Added: []string{"x"}, More: map[string]int{"y": 1}})
	if got, err := DecodeTimestampsRequest(b); err != nil || got.N != 4 || got.Oldest != 5 {
		t.Errorf("from a newer version: %+v, %v", got, err)
	}
	type older struct {
		N int64
	}
	if got, err := DecodeTimestampsRequest(marshal(nil, &older{N: 4})); err != nil || got.N != 4 || got.Oldest != 0 {
		t.Errorf("from an older version: %+v, %v", got, err)
	}
}

func TestWhatIsWrongIsRefused(t *testing.T) {
	req := func(change func(*executeRequestForm)) []byte {
		r := (&ExecuteRequest{Op: &plan.Truncate{Table: plan.Table{ID: 1}}}).Append(nil)
		var f executeRequestForm
		if err := unmarshal(r, &f); err != nil {
			t.Fatal(err)
		}
		change(&f)
		return marshal(nil, &f)
	}
	deep := bytes.Repeat([]byte{0x91}, 1<<20) // arrays in arrays
	for name, b := range map[string][]byte{
		"empty":                    {},
		"rubbish":                  {0xc1},
		"cut short":                req(func(*executeRequestForm) {})[:20],
		"bytes behind":             append(req(func(*executeRequestForm) {}), 0),
		"unknown kind":             req(func(f *executeRequestForm) { f.Kind = 200 }),
		"kind and body differ":     req(func(f *executeRequestForm) { f.Kind = uint8(plan.KindScan) }),
		"negative timeout":         req(func(f *executeRequestForm) { f.TimeoutMS = -1 }),
		"timeout of a year":        req(func(f *executeRequestForm) { f.TimeoutMS = 365 * 24 * 3600 * 1000 }),
		"ID of 3 bytes":            req(func(f *executeRequestForm) { f.Txn = []byte{1, 2, 3} }),
		"a list larger than b":     req(func(f *executeRequestForm) { f.Params = []byte{0xff, 0xff, 0xff, 0xff, 0x0f, 0} }),
		"1 GB of bytes announced":  {0xdc, 0, 20, 0xc6, 0x40, 0, 0, 0},
		"4 billion elements":       {0xdd, 0xff, 0xff, 0xff, 0xff, 1},
		"a million nested arrays":  deep,
		"a value of unknown kind":  req(func(f *executeRequestForm) { f.Params = []byte{1, 250, 0, 0, 0} }),
		"a string for a number":    {0x91, 0xa1, 'x'},
		"a negative shard":         {0x91, 0xff},
		"an operation without one": req(func(f *executeRequestForm) { f.Op = nil }),
	} {
		if r, err := DecodeExecuteRequest(b); err == nil {
			t.Errorf("%s: decoded to %+v", name, r)
		} else if dberr.CodeOf(err) == dberr.Internal {
			t.Errorf("%s: %v has no code", name, err)
		}
	}
}

func TestRaftMessagesAreChecked(t *testing.T) {
	many := make([]uint64, MaxRaftGroups+1)
	for name, err := range map[string]error{
		"a gap between entries":  second(DecodeRaftAppend((&RaftAppend{PrevIndex: 4, Entries: []RaftEntry{{Index: 6}}}).Append(nil))),
		"a piece beyond the end": second(DecodeRaftChunk((&RaftChunk{Size: 4, Offset: 3, Data: []byte("ab")}).Append(nil))),
		"an empty piece":         second(DecodeRaftChunk((&RaftChunk{Size: 4}).Append(nil))),
		"a huge transfer":        second(DecodeRaftChunk((&RaftChunk{Size: MaxRaftTransfer + 1, Data: []byte("a")}).Append(nil))),
		"a snapshot of -1 byte":  second(DecodeRaftInstall((&RaftInstall{Size: -1}).Append(nil))),
		"too many groups":        second(DecodeRaftNumbers(AppendRaftNumbers(nil, many))),
		"too many stands":        second(DecodeRaftConfirmations(AppendRaftConfirmations(nil, make([]RaftConfirmation, MaxRaftGroups+1)))),
		"too many beats":         second(DecodeRaftHeartbeats((&RaftHeartbeats{Heartbeats: make([]RaftGroupHeartbeat, MaxRaftGroups+1)}).Append(nil))),
		"too many orphans":       second(DecodeRaftOrphans((&RaftOrphans{Groups: make([]RaftOrphan, MaxRaftGroups+1)}).Append(nil))),
	} {
		if !errors.Is(err, dberr.ProtocolViolation) {
			t.Errorf("%s: got %v, want a protocol violation", name, err)
		}
	}
}

func TestSwimMessagesAreChecked(t *testing.T) {
	news := func(change func(u *SwimUpdate)) []byte {
		u := SwimUpdate{Contact: &SwimContact{Member: "n"}, State: SwimAlive}
		change(&u)
		return (&SwimMessage{Kind: SwimGossip, Updates: []SwimUpdate{u}}).Append(nil)
	}
	long := strings.Repeat("x", MaxSwimAddr+1)
	many := make([]SwimUpdate, MaxSwimUpdates+1)
	for i := range many {
		many[i] = SwimUpdate{Contact: &SwimContact{Member: "n"}, State: SwimAlive}
	}
	for name, b := range map[string][]byte{
		"kind 0":                    (&SwimMessage{}).Append(nil),
		"kind 8":                    (&SwimMessage{Kind: SwimSynced + 1}).Append(nil),
		"a request without target":  (&SwimMessage{Kind: SwimPingReq}).Append(nil),
		"a request of a long name":  (&SwimMessage{Kind: SwimPingReq, Target: long}).Append(nil),
		"a ping with a target":      (&SwimMessage{Kind: SwimPing, Target: "n"}).Append(nil),
		"state 0":                   news(func(u *SwimUpdate) { u.State = 0 }),
		"state 5":                   news(func(u *SwimUpdate) { u.State = 5 }),
		"unknown bits":              news(func(u *SwimUpdate) { u.State |= 16 }),
		"nobody":                    news(func(u *SwimUpdate) { u.Contact.Member = "" }),
		"a long name":               news(func(u *SwimUpdate) { u.Contact.Member = long }),
		"a long role":               news(func(u *SwimUpdate) { u.Contact.Role = long }),
		"a long address":            news(func(u *SwimUpdate) { u.Contact.Addr = long }),
		"a long witness":            news(func(u *SwimUpdate) { u.By = long }),
		"an epoch without a next":   news(func(u *SwimUpdate) { u.Incarnation.Epoch = MaxIncarnation + 1 }),
		"a counter without a next":  news(func(u *SwimUpdate) { u.Incarnation.Counter = MaxIncarnation + 1 }),
		"more members than allowed": (&SwimMessage{Kind: SwimSync, Updates: many}).Append(nil),
	} {
		if m, err := DecodeSwimMessage(b); !errors.Is(err, dberr.ProtocolViolation) {
			t.Errorf("%s: got %+v, %v, want a protocol violation", name, m, err)
		}
	}
}

func TestSwimSizesAreKnownBeforehand(t *testing.T) {
	for _, s := range samples() {
		m, ok := s.message.(*SwimMessage)
		if !ok {
			continue
		}
		want := SwimOverhead + len(m.Target)
		for i := range m.Updates {
			want += m.Updates[i].Size()
			if got := len(appendSwimUpdate(nil, m.Updates[i])); got != m.Updates[i].Size() {
				t.Errorf("%s: an update takes %d bytes, Size says %d", s.name, got, m.Updates[i].Size())
			}
		}
		if got := len(m.Append(nil)); got > want || got < want-SwimOverhead {
			t.Errorf("%s takes %d bytes, at most %d were expected", s.name, got, want)
		}
	}
}

// Decoding a long byte string does not copy it repeatedly, and the result does not alias the
// message body.
func TestLongBytesAreReadAtOnce(t *testing.T) {
	m := &RaftPiece{Data: bytes.Repeat([]byte("x"), 2<<20)}
	b := m.Append(nil)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	got, err := DecodeRaftPiece(b)
	runtime.ReadMemStats(&after)
	if err != nil {
		t.Fatal(err)
	}
	if n := after.TotalAlloc - before.TotalAlloc; n > 8<<20 {
		t.Errorf("reading 2 MiB allocated %d bytes", n)
	}
	clear(b)
	if !bytes.Equal(got.Data, m.Data) {
		t.Error("what was decoded changes with the body")
	}
}

func second[T any](_ T, err error) error { return err }

func TestHeadersAreChecked(t *testing.T) {
	for name, h := range map[string]Header{
		"a request of 4 MiB + 1": {Length: MaxMessage + 1, Type: Request},
		"a part of 64 MiB + 1":   {Length: MaxPart + 1, Type: Response, Flags: FlagMore},
		"type 0":                 {Length: 1},
		"type 10":                {Type: 10},
	} {
		if _, err := DecodeHeader(h.Append(nil)); !errors.Is(err, dberr.ProtocolViolation) {
			t.Errorf("%s: %v, want a protocol violation", name, err)
		}
	}
	if _, err := DecodeHeader(make([]byte, HeaderSize-1)); err == nil {
		t.Error("a header of 15 bytes is accepted")
	}
	if err := CheckSize(make([]byte, 11), 10); !errors.Is(err, dberr.ProgramLimitExceeded) {
		t.Errorf("CheckSize = %v", err)
	}
}

// Decoding allocates memory in proportion to the bytes received, whatever lengths the message
// declares.
func TestDecodingIsBoundedByWhatCame(t *testing.T) {
	bomb := marshal(nil, &executeRequestForm{
		Kind: uint8(plan.KindRenew), Op: marshal(nil, &listForm{Txns: bytes.Repeat([]byte{0xff}, 9)}),
		Params: append([]byte{0xff, 0xff, 0xff, 0x7f}, make([]byte, 64)...),
	})
	const runs = 100
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for range runs {
		if _, err := DecodeExecuteRequest(bomb); err == nil {
			t.Fatal("a bomb was decoded")
		}
	}
	runtime.ReadMemStats(&after)
	if got := (after.TotalAlloc - before.TotalAlloc) / runs; got > 16<<10 {
		t.Errorf("a bomb of %d bytes takes %d bytes of memory", len(bomb), got)
	}
}

func FuzzDecode(f *testing.F) {
	kinds := samples()
	for i, s := range kinds {
		f.Add(uint8(i), encode(s.message))
	}
	f.Fuzz(func(t *testing.T, kind uint8, b []byte) {
		like := kinds[int(kind)%len(kinds)].message
		m, err := decode(like, b)
		if err != nil {
			return
		}
		if h, ok := m.(Header); ok {
			if h2, err := DecodeHeader(h.Append(nil)); err != nil || h2 != h {
				t.Fatalf("header %+v becomes %+v, %v", h, h2, err)
			}
			return
		}
		again := encode(m)
		m2, err := decode(like, again)
		if err != nil {
			t.Fatalf("what was decoded is not decoded again: %v\n%#v", err, m)
		}
		if third := encode(m2); !bytes.Equal(again, third) {
			t.Fatalf("%x\nbecomes\n%x", again, third)
		}
	})
}

func benchmarkRequest() *ExecuteRequest {
	col := &expr.Column{Index: 0, Typ: value.Of(value.Int4)}
	return &ExecuteRequest{
		Shard: 3, Epoch: 1, TimeoutMS: 30_000, Params: []value.Value{value.NewInt(value.Int4, 7)},
		Op: &plan.PointGet{
			Source: plan.Source{
				Table: plan.Table{ID: 16390, Version: 1}, Columns: []uint32{1, 2}, Types: []value.Type{value.Of(value.Int4), value.Of(value.Text)},
				Filter: &expr.Call{Func: 147, Args: []expr.Expr{col, &expr.Param{Typ: value.Of(value.Int4)}}, Typ: value.Of(value.Bool)},
			},
			Keys: []plan.Key{{VShard: 7, Key: []byte{1, 128, 0, 0, 7}}},
		},
	}
}

func BenchmarkExecuteRequest(b *testing.B) {
	r := benchmarkRequest()
	var buf []byte
	b.ReportAllocs()
	for b.Loop() {
		buf = r.Append(buf[:0])
		if _, err := DecodeExecuteRequest(buf); err != nil {
			b.Fatal(err)
		}
	}
}

// Only statements and COPY data sent to a gateway may be larger than MaxMessage.
func TestRequestLimits(t *testing.T) {
	for m, ok := range map[Method]bool{GatewayExecute: true, GatewayCopyData: true, StorageExecute: false, MembershipChange: false} {
		h := Header{Length: MaxMessage + 1, Type: Request, Method: m}
		if _, err := DecodeHeader(h.Append(nil)); (err == nil) != ok {
			t.Errorf("method %d: %v", m, err)
		}
		h.Type = Response
		if _, err := DecodeHeader(h.Append(nil)); err == nil {
			t.Errorf("method %d: an answer of more than MaxMessage", m)
		}
	}
}
