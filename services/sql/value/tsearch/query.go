package tsearch

import (
	"encoding/binary"

	"nodedb.internal/services/base/dberr"
)

// Op tells what a node of a query is. The operators have PostgreSQL's numbers.
type Op uint8

// These are the kinds of nodes.
const (
	Term Op = iota
	Not
	And
	Or
	Phrase
)

// precedence is higher for operators that bind more tightly.
func (op Op) precedence() int { return [...]int{Term: 5, Not: 4, Phrase: 3, And: 2, Or: 1}[op] }

// Node is a node of a query's tree. Not has only a Right operand.
type Node struct {
	Op          Op
	Left, Right *Node
	// Distance is how many positions after Left a Phrase expects Right.
	Distance int

	// The remaining fields describe a Term.
	Lexeme  string
	Prefix  bool
	Weights WeightSet
}

// Query is a packed tsquery. Its items are numbered in prefix order: an operator is followed by its
// right operand and then by its left operand. A query without items matches nothing.
type Query string

// EmptyQuery is the query without items.
const EmptyQuery Query = "\x00\x00\x00\x00\x00\x00\x00\x00"

// Item is a node of a packed query. The right operand of item i is item i+1.
type Item struct {
	Op       Op
	Prefix   bool
	Weights  WeightSet
	Distance int
	Left     int // index of the left operand
	Lexeme   string
}

const (
	itemSize   = 8
	prefixFlag = 1 << 4
)

// Len returns the number of terms and operators.
func (q Query) Len() int { return int(uint32At(string(q), 0)) }

func (q Query) slot(i int) string { return string(q[len(q)-itemSize*(q.Len()-i):]) }

// Item returns item i.
func (q Query) Item(i int) Item {
	slot := q.slot(i)
	short, long := int(uint16At(slot, 2)), int(uint32At(slot, 4))
	if op := Op(slot[0]); op != Term {
		return Item{Op: op, Distance: short, Left: long}
	}
	return Item{Prefix: slot[1]&prefixFlag != 0, Weights: WeightSet(slot[1] & 15), Lexeme: string(q[long : long+short])}
}

// Tree returns the query's tree, which the caller may change, or nil if the query is empty.
func (q Query) Tree() *Node {
	nodes := make([]Node, q.Len())
	for i := range nodes {
		item := q.Item(i)
		nodes[i] = Node{Op: item.Op, Distance: item.Distance, Lexeme: item.Lexeme, Prefix: item.Prefix, Weights: item.Weights}
		if item.Op != Term {
			nodes[i].Right = &nodes[i+1]
		}
		if item.Op > Not {
			nodes[i].Left = &nodes[item.Left]
		}
	}
	if len(nodes) == 0 {
		return nil
	}
	return &nodes[0]
}

// Valid reports whether untrusted bytes are a well-formed query.
func (q Query) Valid() bool {
	if len(q) < headerSize || uint32At(string(q), 0) > uint32(min(MaxItems, (len(q)-headerSize)/itemSize)) {
		return false
	}
	if q.Len() > 0 && q.skipValid(0) != q.Len() {
		return false
	}
	packed, err := PackQuery(q.Tree())
	return err == nil && packed == q
}

// skipValid returns the index of the item after the subtree at i, or -1 if the subtree is malformed.
func (q Query) skipValid(i int) int {
	if i < 0 || i >= q.Len() {
		return -1
	}
	slot := q.slot(i)
	short, long := int(uint16At(slot, 2)), int(uint32At(slot, 4))
	switch op := Op(slot[0]); {
	case op == Term && long >= 0 && long <= len(q)-short && validLexeme(string(q[long:long+short])):
		return i + 1
	case op == Not:
		return q.skipValid(i + 1)
	case op > Not && op <= Phrase && q.skipValid(i+1) == long:
		return q.skipValid(long)
	}
	return -1
}

// ErrQueryTooLarge returns the error for a query with more than MaxItems terms and operators.
func ErrQueryTooLarge() error {
	return dberr.New(dberr.ProgramLimitExceeded, "tsquery is too large").
		WithDetail("A query can have at most %d terms and operators, and %d bytes of lexemes.", MaxItems, maxData)
}

// CheckDistance rejects a distance that a phrase operator cannot have.
func CheckDistance(distance int) error {
	if distance < 0 || distance > MaxDistance {
		return dberr.New(dberr.InvalidParameterValue, "distance in phrase operator must be an integer value between zero and %d inclusive", MaxDistance)
	}
	return nil
}

// PackQuery packs a tree, which may be nil and may share subtrees.
func PackQuery(root *Node) (Query, error) {
	if root == nil {
		return EmptyQuery, nil
	}
	p := queryPacker{out: make([]byte, headerSize, 128), table: make([]byte, 0, 8*itemSize)}
	if err := p.pack(root); err != nil {
		return "", err
	}
	binary.BigEndian.PutUint32(p.out, uint32(len(p.table)/itemSize))
	binary.BigEndian.PutUint32(p.out[4:], uint32(p.size))
	return Query(append(p.out, p.table...)), nil
}

type queryPacker struct {
	out, table []byte
	size       int
}

func (p *queryPacker) pack(n *Node) error {
	order, slot := binary.BigEndian, len(p.table)
	if slot == MaxItems*itemSize {
		return ErrQueryTooLarge()
	}
	if n.Op == Term {
		return p.packTerm(n)
	}
	p.out, p.table = append(p.out, ^byte(n.Op)), append(p.table, byte(n.Op), 0, 0, 0, 0, 0, 0, 0)
	if err := p.pack(n.Right); err != nil || n.Op == Not {
		return err
	}
	order.PutUint32(p.table[slot+4:], uint32(len(p.table)/itemSize))
	if err := p.pack(n.Left); err != nil || n.Op != Phrase {
		return err
	}
	order.PutUint16(p.table[slot+2:], uint16(n.Distance))
	p.out = order.AppendUint16(p.out, ^uint16(n.Distance))
	return CheckDistance(n.Distance)
}

func (p *queryPacker) packTerm(n *Node) error {
	if p.size += len(n.Lexeme) + 1; p.size > maxData {
		return ErrQueryTooLarge()
	}
	order, flags := binary.BigEndian, byte(n.Weights)
	if n.Prefix {
		flags |= prefixFlag
	}
	// PostgreSQL sorts terms by their checksums as signed numbers, in descending order.
	p.out = order.AppendUint32(append(p.out, 0xff), Checksum(n.Lexeme)^(1<<31-1))
	p.table = order.AppendUint32(order.AppendUint16(append(p.table, byte(Term), flags), uint16(len(n.Lexeme))), uint32(len(p.out)))
	p.out = append(append(p.out, n.Lexeme...), 0)
	return nil
}
