// Package tsearch defines the values of PostgreSQL's text search types, tsvector and tsquery, with
// their packed, text and binary formats. Package fulltext analyzes, matches and ranks text.
//
// A Vector or a Query is an immutable string in packed form, which is also how it is stored. The
// packed forms are therefore permanent. Both are laid out so that comparing their bytes gives
// PostgreSQL's sort order, which lets keys, hashes and comparisons treat them as plain strings. All
// numbers are big-endian, and ^n means that the bits of n are inverted.
//
// A Vector is:
//
//	size(4)    the size that PostgreSQL would store, which it compares first
//	count(4)   the number of lexemes
//	entries    in ascending order, each 0x01 lexeme 0x00 if it has no positions, and otherwise
//	           0x00 lexeme 0x00 ^count(2) and that many ^Position(2)
//	table      per entry 4 bytes: its offset (21 bits) and the length of its lexeme (11 bits)
//
// A Query is:
//
//	count(4)   the number of items
//	size(4)    the length of all lexemes, plus one for each
//	tree       a term is 0xff, its checksum in descending order(4), its lexeme and 0x00; an operator
//	           is ^Op(1), its right operand, its left operand and, for a phrase, ^distance(2)
//	table      per item, in the order of the tree, 8 bytes: Op(1), weights and prefix flag(1),
//	           length of the lexeme or distance(2), offset of the lexeme or left operand's index(4)
//
// PostgreSQL ignores weights and prefix flags when it compares queries. Here they break ties, so
// queries that match different documents are never equal.
package tsearch

import "hash/crc32"

// These limits are PostgreSQL's, except for MaxItems.
const (
	// MaxLexeme is the maximum length of a lexeme in bytes.
	MaxLexeme = 2046
	// MaxPosition is the highest position in a vector. Higher ones are reduced to it.
	MaxPosition = 16383
	// MaxPositions is the maximum number of positions of one lexeme.
	MaxPositions = 256
	// MaxDistance is the highest distance of a phrase operator.
	MaxDistance = 16384
	// MaxItems is the maximum number of terms and operators in a query. It also bounds recursion.
	MaxItems = 1 << 16
	// maxData limits the bytes of all lexemes and positions of a value.
	maxData = 1<<20 - 1
)

// Checksum returns the CRC that PostgreSQL uses to order query terms and to hash trigrams. It is not
// the standard CRC-32, because it shifts in the opposite direction with the same table.
func Checksum[T string | []byte](s T) uint32 {
	crc := ^uint32(0)
	for i := range len(s) {
		crc = crc32.IEEETable[byte(crc>>24)^s[i]] ^ crc<<8
	}
	return ^crc
}

func uint16At(s string, at int) uint16 { return uint16(s[at])<<8 | uint16(s[at+1]) }

func uint32At(s string, at int) uint32 {
	return uint32(uint16At(s, at))<<16 | uint32(uint16At(s, at+2))
}
