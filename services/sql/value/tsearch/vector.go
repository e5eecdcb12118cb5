package tsearch

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strings"
	"unicode/utf8"

	"nodedb.internal/services/base/dberr"
)

// Weight labels a position. D is the default and the lowest.
type Weight uint8

// These are the four weights.
const (
	D Weight = iota
	C
	B
	A
)

// WeightNamed returns the weight that a letter of either case stands for.
func WeightNamed(letter byte) (Weight, bool) {
	letter |= 'a' - 'A'
	return Weight('d' - letter), letter >= 'a' && letter <= 'd'
}

// Letter returns the weight's uppercase letter.
func (w Weight) Letter() byte { return 'D' - byte(w) }

// WeightSet has bit 1<<w set for each of its weights.
type WeightSet uint8

// Allows reports whether w is in the set. The empty set allows every weight.
func (s WeightSet) Allows(w Weight) bool { return s == 0 || s&(1<<w) != 0 }

// Position is a word's number in a document, counted from 1, together with its weight.
type Position uint16

// NewPosition returns a position. It reduces number to MaxPosition.
func NewPosition(number int, w Weight) Position {
	return Position(min(number, MaxPosition))<<2 | Position(w)
}

// Number returns the word's number.
func (p Position) Number() int { return int(p >> 2) }

// Weight returns the position's weight.
func (p Position) Weight() Weight { return Weight(p & 3) }

// Positions is a packed list of positions in ascending order.
type Positions string

// Len returns the number of positions.
func (p Positions) Len() int { return len(p) / 2 }

// At returns position i.
func (p Positions) At(i int) Position { return Position(^uint16At(string(p), 2*i)) }

// Vector is a packed tsvector: distinct lexemes in ascending order, each with its positions.
type Vector string

const (
	headerSize = 8
	lengthBits = 11
)

// Len returns the number of lexemes.
func (v Vector) Len() int { return int(uint32At(string(v), 4)) }

// span returns where lexeme i starts and ends.
func (v Vector) span(i int) (start, end int) {
	slot := uint32At(string(v), len(v)-4*(v.Len()-i))
	start = int(slot>>lengthBits) + 1
	return start, start + int(slot&(1<<lengthBits-1))
}

// Lexeme returns lexeme i.
func (v Vector) Lexeme(i int) string {
	start, end := v.span(i)
	return string(v[start:end])
}

// At returns lexeme i and its positions, which are empty if the lexeme was stripped of them.
func (v Vector) At(i int) (string, Positions) {
	start, end := v.span(i)
	if v[start-1] != 0 {
		return string(v[start:end]), ""
	}
	count := int(^uint16At(string(v), end+1))
	return string(v[start:end]), Positions(v[end+3 : end+3+2*count])
}

// Find returns the range of the lexemes that equal text or, if prefix is set, start with it.
func (v Vector) Find(text string, prefix bool) (from, to int) {
	for high := v.Len(); from < high; {
		if middle := (from + high) / 2; v.Lexeme(middle) < text {
			from = middle + 1
		} else {
			high = middle
		}
	}
	to = from
	for to < v.Len() && (v.Lexeme(to) == text || prefix && strings.HasPrefix(v.Lexeme(to), text)) {
		to++
	}
	return from, to
}

// Valid reports whether untrusted bytes are a well-formed vector.
func (v Vector) Valid() bool {
	if len(v) < headerSize || uint32At(string(v), 4) > uint32((len(v)-headerSize)/4) {
		return false
	}
	table, at, previous := len(v)-4*v.Len(), headerSize, ""
	for i := range v.Len() {
		start, end := v.span(i)
		if start != at+1 || end >= table || v[at] > 1 || v[end] != 0 {
			return false
		}
		if lexeme := string(v[start:end]); validLexeme(lexeme) && lexeme > previous {
			previous, at = lexeme, end+1
		} else {
			return false
		}
		if v[start-1] == 0 {
			if at+2 > table {
				return false
			}
			count := int(^uint16At(string(v), at))
			if at += 2 + 2*count; count == 0 || count > MaxPositions || at > table || !Positions(v[at-2*count:at]).ascend() {
				return false
			}
		}
	}
	return at == table
}

func (p Positions) ascend() bool {
	last := 0
	for i := range p.Len() {
		if p.At(i).Number() <= last {
			return false
		}
		last = p.At(i).Number()
	}
	return true
}

func validLexeme(s string) bool {
	return s != "" && len(s) <= MaxLexeme && strings.IndexByte(s, 0) < 0 && utf8.ValidString(s)
}

// VectorBuilder collects lexemes in any order and packs them. Its zero value is ready for use. Its
// memory is bounded, however much is added.
type VectorBuilder struct {
	// PositionLimit, if it is not zero, replaces MaxPositions.
	PositionLimit int

	words     []occurrence
	compacted int // length of words after the last compaction
	size      int // bytes of lexemes and positions that PostgreSQL would store
	lexemes   int
	err       error
}

type occurrence struct {
	lexeme   string
	position Position
}

// Add adds one occurrence of a lexeme. A position of zero adds the lexeme without a position.
func (b *VectorBuilder) Add(lexeme string, p Position) {
	if b.err != nil {
		return
	}
	if len(lexeme) > MaxLexeme {
		b.err = dberr.New(dberr.ProgramLimitExceeded, "word is too long (%d bytes, max %d bytes)", len(lexeme), MaxLexeme)
		return
	}
	if b.words = append(b.words, occurrence{lexeme, p}); len(b.words) > 2*b.compacted+1<<16 {
		b.compact()
	}
}

// AddAll adds a lexeme with all the given positions, of which there may be none.
func (b *VectorBuilder) AddAll(lexeme string, positions Positions) {
	if positions == "" {
		b.Add(lexeme, 0)
	}
	for i := range positions.Len() {
		b.Add(lexeme, positions.At(i))
	}
}

// Grow reserves memory for n occurrences.
func (b *VectorBuilder) Grow(n int) { b.words = slices.Grow(b.words, min(n, 1<<16)) }

// Err returns the error that Vector will return, so that a caller can stop early.
func (b *VectorBuilder) Err() error { return b.err }

// compact sorts the occurrences, and drops duplicates and surplus positions. Of two occurrences with
// the same number, the one with the higher weight remains.
func (b *VectorBuilder) compact() {
	slices.SortFunc(b.words, func(x, y occurrence) int {
		if order := strings.Compare(x.lexeme, y.lexeme); order != 0 {
			return order
		}
		return int(x.position) - int(y.position)
	})
	limit, kept, count := cmp.Or(b.PositionLimit, MaxPositions), b.words[:0], 0
	b.size, b.lexemes = 0, 0
	for _, w := range b.words {
		last := len(kept) - 1
		switch {
		case last < 0 || kept[last].lexeme != w.lexeme:
			kept, count = append(kept, w), 1
			b.lexemes++
			if b.size += len(w.lexeme); w.position != 0 {
				b.size += b.size&1 + 4
			}
		case kept[last].position.Number() == w.position.Number():
			kept[last] = w
		case kept[last].position == 0:
			kept[last] = w
			b.size += b.size&1 + 4
		case count < limit:
			kept, count = append(kept, w), count+1
			b.size += 2
		}
	}
	b.words, b.compacted = kept, len(kept)
	if b.size > maxData {
		b.err = dberr.New(dberr.ProgramLimitExceeded, "string is too long for tsvector (%d bytes, max %d bytes)", b.size, maxData)
	}
}

// Vector packs what has been added.
func (b *VectorBuilder) Vector() (Vector, error) {
	if b.err == nil {
		b.compact()
	}
	if b.err != nil {
		return "", b.err
	}
	order := binary.BigEndian
	out, table := make([]byte, 0, headerSize+b.size+6*b.lexemes), make([]byte, 0, 4*b.lexemes)
	out = order.AppendUint32(order.AppendUint32(out, uint32(b.size+4*b.lexemes)), uint32(b.lexemes))
	for rest := b.words; len(rest) > 0; {
		lexeme, count := rest[0].lexeme, 1
		for count < len(rest) && rest[count].lexeme == lexeme {
			count++
		}
		table = order.AppendUint32(table, uint32(len(out)<<lengthBits|len(lexeme)))
		if rest[0].position == 0 {
			out = append(append(append(out, 1), lexeme...), 0)
		} else {
			out = order.AppendUint16(append(append(append(out, 0), lexeme...), 0), ^uint16(count))
			for _, w := range rest[:count] {
				out = order.AppendUint16(out, ^uint16(w.position))
			}
		}
		rest = rest[count:]
	}
	return Vector(append(out, table...)), nil
}
