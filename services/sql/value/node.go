package value

import (
	"math"
	"sort"
)

// A JSONB value stores one node in its string. A node does not store its own length, which follows
// from its container. Numbers are big-endian.
//
//	'n'  null          't' 'f'  booleans
//	's'  the string's bytes
//	'#'  the cell of a Numeric (cell.go)
//	'['  count(4), count * end(4), the elements
//	'{'  count(4), count * {key end(4) value end(4)}, the keys, the values
//
// Ends count from where the elements, keys or values begin. Keys are unique and
// sorted by length, then bytes, which is PostgreSQL's order and lets Field use
// binary search.
const (
	tagNull   = 'n'
	tagTrue   = 't'
	tagFalse  = 'f'
	tagString = 's'
	tagNumber = '#'
	tagArray  = '['
	tagObject = '{'

	// maxJSONBytes is PostgreSQL's size limit for a jsonb container.
	maxJSONBytes = 1<<28 - 1
)

// Node is a value inside a JSONB: an object, array or scalar. The zero Node is
// absent. Nodes alias their JSONB.
type Node struct{ b string }

// NodeKind is the JSON type of a Node.
type NodeKind byte

// The node kinds, in jsonb's sort order.
const (
	NodeAbsent NodeKind = iota
	NodeNull
	NodeString
	NodeNumber
	NodeBool
	NodeArray
	NodeObject
)

// JSONRoot returns the root node of a JSONB value.
func JSONRoot(v Value) Node {
	if v.kind != JSONB {
		return Node{}
	}
	return Node{v.s}
}

// Kind returns the kind of the node.
func (n Node) Kind() NodeKind {
	if n.b == "" {
		return NodeAbsent
	}
	switch n.b[0] {
	case tagNull:
		return NodeNull
	case tagTrue, tagFalse:
		return NodeBool
	case tagString:
		return NodeString
	case tagNumber:
		return NodeNumber
	case tagArray:
		return NodeArray
	case tagObject:
		return NodeObject
	}
	return NodeAbsent
}

// Exists reports whether n is not absent.
func (n Node) Exists() bool { return n.b != "" }

// IsContainer reports whether n is an array or an object.
func (n Node) IsContainer() bool {
	return n.b != "" && (n.b[0] == tagArray || n.b[0] == tagObject)
}

// Value returns n as a JSONB value that shares n's memory, or NULL if n is absent.
func (n Node) Value() Value {
	if n.b == "" {
		return Value{}
	}
	return Value{kind: JSONB, s: n.b}
}

// Bool returns the value of a boolean node.
func (n Node) Bool() bool { return n.b != "" && n.b[0] == tagTrue }

// Number returns the value of a number node as a Numeric.
func (n Node) Number() Value { return cellValue(Of(Numeric), n.b[1:]) }

// Str returns the value of a string node, without quotes.
func (n Node) Str() string { return n.b[1:] }

// Len returns the number of elements in an array or pairs in an object, or 0 for a scalar.
func (n Node) Len() int {
	if !n.IsContainer() {
		return 0
	}
	return int(beUint32(n.b[1:]))
}

// entrySpan returns the start and end of entry i in a container's offset table. stride is the size of an
// entry, and at is the position of the offset within it.
func (n Node) entrySpan(i, stride, at int) (start, end int) {
	if i > 0 {
		start = int(beUint32(n.b[5+(i-1)*stride+at:]))
	}
	return start, int(beUint32(n.b[5+i*stride+at:]))
}

// Elem returns element i of an array, counting from 0, or an absent node if there is none.
func (n Node) Elem(i int) Node {
	if n.Kind() != NodeArray || i < 0 || i >= n.Len() {
		return Node{}
	}
	start, end := n.entrySpan(i, 4, 0)
	base := 5 + 4*n.Len()
	return Node{n.b[base+start : base+end]}
}

// Key returns key i of an object.
func (n Node) Key(i int) string {
	start, end := n.entrySpan(i, 8, 0)
	base := 5 + 8*n.Len()
	return n.b[base+start : base+end]
}

// Val returns the value of key i of an object.
func (n Node) Val(i int) Node {
	count := n.Len()
	_, keys := n.entrySpan(count-1, 8, 0)
	start, end := n.entrySpan(i, 8, 4)
	base := 5 + 8*count + keys
	return Node{n.b[base+start : base+end]}
}

// findKey returns the index of key in an object, or the index at which it would be inserted.
func (n Node) findKey(key string) (i int, found bool) {
	count := n.Len()
	i = sort.Search(count, func(i int) bool { return !keyLess(n.Key(i), key) })
	return i, i < count && n.Key(i) == key
}

// Field returns the value for a key. The result is absent if n is not an object or has no such key.
func (n Node) Field(key string) Node {
	if n.Kind() != NodeObject {
		return Node{}
	}
	if i, ok := n.findKey(key); ok {
		return n.Val(i)
	}
	return Node{}
}

// keyLess reports whether key a sorts before key b in a jsonb object.
func keyLess(a, b string) bool {
	if len(a) != len(b) {
		return len(a) < len(b)
	}
	return a < b
}

// checkNode validates an untrusted node. depth is the remaining nesting allowance.
func checkNode(s string, depth int) bool {
	if s == "" || depth < 0 || len(s) > math.MaxInt32 {
		return false
	}
	switch s[0] {
	case tagNull, tagTrue, tagFalse:
		return len(s) == 1
	case tagString:
		return true
	case tagNumber:
		// JSON numbers cannot be NaN or infinite.
		return checkCell(Of(Numeric), s[1:], 0) && NumericIsFinite(Node{s}.Number())
	case tagArray:
		if len(s) < 5 || int64(beUint32(s[1:])) > int64(len(s)-5)/4 {
			return false
		}
		n := Node{s}
		base, prev := 5+4*n.Len(), 0
		for i := range n.Len() {
			_, end := n.entrySpan(i, 4, 0)
			if end < prev || end > len(s)-base || !checkNode(s[base+prev:base+end], depth-1) {
				return false
			}
			prev = end
		}
		return base+prev == len(s)
	case tagObject:
		return checkObject(s, depth)
	}
	return false
}

func checkObject(s string, depth int) bool {
	if len(s) < 5 || int64(beUint32(s[1:])) > int64(len(s)-5)/8 {
		return false
	}
	n := Node{s}
	count := n.Len()
	base, prev := 5+8*count, 0
	for i := range count {
		start, end := n.entrySpan(i, 8, 0)
		if end < prev || end > len(s)-base {
			return false
		}
		if i > 0 && !keyLess(n.Key(i-1), s[base+start:base+end]) {
			return false
		}
		prev = end
	}
	base, prev = base+prev, 0
	for i := range count {
		_, end := n.entrySpan(i, 8, 4)
		if end < prev || end > len(s)-base || !checkNode(s[base+prev:base+end], depth-1) {
			return false
		}
		prev = end
	}
	return base+prev == len(s)
}

// Equal reports whether two nodes have equal values.
func (n Node) Equal(m Node) bool { return compareJSON(n, m, false) == 0 }

// EmptyJSONObject returns {}.
func EmptyJSONObject() Node { return Node{"{\x00\x00\x00\x00"} }

// EmptyJSONArray returns [].
func EmptyJSONArray() Node { return Node{"[\x00\x00\x00\x00"} }
