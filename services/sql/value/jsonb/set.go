package jsonb

import (
	"math"
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

// jsonChange is the operation applied at the end of a path.
type jsonChange uint8

const (
	jsonReplace      jsonChange = iota // replace an existing value only
	jsonCreate                         // replace or add the value
	jsonInsertBefore                   // never replace
	jsonInsertAfter
	jsonDelete
)

func (c jsonChange) canAdd() bool { return c >= jsonCreate && c <= jsonInsertAfter }

// pathEditor copies a document with one change.
type pathEditor struct {
	out  value.JSONBuilder
	path []string
	repl value.Node
	op   jsonChange
}

// Set implements jsonb_set. It replaces the value at path with repl. A missing value is added if
// create is set and all but the last step of the path exist.
func Set(v value.Value, path []string, repl value.Value, create bool) (value.Value, error) {
	n := value.JSONRoot(v)
	if !n.IsContainer() {
		return value.Value{}, errJSONOp("cannot set path in scalar")
	}
	op := jsonReplace
	if create {
		op = jsonCreate
	}
	return editPath(v, path, value.JSONRoot(repl), op, n.Len() == 0 && !create)
}

// Insert implements jsonb_insert. It inserts repl into an array before or after the element at
// path, or adds it to an object under a new key.
func Insert(v value.Value, path []string, repl value.Value, after bool) (value.Value, error) {
	if !value.JSONRoot(v).IsContainer() {
		return value.Value{}, errJSONOp("cannot set path in scalar")
	}
	op := jsonInsertBefore
	if after {
		op = jsonInsertAfter
	}
	return editPath(v, path, value.JSONRoot(repl), op, false)
}

// DeletePath is v #- path.
func DeletePath(v value.Value, path []string) (value.Value, error) {
	n := value.JSONRoot(v)
	if !n.IsContainer() {
		return value.Value{}, errJSONOp("cannot delete path in scalar")
	}
	return editPath(v, path, value.Node{}, jsonDelete, n.Len() == 0)
}

func editPath(v value.Value, path []string, repl value.Node, op jsonChange, nothing bool) (value.Value, error) {
	if nothing || len(path) == 0 {
		return v, nil
	}
	e := pathEditor{path: path, repl: repl, op: op}
	if err := e.editNode(value.JSONRoot(v), 0); err != nil {
		return value.Value{}, err
	}
	return e.out.Done()
}

func (e *pathEditor) editNode(n value.Node, level int) error {
	switch n.Kind() {
	case value.NodeObject:
		return e.editObject(n, level)
	case value.NodeArray:
		return e.editArray(n, level)
	}
	e.out.Node(n)
	return nil
}

func (e *pathEditor) editObject(n value.Node, level int) error {
	key, last := e.path[level], level == len(e.path)-1
	e.out.BeginObject()
	found := false
	for i := range n.Len() {
		if n.Key(i) != key {
			e.out.Key(n.Key(i))
			e.out.Node(n.Val(i))
			continue
		}
		found = true
		switch {
		case !last:
			e.out.Key(key)
			if err := e.editNode(n.Val(i), level+1); err != nil {
				return err
			}
		case e.op == jsonInsertBefore || e.op == jsonInsertAfter:
			return errJSONOp("cannot replace existing key").
				WithHint("Try using the function jsonb_set to replace key value.")
		case e.op != jsonDelete:
			e.out.Key(key)
			e.out.Node(e.repl)
		}
	}
	if !found && last && e.op.canAdd() {
		e.out.Key(key)
		e.out.Node(e.repl)
	}
	e.out.End()
	return nil
}

func (e *pathEditor) editArray(n value.Node, level int) error {
	size, last := n.Len(), level == len(e.path)-1
	at, ok := pathIndex(e.path[level])
	if !ok {
		return dberr.New(dberr.InvalidTextRepresentation,
			"path element at position %d is not an integer: \"%s\"", level+1, e.path[level])
	}
	if at < 0 {
		if at += size; at < 0 {
			at = math.MinInt32
		}
	} else if at > size {
		at = size
	}
	e.out.BeginArray()
	done := false
	if (at == math.MinInt32 || size == 0) && last && e.op.canAdd() {
		e.out.Node(e.repl)
		done = true
	}
	for i := range size {
		x := n.Elem(i)
		switch {
		case i != at:
			e.out.Node(x)
			continue
		case !last:
			if err := e.editNode(x, level+1); err != nil {
				return err
			}
		default:
			if e.op == jsonInsertBefore || e.op == jsonCreate || e.op == jsonReplace {
				e.out.Node(e.repl)
			}
			if e.op == jsonInsertBefore || e.op == jsonInsertAfter {
				e.out.Node(x)
			}
			if e.op == jsonInsertAfter {
				e.out.Node(e.repl)
			}
		}
		done = true
	}
	if !done && last && e.op.canAdd() {
		e.out.Node(e.repl)
	}
	e.out.End()
	return nil
}

// maxJSONGap limits the number of nulls that an assignment inserts before an element, so that a
// short statement cannot create a huge document.
const maxJSONGap = 1 << 20

// Assign implements v[path...] = repl in an UPDATE. Unlike Set, it fills gaps with nulls and
// creates missing containers.
func Assign(v value.Value, path []string, repl value.Value) (value.Value, error) {
	e := pathEditor{path: path, repl: value.JSONRoot(repl)}
	if err := e.assignPath(value.JSONRoot(v), 0); err != nil {
		return value.Value{}, err
	}
	return e.out.Done()
}

// assignPath copies n to the output, setting the value at the remainder of the path.
func (e *pathEditor) assignPath(n value.Node, level int) error {
	if level == len(e.path) {
		e.out.Node(e.repl)
		return nil
	}
	step := e.path[level]
	switch n.Kind() {
	case value.NodeObject:
		e.out.BeginObject()
		for i := range n.Len() {
			if n.Key(i) != step {
				e.out.Key(n.Key(i))
				e.out.Node(n.Val(i))
			}
		}
		e.out.Key(step)
		child := n.Field(step)
		if err := e.assignChild(child, level+1); err != nil {
			return err
		}
		e.out.End()
	case value.NodeArray:
		at, ok := pathIndex(step)
		if !ok {
			return dberr.New(dberr.InvalidTextRepresentation,
				"path element at position %d is not an integer: \"%s\"", level+1, step)
		}
		size := n.Len()
		if at < 0 {
			if -at > size {
				return errJSONOp("path element at position %d is out of range: %d", level+1, at)
			}
			at += size
		}
		if at-size > maxJSONGap {
			return dberr.New(dberr.ProgramLimitExceeded, "path element at position %d is %d elements past the end of the array", level+1, at-size)
		}
		e.out.BeginArray()
		for i := range max(size, at+1) {
			switch {
			case i == at:
				if err := e.assignChild(n.Elem(i), level+1); err != nil {
					return err
				}
			default:
				e.out.Node(n.Elem(i)) // an absent element is written as null
			}
		}
		e.out.End()
	default:
		return errJSONOp("cannot replace existing key").
			WithDetail("The path assumes key is a composite object, but it is a scalar value.")
	}
	return nil
}

// assignChild continues the assignment in a member. A missing member is created as an array if the
// next step is an index, and as an object otherwise. A negative index into a new array means its
// first element.
func (e *pathEditor) assignChild(n value.Node, level int) error {
	if n.Exists() || level == len(e.path) {
		return e.assignPath(n, level)
	}
	at, isIndex := pathIndex(e.path[level])
	if !isIndex {
		return e.assignPath(value.EmptyJSONObject(), level)
	}
	if at < 0 {
		e.path = slices.Clone(e.path)
		e.path[level] = "0"
	}
	return e.assignPath(value.EmptyJSONArray(), level)
}
