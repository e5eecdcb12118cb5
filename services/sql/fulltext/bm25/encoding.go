package bm25

import (
	"encoding/binary"
	"math"

	"nodedb.internal/services/base/bytereader"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/fulltext"
)

// An encoded query consists of unsigned varints and of strings with their lengths:
//
//	config meanLength count { presence weight form count { offset text } }
//
// The floating-point numbers are given by their bits. An encoded query is never stored.

// Encode returns the query as a string of bytes.
func (q *Query) Encode() string {
	dst := binary.AppendUvarint(make([]byte, 0, 128), uint64(q.Config.OID))
	dst = binary.AppendUvarint(dst, math.Float64bits(q.MeanLength))
	dst = binary.AppendUvarint(dst, uint64(len(q.Clauses)))
	for i := range q.Clauses {
		c := &q.Clauses[i]
		dst = c.AppendKey(binary.AppendUvarint(append(dst, byte(c.Presence)), math.Float64bits(c.Weight)))
	}
	return string(dst)
}

// AppendKey appends bytes that are equal for the clauses that stand for the same lexemes.
func (c *Clause) AppendKey(dst []byte) []byte {
	dst = binary.AppendUvarint(append(dst, byte(c.Form)), uint64(len(c.Words)))
	for _, w := range c.Words {
		dst = binary.AppendUvarint(dst, uint64(w.Offset))
		dst = append(binary.AppendUvarint(dst, uint64(len(w.Text))), w.Text...)
	}
	return dst
}

// Decode is the inverse of Encode.
func Decode(encoded string) (*Query, error) {
	r := bytereader.New([]byte(encoded))
	config, err := fulltext.ConfigByOID(uint32(r.UpTo(math.MaxUint32)))
	q := &Query{Config: config, MeanLength: math.Float64frombits(r.Uvarint())}
	valid, words := err == nil && q.MeanLength > 0, uint64(2*maxWords)
	q.Clauses = make([]Clause, r.UpTo(maxWords))
	for i := range q.Clauses {
		c := &q.Clauses[i]
		c.Presence, c.Weight = Presence(r.UpTo(uint64(Excluded))), math.Float64frombits(r.Uvarint())
		c.Form, c.Words = Form(r.UpTo(uint64(Fuzzy))), make([]Word, r.UpTo(words))
		for j := range c.Words {
			c.Words[j] = Word{Offset: uint32(r.UpTo(maxQueryBytes)), Text: string(r.Bytes())}
		}
		words -= uint64(len(c.Words))
		valid = valid && len(c.Words) > 0 && c.Weight >= 0
	}
	if !valid || r.End() != nil {
		return nil, dberr.New(dberr.InvalidBinaryRepresentation, "invalid encoding of a search query")
	}
	return q, nil
}
