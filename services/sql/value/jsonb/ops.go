// Package jsonb implements PostgreSQL's operators for searching and modifying jsonb documents.
// Modifications return a copy. Package value defines the representation (value.Node) and the
// builder.
package jsonb

import (
	"context"
	"strconv"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

func errJSONOp(format string, args ...any) *dberr.Error {
	return dberr.New(dberr.InvalidParameterValue, format, args...)
}

// Index implements v -> i. It returns element i of an array, counting from the end if i is
// negative. A scalar is treated as a one-element array.
func Index(n value.Node, i int) value.Node {
	switch n.Kind() {
	case value.NodeArray:
		if i < 0 {
			i += n.Len()
		}
		return n.Elem(i)
	case value.NodeObject, value.NodeAbsent:
		return value.Node{}
	}
	if i == 0 || i == -1 {
		return n
	}
	return value.Node{}
}

// GetPath implements v #> path. It returns an absent node if the path does not exist.
func GetPath(n value.Node, path []string) value.Node {
	for _, step := range path {
		switch n.Kind() {
		case value.NodeObject:
			n = n.Field(step)
		case value.NodeArray:
			i, ok := pathIndex(step)
			if !ok {
				return value.Node{}
			}
			n = Index(n, i)
		default:
			return value.Node{}
		}
	}
	return n
}

func pathIndex(step string) (int, bool) {
	i, err := strconv.ParseInt(step, 10, 32)
	return int(i), err == nil
}

// Contains implements a @> b. At the top level, an array also contains each of its scalar elements.
// Contains fails if ctx, which may be nil, is canceled.
func Contains(ctx context.Context, a, b value.Node) (bool, error) {
	if !b.IsContainer() {
		if a.Kind() == value.NodeArray {
			return arrayHas(a, b), nil
		}
		return !a.IsContainer() && a.Equal(b), nil
	}
	c := containment{ctx: ctx}
	ok := c.contains(a, b)
	return ok, c.err
}

func arrayHas(a, scalar value.Node) bool {
	for i := range a.Len() {
		if e := a.Elem(i); e.Kind() == scalar.Kind() && e.Equal(scalar) {
			return true
		}
	}
	return false
}

// containment is the state of one containment check. Nested arrays may require comparing every pair
// of elements, which can be slow, so the check stops and sets err if ctx is canceled.
type containment struct {
	ctx   context.Context
	steps int
	err   error
}

func (c *containment) canceled() bool {
	if c.steps++; c.steps&0xfff == 0 && c.err == nil && c.ctx != nil {
		c.err = c.ctx.Err()
	}
	return c.err != nil
}

func (c *containment) contains(a, b value.Node) bool {
	if a.Kind() != b.Kind() || c.canceled() {
		return false
	}
	switch b.Kind() {
	case value.NodeObject:
		if a.Len() < b.Len() {
			return false
		}
		for i := range b.Len() {
			f := a.Field(b.Key(i))
			if !f.Exists() || !c.contains(f, b.Val(i)) {
				return false
			}
		}
		return true
	case value.NodeArray:
		return c.containsAll(a, b)
	}
	return a.Equal(b)
}

// containsAll reports whether array a contains every element of array b. For long arrays it uses a
// set to find exactly equal elements quickly.
func (c *containment) containsAll(a, b value.Node) bool {
	var set value.KeySet
	many := value.ManyPairs(a.Len(), b.Len())
	if many {
		for i := range a.Len() {
			set.Add(a.Elem(i).Value())
		}
	}
	for i := range b.Len() {
		e := b.Elem(i)
		if many && set.Has(e.Value()) {
			continue
		}
		if !e.IsContainer() {
			if many || !arrayHas(a, e) {
				return false
			}
			continue
		}
		found := false
		for j := 0; j < a.Len() && !found; j++ {
			if c.canceled() {
				return false
			}
			found = a.Elem(j).IsContainer() && c.contains(a.Elem(j), e)
		}
		if !found {
			return false
		}
	}
	return true
}

// Exists implements v ? key. It reports whether key is a key of an object, a string element of an
// array, or equal to a string scalar.
func Exists(n value.Node, key string) bool {
	switch n.Kind() {
	case value.NodeObject:
		return n.Field(key).Exists()
	case value.NodeArray:
		for i := range n.Len() {
			if e := n.Elem(i); e.Kind() == value.NodeString && e.Str() == key {
				return true
			}
		}
	case value.NodeString:
		return n.Str() == key
	}
	return false
}

// Concat is a || b.
func Concat(a, b value.Value) (value.Value, error) {
	x, y := value.JSONRoot(a), value.JSONRoot(b)
	var out value.JSONBuilder
	if x.Kind() == value.NodeObject && y.Kind() == value.NodeObject {
		out.BeginObject()
		for _, n := range []value.Node{x, y} {
			for i := range n.Len() {
				out.Key(n.Key(i))
				out.Node(n.Val(i))
			}
		}
		out.End()
		return out.Done()
	}
	out.BeginArray()
	for _, n := range []value.Node{x, y} {
		if n.Kind() != value.NodeArray {
			out.Node(n)
			continue
		}
		for i := range n.Len() {
			out.Node(n.Elem(i))
		}
	}
	out.End()
	return out.Done()
}

// DeleteKeys implements v - keys, which removes keys from an object or string elements from an
// array.
func DeleteKeys(v value.Value, keys ...string) (value.Value, error) {
	n := value.JSONRoot(v)
	drop := func(s string) bool {
		for _, k := range keys {
			if k == s {
				return true
			}
		}
		return false
	}
	var out value.JSONBuilder
	switch n.Kind() {
	case value.NodeObject:
		out.BeginObject()
		for i := range n.Len() {
			if !drop(n.Key(i)) {
				out.Key(n.Key(i))
				out.Node(n.Val(i))
			}
		}
	case value.NodeArray:
		out.BeginArray()
		for i := range n.Len() {
			if e := n.Elem(i); e.Kind() != value.NodeString || !drop(e.Str()) {
				out.Node(e)
			}
		}
	default:
		return value.Value{}, errJSONOp("cannot delete from scalar")
	}
	out.End()
	return out.Done()
}

// DeleteIndex is v - i.
func DeleteIndex(v value.Value, i int) (value.Value, error) {
	n := value.JSONRoot(v)
	switch n.Kind() {
	case value.NodeObject:
		return value.Value{}, errJSONOp("cannot delete from object using integer index")
	case value.NodeArray:
	default:
		return value.Value{}, errJSONOp("cannot delete from scalar")
	}
	if i < 0 {
		i += n.Len()
	}
	if i < 0 || i >= n.Len() {
		return v, nil
	}
	var out value.JSONBuilder
	out.BeginArray()
	for j := range n.Len() {
		if j != i {
			out.Node(n.Elem(j))
		}
	}
	out.End()
	return out.Done()
}

// StripNulls implements jsonb_strip_nulls, which removes the object fields whose value is null.
func StripNulls(v value.Value) value.Value {
	var b value.JSONBuilder
	stripNulls(&b, value.JSONRoot(v))
	out, err := b.Done()
	if err != nil { // cannot happen: the result is no larger or deeper than v
		return v
	}
	return out
}

func stripNulls(b *value.JSONBuilder, n value.Node) {
	switch n.Kind() {
	case value.NodeObject:
		b.BeginObject()
		for i := range n.Len() {
			if x := n.Val(i); x.Kind() != value.NodeNull {
				b.Key(n.Key(i))
				stripNulls(b, x)
			}
		}
		b.End()
	case value.NodeArray:
		b.BeginArray()
		for i := range n.Len() {
			stripNulls(b, n.Elem(i))
		}
		b.End()
	default:
		b.Node(n)
	}
}
