package protocol

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"math"
	"os"
	"reflect"
	"testing"

	"github.com/tinylib/msgp/msgp"
)

var update = flag.Bool("update", false, "write testdata/frozen")

// fill sets every transmitted field to a non-zero value. A string field gets its own name.
func fill(v reflect.Value, name string) {
	switch v.Kind() {
	case reflect.Pointer:
		if v.IsNil() {
			v.Set(reflect.New(v.Type().Elem()))
		}
		fill(v.Elem(), name)
	case reflect.Struct:
		for i := range v.NumField() {
			fill(v.Field(i), v.Type().Field(i).Name)
		}
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0), name)
	case reflect.String:
		v.SetString(name)
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Int, reflect.Uint8, reflect.Float32, reflect.Float64:
		v.Set(reflect.ValueOf(len(name)).Convert(v.Type()))
	}
}

func full() (*Request, *Reply) {
	req, reply := new(Request), new(Reply)
	fill(reflect.ValueOf(req), "")
	fill(reflect.ValueOf(reply), "")
	req.Params = []any{nil, true, int64(math.MinInt64), 0.5, "ü", []byte{0}, []byte{}}
	return req, reply
}

// Released clients depend on every line of testdata/frozen, so lines may only be added.
func TestFrozen(t *testing.T) {
	var got bytes.Buffer
	source, err := parser.ParseFile(token.NewFileSet(), "op.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	for n := range ast.Preorder(source) {
		if c, ok := n.(*ast.ValueSpec); ok {
			fmt.Fprintln(&got, c.Names[0], c.Values[0].(*ast.BasicLit).Value)
		}
	}
	fmt.Fprintf(&got, "% x\n", (&Request{SQL: "x"}).Append(nil, Query))
	req, reply := full()
	for _, frame := range [][]byte{req.Append(nil, Query), reply.Append(nil, Done)} {
		var text bytes.Buffer
		if _, err := msgp.UnmarshalAsJSON(&text, frame[HeaderSize:]); err != nil {
			t.Fatal(err)
		}
		json.Indent(&got, append(text.Bytes(), '\n'), "", " ")
	}
	if *update {
		os.WriteFile("testdata/frozen", got.Bytes(), 0o644)
	}
	if want, err := os.ReadFile("testdata/frozen"); err != nil || got.String() != string(want) {
		t.Errorf("testdata/frozen (%v) is not:\n%s", err, &got)
	}
}

func TestEveryFieldIsSent(t *testing.T) {
	req, reply := full()
	gotReq, gotReply := new(Request), new(Reply)
	err := errors.Join(gotReq.Decode(req.Append(nil, Query)[HeaderSize:]), gotReply.Decode(reply.Append(nil, Done)[HeaderSize:]))
	if err != nil || !reflect.DeepEqual(req, gotReq) || !reflect.DeepEqual(reply, gotReply) {
		t.Errorf("got %+v, %+v, %v", gotReq, gotReply, err)
	}
}

func TestRefused(t *testing.T) {
	for name, body := range map[string]string{
		"no map":                     "\x01",
		"a field of a later version": "\x81\xa1x\x01",
		"a field without a name":     "\x81\xa0\x01",
		"another type":               "\x81\xa3sql\x01",
		"a list of four billion":     "\x81\xa6params\xdd\xff\xff\xff\xff",
		"a text of four billion":     "\x81\xa3sql\xdb\xff\xff\xff\xff",
		"a list in a list":           "\x81\xa6params\x91\x90",
		"more behind it":             "\x80\x80",
	} {
		if new(Request).Decode([]byte(body)) == nil {
			t.Errorf("%s is taken", name)
		}
	}
	var r Reply
	if err := r.Decode([]byte("\x82\xa1x\x91\x01\xa3tag\xa1t")); err != nil || r.Tag != "t" {
		t.Errorf("a reply of a later version: got %+v, %v", r, err)
	}
}

// FuzzDecode checks that every message that decodes survives a round trip.
func FuzzDecode(f *testing.F) {
	req, reply := full()
	f.Add(req.Append(nil, Query)[HeaderSize:])
	f.Add(reply.Append(nil, Done)[HeaderSize:])
	f.Add([]byte("\x93\xc0\x01\xa1x"))
	f.Fuzz(func(t *testing.T, body []byte) {
		DecodeRow(body)
		for _, m := range []interface {
			Decode([]byte) error
			Append([]byte, Op) []byte
		}{new(Request), new(Reply)} {
			if m.Decode(body) != nil {
				continue
			}
			frame := m.Append(nil, Done)
			if err := m.Decode(frame[HeaderSize:]); err != nil || !bytes.Equal(m.Append(nil, Done), frame) {
				t.Errorf("%x becomes %+v, %v", frame, m, err)
			}
		}
	})
}
