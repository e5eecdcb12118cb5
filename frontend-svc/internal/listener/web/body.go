package web

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"os"
	"strings"
	"time"
	"unicode/utf8"

	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/frontend-svc/internal/session"
	"nodedb.internal/services/base/dberr"
)

// maxAnonymousBody is the maximum body length for an unauthenticated request.
const maxAnonymousBody = 8 << 10

func (c *call) readUntil(t time.Time) { http.NewResponseController(c.w).SetReadDeadline(t) }

// readJSONBody reads the request's JSON body. It requires a JSON Content-Type, which an HTML form cannot
// send, as a defense against cross-site request forgery.
func (c *call) readJSONBody() ([]byte, error) {
	if kind := c.contentType(); kind != "application/json" && (kind != "application/merge-patch+json" || c.r.Method != http.MethodPatch) {
		return nil, newStatusError(http.StatusUnsupportedMediaType, "the Content-Type must be application/json")
	}
	return c.readBody()
}

// contentType returns the request's media type in lower case, without parameters.
func (c *call) contentType() string {
	kind, _, _ := strings.Cut(c.r.Header.Get("Content-Type"), ";")
	return strings.ToLower(strings.TrimSpace(kind))
}

// readBody reads and decompresses the request's body, whatever its type.
func (c *call) readBody() ([]byte, error) {
	limit := int(c.s.cfg.MaxMessage)
	if c.user == nil {
		limit = maxAnonymousBody
	}
	coding := c.r.Header.Get("Content-Encoding")
	switch {
	case coding != "" && coding != "gzip":
		return nil, newStatusError(http.StatusUnsupportedMediaType, "the only supported Content-Encoding is gzip")
	case c.r.ContentLength > int64(limit):
		return nil, errTooLong(limit)
	}
	var r io.Reader = c.r.Body
	var err error
	if coding != "" {
		r, err = gzip.NewReader(r)
	}
	if c.in = c.newBuffer(); err == nil {
		err = c.in.fill(r, limit, func() { c.readUntil(time.Now().Add(c.s.cfg.StartTimeout)) })
	}
	if err == nil {
		c.readUntil(time.Time{})
		return c.in.b, nil
	}
	c.header.Set("Connection", "close")
	switch _, typed := dberr.As(err); {
	case typed:
		return nil, err
	case errors.Is(err, os.ErrDeadlineExceeded):
		return nil, newStatusError(http.StatusRequestTimeout, "timed out reading the request body")
	}
	return nil, errMalformed("cannot read the request body: %v", err)
}

// decodeBody decodes the body into v.
func (c *call) decodeBody(v any) error {
	body, err := c.readJSONBody()
	if err != nil {
		return err
	}
	return decodeStrictJSON(body, v)
}

// decodeStrictJSON parses JSON into v. It rejects unknown fields, because ignoring a misspelled one such as
// "transaction" would silently change the request.
func decodeStrictJSON(text []byte, v any) error {
	if !utf8.Valid(text) {
		return dberr.New(dberr.CharacterNotInRepertoire, "invalid byte sequence for encoding \"UTF8\"")
	}
	d := newStrictDecoder(text)
	err := d.Decode(v)
	if err == nil {
		if len(bytes.TrimSpace(text[d.InputOffset():])) > 0 {
			return errMalformed("unexpected data after the request's JSON")
		}
		return listener.CheckSurrogates(text)
	}
	if _, typed := dberr.As(err); typed {
		return err
	}
	if e, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && e.Field != "" {
		return errMalformed("field %q of the request cannot be a JSON %.40s", e.Field[strings.LastIndexByte(e.Field, '.')+1:], e.Value)
	} else if ok {
		return errMalformed("the request must be a JSON object")
	}
	return errMalformed("the request's JSON is not valid: %.200s", strings.TrimPrefix(err.Error(), "json: "))
}

func newStrictDecoder(text []byte) *json.Decoder {
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	return d
}

// list is an array in a request. Decoding fails as soon as it has too many elements, before they
// use up memory.
type list[T any] []T

// UnmarshalJSON decodes the elements of a JSON array.
func (l *list[T]) UnmarshalJSON(text []byte) error {
	if text[0] != '[' {
		return json.Unmarshal(text, (*[]T)(l))
	}
	d := newStrictDecoder(text)
	_, err := d.Token()
	for *l = (list[T]{}); err == nil && d.More(); {
		if len(*l) == session.MaxBatch {
			return dberr.New(dberr.ProgramLimitExceeded, "an array in the request exceeds the limit of %d elements", session.MaxBatch)
		}
		var one T
		err = d.Decode(&one)
		*l = append(*l, one)
	}
	return err
}
