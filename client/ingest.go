package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"nodedb.internal/client/protocol"
)

// Point is a row of a time-series collection.
type Point struct {
	Collection string
	// Tags identify the series. A tag with an empty value is left out.
	Tags map[string]string
	// Fields are the measured values, of which there must be at least one. Each is a bool, a
	// string, a finite float or an integer that fits int64. A nil value is left out.
	Fields map[string]any
	// Time is stored to the nanosecond. The zero value stands for the time at which Ingest is called.
	Time time.Time
}

// Ingested is the outcome of Ingest.
type Ingested struct {
	Stored, Rejected int
	// Rejections describes the first 100 rejected points, in order.
	Rejections []Rejection
}

// Rejection is a point that was not stored, and that would be rejected again if it were repeated.
type Rejection struct {
	// Point is the position among the arguments of Ingest, from 0.
	Point int
	// Code is the condition's name, such as datatype_mismatch.
	Code, SQLState, Message string
}

// ErrRejected is wrapped by the error of an Ingest that has rejected some points and stored all others.
var ErrRejected = errors.New("nodedb: points were rejected")

const (
	// ingestBytes is the request size at which Ingest starts another request.
	ingestBytes   = 1 << 20
	maxRejections = 100
)

// Ingest writes points to the time-series collections of a schema, or of the search path if schema is
// empty. The server creates missing collections, tags and fields. A point with the same tags and time as
// an earlier one overwrites the fields that it has. Ingest cannot run in a transaction.
//
// Without an error, all points are durable. If some were rejected, for example because a field has the
// wrong type, the error wraps ErrRejected, and all other points are durable. After any other error an
// unknown part has been stored, and points that have a Time can safely be written again.
func (r requests) Ingest(ctx context.Context, schema string, points ...Point) (out Ingested, err error) {
	w := lineWriter{now: time.Now()}
	for next := 0; next < len(points); {
		first := next
		for w.text = w.text[:0]; next < len(points) && len(w.text) < ingestBytes; next++ {
			if err := w.writeLine(&points[next]); err != nil {
				out.Rejected++
				out.Rejections = append(out.Rejections, Rejection{next, "invalid_parameter_value", "22023", err.Error()})
			}
		}
		reply, err := r.ingestLines(ctx, protocol.Request{Operation: Operation{Schema: schema}, Lines: string(w.text)})
		if err != nil {
			return out, err
		}
		out.Stored, out.Rejected = out.Stored+reply.Stored, out.Rejected+reply.Rejected
		for _, e := range reply.Rejections {
			out.Rejections = append(out.Rejections, Rejection{first + e.Line - 1, e.Code, e.SQLState, e.Message})
		}
		slices.SortFunc(out.Rejections, func(a, b Rejection) int { return cmp.Compare(a.Point, b.Point) })
		out.Rejections = out.Rejections[:min(len(out.Rejections), maxRejections)]
	}
	if len(out.Rejections) > 0 {
		e := out.Rejections[0]
		return out, fmt.Errorf("%w: %d of %d; point %d: %s (SQLSTATE %s)", ErrRejected, out.Rejected, len(points), e.Point, e.Message, e.SQLState)
	}
	return out, nil
}

func (r requests) ingestLines(ctx context.Context, req protocol.Request) (reply *protocol.Ingested, err error) {
	err = r.on(ctx, func(c *Conn) error {
		if err := c.call(ctx, protocol.Ingest, req); err != nil {
			return err
		}
		reply = cmp.Or(c.reply.Ingested, new(protocol.Ingested))
		return nil
	})
	return reply, err
}

// lineWriter encodes points in line protocol, one line each.
type lineWriter struct {
	now   time.Time
	text  []byte
	names []string
	err   error // the first error in the current point
}

var (
	earliestTime = time.Unix(0, math.MinInt64)
	latestTime   = time.Unix(0, math.MaxInt64)
)

// writeLine appends the line of a point. If the point cannot be encoded, it appends a blank line, so that
// the other points keep their line numbers.
func (w *lineWriter) writeLine(p *Point) error {
	start := len(w.text)
	w.err = nil
	if strings.HasPrefix(p.Collection, "#") || strings.HasPrefix(p.Collection, "\uFEFF") {
		w.fail("the name of collection %q cannot be used for ingestion", p.Collection)
	}
	w.writeName(p.Collection, ", ")
	for _, name := range sortedKeys(&w.names, p.Tags) {
		if value := p.Tags[name]; value != "" {
			w.writeKey(',', name)
			w.writeName(value, ",= ")
		}
	}
	separator := byte(' ')
	for _, name := range sortedKeys(&w.names, p.Fields) {
		if value := p.Fields[name]; value != nil {
			w.writeKey(separator, name)
			w.writeValue(name, value)
			separator = ','
		}
	}
	if separator == ' ' {
		w.fail("the point has no field")
	}
	at := p.Time
	if at.IsZero() {
		at = w.now
	}
	if at.Before(earliestTime) || at.After(latestTime) {
		w.fail("time %s is out of range", at.Format(time.RFC3339))
	}
	w.text = strconv.AppendInt(append(w.text, ' '), at.UnixNano(), 10)
	if w.err != nil {
		w.text = w.text[:start]
	}
	w.text = append(w.text, '\n')
	return w.err
}

func sortedKeys[V any](buf *[]string, m map[string]V) []string {
	*buf = slices.AppendSeq((*buf)[:0], maps.Keys(m))
	slices.Sort(*buf)
	return *buf
}

func (w *lineWriter) fail(format string, args ...any) {
	if w.err == nil {
		w.err = fmt.Errorf(format, args...)
	}
}

func (w *lineWriter) writeKey(separator byte, name string) {
	w.text = append(w.text, separator)
	w.writeName(name, ",= ")
	w.text = append(w.text, '=')
}

// writeName appends a name or a tag value, with a backslash before each of the special characters.
func (w *lineWriter) writeName(name, special string) {
	if name == "" || name[len(name)-1] == '\\' || strings.ContainsFunc(name, func(r rune) bool { return r < ' ' }) {
		w.fail("name or tag value %.64q is empty, ends with a backslash or has a control character", name)
	}
	for i := range len(name) {
		if strings.IndexByte(special, name[i]) >= 0 {
			w.text = append(w.text, '\\')
		}
		w.text = append(w.text, name[i])
	}
}

var stringEscaper = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\r", `\r`)

func (w *lineWriter) writeValue(field string, value any) {
	switch v := value.(type) {
	case bool:
		w.text = strconv.AppendBool(w.text, v)
	case string:
		w.text = append(append(append(w.text, '"'), stringEscaper.Replace(v)...), '"')
	case float64:
		w.writeFloat(field, v, 64)
	case float32:
		w.writeFloat(field, float64(v), 32)
	case int:
		w.text = append(strconv.AppendInt(w.text, int64(v), 10), 'i')
	case int64:
		w.text = append(strconv.AppendInt(w.text, v, 10), 'i')
	case int8, int16, int32, uint, uint8, uint16, uint32, uint64: // The server checks the range.
		w.text = fmt.Appendf(w.text, "%di", v)
	default:
		w.fail("field %q has the unsupported type %T", field, value)
	}
}

func (w *lineWriter) writeFloat(field string, f float64, bits int) {
	if math.IsNaN(f) || math.IsInf(f, 0) {
		w.fail("field %q is not a finite number", field)
	}
	w.text = strconv.AppendFloat(w.text, f, 'g', -1, bits)
}
