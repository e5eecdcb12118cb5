package tsearch

import (
	"bytes"
	"encoding/binary"

	"nodedb.internal/services/base/bytereader"
	"nodedb.internal/services/base/dberr"
)

// These bytes precede the items of a query in PostgreSQL's binary format.
const (
	binaryTerm     = 1
	binaryOperator = 2
)

func errBinary(message string) error {
	return dberr.New(dberr.InvalidBinaryRepresentation, "%s", message)
}

// AppendBinary appends the vector in PostgreSQL's binary format.
func (v Vector) AppendBinary(dst []byte) []byte {
	order := binary.BigEndian
	dst = order.AppendUint32(dst, uint32(v.Len()))
	for i := range v.Len() {
		lexeme, positions := v.At(i)
		dst = order.AppendUint16(append(append(dst, lexeme...), 0), uint16(positions.Len()))
		for j := range positions.Len() {
			p := positions.At(j)
			dst = order.AppendUint16(dst, uint16(p.Weight())<<14|uint16(p.Number()))
		}
	}
	return dst
}

// ReadVector reads a vector in PostgreSQL's binary format.
func ReadVector(r *bytereader.Reader) (Vector, error) {
	count := r.Uint32()
	if count > uint32(r.Len()) {
		return "", errBinary("invalid size of tsvector")
	}
	var b VectorBuilder
	for range count {
		lexeme, ok := readLexeme(r)
		if !ok {
			return "", errBinary("invalid tsvector: a lexeme is empty, too long or not UTF-8")
		}
		positions, last := r.Uint16(), 0
		if positions > MaxPositions {
			return "", errBinary("unexpected number of tsvector positions")
		}
		b.Add(lexeme, 0)
		for range positions {
			packed := r.Uint16()
			p := NewPosition(int(packed&MaxPosition), Weight(packed>>14))
			if p.Number() <= last {
				return "", errBinary("position information is misordered")
			}
			last = p.Number()
			b.Add(lexeme, p)
		}
	}
	return b.Vector()
}

// readLexeme reads a lexeme that ends with a zero byte.
func readLexeme(r *bytereader.Reader) (string, bool) {
	length := bytes.IndexByte(r.Rest(), 0)
	if length < 0 {
		return "", false
	}
	lexeme := string(r.Take(length + 1)[:length])
	return lexeme, validLexeme(lexeme)
}

// AppendBinary appends the query in PostgreSQL's binary format.
func (q Query) AppendBinary(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint32(dst, uint32(q.Len()))
	for i := range q.Len() {
		switch item := q.Item(i); item.Op {
		case Term:
			prefix := byte(0)
			if item.Prefix {
				prefix = 1
			}
			dst = append(append(append(dst, binaryTerm, byte(item.Weights), prefix), item.Lexeme...), 0)
		case Phrase:
			dst = binary.BigEndian.AppendUint16(append(dst, binaryOperator, byte(Phrase)), uint16(item.Distance))
		default:
			dst = append(dst, binaryOperator, byte(item.Op))
		}
	}
	return dst
}

// ReadQuery reads a query in PostgreSQL's binary format.
func ReadQuery(r *bytereader.Reader) (Query, error) {
	count := r.Uint32()
	if count == 0 {
		return EmptyQuery, nil
	}
	if count > MaxItems {
		return "", ErrQueryTooLarge()
	}
	root, err := readNode(r, &count)
	if err != nil {
		return "", err
	}
	if count > 0 {
		return "", errBinary("malformed tsquery: extra nodes")
	}
	return PackQuery(root)
}

// readNode reads a subtree and subtracts its items from remaining.
func readNode(r *bytereader.Reader, remaining *uint32) (n *Node, err error) {
	if *remaining == 0 {
		return nil, errBinary("malformed tsquery: operand not found")
	}
	*remaining--
	switch r.Byte() {
	case binaryTerm:
		n = &Node{Weights: WeightSet(r.Byte()), Prefix: r.Byte() != 0}
		var ok bool
		if n.Lexeme, ok = readLexeme(r); !ok || n.Weights > 15 {
			return nil, errBinary("invalid tsquery: an operand has invalid weights or an invalid lexeme")
		}
		return n, nil
	case binaryOperator:
		if n = (&Node{Op: Op(r.Byte())}); n.Op < Not || n.Op > Phrase {
			return nil, errBinary("invalid tsquery: unrecognized operator type")
		}
		if n.Op == Phrase {
			n.Distance = int(r.Uint16())
		}
		if n.Right, err = readNode(r, remaining); err == nil && n.Op != Not {
			n.Left, err = readNode(r, remaining)
		}
		return n, err
	}
	return nil, errBinary("unrecognized tsquery node type")
}
