package native

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"unicode/utf8"

	"github.com/tinylib/msgp/msgp"

	"nodedb.internal/client/protocol"
	"nodedb.internal/frontend-svc/internal/listener"
)

// These limits for a JSON request are far above what a valid request needs.
const (
	maxDepth  = 8
	maxTokens = 1 << 18
)

// fromJSON converts a JSON request to MessagePack. A number that is not an int64 becomes a string,
// so that it loses no digits.
func fromJSON(body []byte) ([]byte, error) {
	if !utf8.Valid(body) || !json.Valid(body) {
		return nil, errors.New("the body is not valid JSON")
	}
	if err := listener.CheckSurrogates(body); err != nil {
		return nil, err
	}
	t := transcoder{in: json.NewDecoder(bytes.NewReader(body))}
	t.in.UseNumber()
	err := t.transcodeValue(0)
	return t.out, err
}

type transcoder struct {
	in     *json.Decoder
	out    []byte
	tokens int
}

func (t *transcoder) transcodeValue(depth int) error {
	if t.tokens++; t.tokens > maxTokens || depth > maxDepth {
		return protocol.ErrTooLong
	}
	token, err := t.in.Token()
	switch v := token.(type) {
	case nil:
		t.out = msgp.AppendNil(t.out)
	case bool:
		t.out = msgp.AppendBool(t.out, v)
	case string:
		t.out = msgp.AppendString(t.out, v)
	case json.Number:
		if n, err := v.Int64(); err == nil {
			t.out = msgp.AppendInt64(t.out, n)
		} else {
			t.out = msgp.AppendString(t.out, string(v))
		}
	case json.Delim:
		return t.transcodeContainer(v, depth)
	}
	return err
}

func (t *transcoder) transcodeContainer(open json.Delim, depth int) error {
	const array32, map32 = 0xdd, 0xdf
	at, n := len(t.out), uint32(0)
	for t.out = append(t.out, array32, 0, 0, 0, 0); t.in.More(); n++ {
		if err := t.transcodeValue(depth + 1); err != nil {
			return err
		}
	}
	if open == '{' {
		t.out[at], n = map32, n/2
	}
	binary.BigEndian.PutUint32(t.out[at+1:], n)
	_, err := t.in.Token()
	return err
}
