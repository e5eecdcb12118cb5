package operation

import (
	"encoding/base64"
	"strconv"
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/sql/value"
)

// pageBytes is the total document size at which a page ends.
const pageBytes = 4 << 20

var (
	text    = value.Of(value.Text)
	types   = []value.Type{value.ArrayOf(value.Text), text, text, text}
	columns = []rpcclient.Column{
		{Name: "key", Type: types[0]}, {Name: "etag", Type: text}, {Name: "document", Type: text}, {Name: "next", Type: text},
	}
)

// Response is the sink of a Statement. It buffers the documents until the statement has succeeded.
type Response struct {
	rpcclient.Sink // the client's sink

	s     *Statement
	env   *value.Env
	rows  [][6]value.Value // the last two values belong to the hits of a search
	last  []string         // key of the last document
	bytes int
}

// Response returns the sink for s, which will send the documents to client.
func (s *Statement) Response(client rpcclient.Sink, env *value.Env) *Response {
	return &Response{Sink: client, s: s, env: env}
}

// Columns does nothing, because the columns are already known.
func (a *Response) Columns([]rpcclient.Column) error { return nil }

// Batch converts rows to documents.
func (a *Response) Batch(b *value.Batch) error {
	if a.s.op.Verb == rpcclient.Search {
		return a.addHits(b)
	}
	if a.s.op.Verb.Traverses() {
		return a.addVertices(b)
	}
	var row []value.Value
	keyEnv := &value.Env{ExtraFloatDigits: 1, Types: a.env.Types} // Keys are formatted independently of session settings.
	for i := range b.N {
		if len(a.rows) == a.s.limit || a.bytes >= pageBytes {
			a.rows[len(a.rows)-1][3] = value.NewText(cursorOf(a.last))
			return rpcclient.ErrEnough
		}
		row = b.Row(row[:0], i)
		doc, err := a.encodeDocument(row)
		if err != nil {
			return err
		}
		a.rows = append(a.rows, [6]value.Value{textArray(a.keyOf(row, keyEnv)), row[len(row)-1].Clone(), value.NewText(string(doc))})
		a.bytes += len(doc)
	}
	return nil
}

// keyOf returns the text of a row's key, and keeps it as the last key.
func (a *Response) keyOf(row []value.Value, env *value.Env) []string {
	a.last = a.last[:0]
	for _, at := range a.s.keyAt {
		a.last = append(a.last, string(value.AppendText(nil, row[at], env)))
	}
	return a.last
}

func (a *Response) encodeDocument(row []value.Value) (doc []byte, err error) {
	doc = append(make([]byte, 0, 256), '{')
	field := func(name string) []byte {
		if len(doc) > 1 {
			doc = append(doc, ',')
		}
		return append(value.AppendJSONString(doc, name), ':')
	}
	for i, c := range a.s.columns {
		if c != a.s.rest || row[i].IsNull() || value.JSONRoot(row[i]).Kind() != value.NodeObject {
			if doc, err = value.AppendJSONText(field(c.Name), row[i], a.env); err != nil {
				return nil, err
			}
			continue
		}
		rest := value.JSONRoot(row[i])
		for j := range rest.Len() {
			if !a.s.isColumn(rest.Key(j)) {
				doc = rest.Val(j).AppendText(field(rest.Key(j)))
			}
		}
	}
	return append(doc, '}'), nil
}

// Send sends the documents to the client, and converts the statement's command tag to the
// operation's.
func (a *Response) Send(tag string) (string, error) {
	op, found := a.s.op, len(a.rows)
	if op.Verb == rpcclient.Delete && tag != "DELETE 0" {
		found = 1
	}
	switch {
	case found == 0 && op.IfAbsent:
		return "", dberr.New(dberr.PreconditionFailed, "a document with this key already exists")
	case found == 0 && len(op.IfMatch) > 0:
		return "", dberr.New(dberr.PreconditionFailed, "there is no document with this key and ETag")
	}
	tag = strings.ToUpper(op.Verb.String()) + " " + strconv.Itoa(found)
	if len(a.rows) == 0 {
		return tag, nil
	}
	types, columns := types, columns
	if op.Verb == rpcclient.Search {
		types, columns = hitTypes, hitColumns
	}
	b := value.NewBatch(types, len(a.rows))
	for i := range a.rows {
		b.AppendRow(a.rows[i][:len(types)])
	}
	if err := a.Sink.Columns(columns); err != nil {
		return "", err
	}
	return tag, a.Sink.Batch(b)
}

func textArray(texts []string) value.Value {
	elems := make([]value.Value, len(texts))
	for i, s := range texts {
		elems[i] = value.NewText(s)
	}
	return value.NewArray(text, elems)
}

// cursorOf returns the cursor that continues after a key. Each part of the key is terminated by a
// zero byte, which text cannot contain.
func cursorOf(key []string) string {
	return base64.RawURLEncoding.EncodeToString([]byte(strings.Join(key, "\x00") + "\x00"))
}

// keyOfCursor decodes a cursor. It returns nil if the cursor is invalid.
func keyOfCursor(cursor string) []string {
	b, err := base64.RawURLEncoding.DecodeString(cursor)
	parts, ok := strings.CutSuffix(string(b), "\x00")
	if err != nil || !ok {
		return nil
	}
	return strings.SplitN(parts, "\x00", 64)
}
