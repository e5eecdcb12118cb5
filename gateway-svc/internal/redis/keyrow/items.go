package keyrow

import (
	"cmp"
	"math"
	"slices"
	"strconv"

	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/object"
	"nodedb.internal/services/sql/value"
)

// writer builds the JSON value of the items column.
type writer struct{ value.JSONBuilder }

// itemsColumn returns the items column for the dump of a key that is not a string.
func itemsColumn(dump []byte) (value.Value, error) {
	o, err := object.Decode(dump)
	if err != nil {
		return value.Value{}, err
	}
	var w writer
	switch items := o.Items.(type) {
	case *object.Stream:
		w.writeStream(items)
		return w.Done()
	case *object.List:
		w.BeginArray()
		for _, v := range items.Values(object.Left, 0) {
			w.Str(Text(v))
		}
	case *object.Set:
		members := make([]string, items.Len())
		for i := range members {
			members[i] = string(items.At(i))
		}
		slices.Sort(members) // so that equal sets produce equal JSON
		w.BeginArray()
		for _, m := range members {
			w.Str(Text(m))
		}
	case *object.Hash:
		w.BeginObject()
		for i := range items.Len() {
			field, v := items.At(i)
			w.Key(Text(field))
			w.Str(Text(v))
		}
	case *object.ZSet:
		w.BeginObject()
		for m := range items.Range(0, items.Len(), false) {
			w.Key(Text(m.Member))
			w.writeScore(m.Score)
		}
	}
	w.End()
	return w.Done()
}

func (w *writer) writeScore(f float64) {
	switch {
	case math.IsInf(f, 1):
		w.Str("inf")
	case math.IsInf(f, -1):
		w.Str("-inf")
	default:
		n, _ := value.ParseNumeric(strconv.FormatFloat(f, 'g', -1, 64)) // cannot fail, because numeric has a wider range
		w.Number(n)
	}
}

// reader parses the items column. It keeps the first error, and returns harmless values after it.
type reader struct {
	size int // total size of the byte strings returned
	err  error
}

func (r *reader) fail(format string, args ...any) {
	if r.err == nil {
		r.err = invalidValueError(format, args...)
	}
}

// readItems converts the items column to the elements of an object.
func readItems(kind object.Kind, n value.Node) (object.Items, error) {
	var r reader
	made, what := object.New(kind), "\"items\" of a "+kind.String()
	each := func(of value.NodeKind, f func(i int)) {
		n = r.requireContainer(n, of, what)
		for i := 0; r.err == nil && i < n.Len(); i++ {
			f(i)
		}
	}
	switch items := made.(type) {
	case *object.Stream:
		r.readStream(items, n)
	case *object.List:
		each(value.NodeArray, func(i int) { items.Push(object.Right, r.readItem(n.Elem(i))) })
	case *object.Set:
		each(value.NodeArray, func(i int) { items.Insert(r.readItem(n.Elem(i))) })
	case *object.Hash:
		each(value.NodeObject, func(i int) { items.Set(r.readBytes(n.Key(i)), r.readItem(n.Val(i))) })
	case *object.ZSet:
		each(value.NodeObject, func(i int) { items.Set(r.readBytes(n.Key(i)), r.readScore(n.Val(i))) })
	}
	if r.err == nil && made.Empty() {
		return nil, invalidValueError("a %s cannot be empty", kind).WithHint("Delete its key instead.")
	}
	return made, r.err
}

// requireContainer returns n after checking that it has the given kind, array or object.
func (r *reader) requireContainer(n value.Node, kind value.NodeKind, what string) value.Node {
	if n.Kind() == kind {
		return n
	}
	r.fail("%s must be an %s", what, map[value.NodeKind]string{value.NodeArray: "array", value.NodeObject: "object"}[kind])
	return value.EmptyJSONObject()
}

func (r *reader) readBytes(text string) []byte {
	b, err := Bytes(text)
	if r.size += len(b) + 1; r.size > keyspace.MaxValue {
		err = errTooLarge
	}
	if r.err = cmp.Or(r.err, err); r.err != nil {
		return nil
	}
	return []byte(b)
}

// readItem returns the bytes of a string, or the text of a number or a boolean.
func (r *reader) readItem(n value.Node) []byte {
	if r.err != nil {
		return nil
	}
	text, ok := n.Text()
	if !ok || n.IsContainer() {
		r.fail("an item must be a string, a number or a boolean")
	}
	return r.readBytes(text)
}

func (r *reader) readScore(n value.Node) float64 {
	text, _ := n.Text()
	f, err := strconv.ParseFloat(text, 64)
	if err != nil || math.IsNaN(f) {
		r.fail("\"%.64s\" is not a valid score", text)
		return 0
	}
	return f
}
