package postings

import (
	"encoding/binary"
	"math"
	"slices"
	"sort"
)

// list holds the rows that have one term, in ascending order.
type list struct {
	term   string
	count  int
	blocks []block
}

// block holds consecutive entries of a list. Each entry is a varint with the distance from the
// previous row, or from 0, shifted left by one. If the lowest bit is set, a varint with the count of
// the term in that row follows, and otherwise the count is 1.
type block struct {
	first, last uint32 // rows
	entries     uint32
	// maxCount and minLength bound the scores of the block. Which entry scores best depends on the mean
	// length of all texts, so the block keeps the shortest length for the counts 1, 2, 3, and 4 or
	// more. A length of 0 means that no entry has that count.
	maxCount  uint32
	minLength [4]uint16
	data      []byte
	// positions has, for each entry, a varint with a size and that many bytes of varints, which are
	// the distances between the term's positions. It is empty in an index of items.
	positions []byte
}

// Appending starts a new block after blockEntries. Insertions let it grow to twice that size.
const (
	blockEntries    = 128
	maxBlockEntries = 2 * blockEntries
)

// These estimate the memory of a list with its place in the dictionary, and of a block.
const (
	listBytes  = 112
	blockBytes = 96
)

// entry says how often a row has a term.
type entry struct{ row, count uint32 }

func appendEntry(dst []byte, distance, count uint32) []byte {
	if count == 1 {
		return binary.AppendUvarint(dst, uint64(distance)<<1)
	}
	return binary.AppendUvarint(binary.AppendUvarint(dst, uint64(distance)<<1|1), uint64(count))
}

// readEntry decodes the entry at the start of data and returns its size.
func readEntry(data []byte) (distance, count uint32, size int) {
	head, size := binary.Uvarint(data)
	if head&1 == 0 {
		return uint32(head >> 1), 1, size
	}
	n, more := binary.Uvarint(data[size:])
	return uint32(head >> 1), uint32(n), size + more
}

// positionsSize returns the size of the positions of the entry at the start of p, with their header.
func positionsSize(p []byte) int {
	if len(p) == 0 {
		return 0
	}
	size, header := binary.Uvarint(p)
	return header + int(size)
}

// decode stores the block's entries in dst, which must be large enough.
func (b *block) decode(dst []entry) []entry {
	dst = dst[:b.entries]
	data, row := b.data, uint32(0)
	for i := range dst {
		// Most entries have the count 1, and a distance that takes one or two bytes.
		if head := data[0]; head&0x81 == 0 {
			row, data = row+uint32(head>>1), data[1:]
			dst[i] = entry{row, 1}
			continue
		} else if head&1 == 0 && data[1] < 0x80 {
			row, data = row+(uint32(head&0x7f)>>1|uint32(data[1])<<6), data[2:]
			dst[i] = entry{row, 1}
			continue
		}
		distance, count, size := readEntry(data)
		row, data = row+distance, data[size:]
		dst[i] = entry{row, count}
	}
	return dst
}

// noteEntry updates the summary of the block for a new entry.
func (b *block) noteEntry(e entry, length uint32) {
	if b.entries == 0 || e.row < b.first {
		b.first = e.row
	}
	b.last, b.entries, b.maxCount = max(b.last, e.row), b.entries+1, max(b.maxCount, e.count)
	shortest, n := &b.minLength[min(e.count, 4)-1], uint16(min(length, math.MaxUint16))
	if *shortest == 0 || n < *shortest {
		*shortest = n
	}
}

// append adds an entry after all others. length is the length of the row's text, and positions has its header.
func (l *list) append(e entry, length uint32, positions []byte) {
	if n := len(l.blocks); n == 0 {
		l.blocks = []block{{}}
	} else if full := &l.blocks[n-1]; full.entries >= blockEntries {
		full.data, full.positions = slices.Clone(full.data), slices.Clone(full.positions) // frees their spare capacity
		l.blocks = append(l.blocks, block{})
	}
	b := &l.blocks[len(l.blocks)-1]
	b.data, b.positions = appendEntry(b.data, e.row-b.last, e.count), append(b.positions, positions...)
	b.noteEntry(e, length)
	l.count++
}

// add adds an entry for a row that the list does not have, and returns by how many bytes it grew.
func (l *list) add(e entry, positions []byte, lengths rowLengths) int {
	n := len(l.blocks)
	if n == 0 || l.blocks[n-1].last < e.row {
		from := max(0, n-1)
		before := blocksSize(l.blocks[from:])
		l.append(e, lengths.of(e.row), positions)
		return blocksSize(l.blocks[from:]) - before
	}
	i := sort.Search(n, func(i int) bool { return l.blocks[i].last >= e.row })
	b, before := &l.blocks[i], blocksSize(l.blocks[i:i+1])
	b.insert(e, positions)
	b.noteEntry(e, lengths.of(e.row))
	if l.count++; b.entries < maxBlockEntries {
		return blocksSize(l.blocks[i:i+1]) - before
	}
	var halves list
	halves.appendBlock(b, lengths, nil)
	l.blocks = slices.Replace(l.blocks, i, i+1, halves.blocks...)
	return blocksSize(halves.blocks) - before
}

// insert encodes an entry whose row is below the block's last one.
func (b *block) insert(e entry, positions []byte) {
	at, positionsAt, previous := 0, 0, uint32(0)
	for {
		distance, count, size := readEntry(b.data[at:])
		if next := previous + distance; next > e.row {
			var room [4 * binary.MaxVarintLen32]byte
			b.data = slices.Replace(b.data, at, at+size, appendEntry(appendEntry(room[:0], e.row-previous, e.count), next-e.row, count)...)
			b.positions = slices.Insert(b.positions, positionsAt, positions...)
			return
		}
		at, previous = at+size, previous+distance
		positionsAt += positionsSize(b.positions[positionsAt:])
	}
}

// appendBlock appends the entries of b, except those of the rows in omit.
func (l *list) appendBlock(b *block, lengths rowLengths, omit rowSet) {
	var room [maxBlockEntries]entry
	positions := b.positions
	for _, e := range b.decode(room[:]) {
		n := positionsSize(positions)
		if !omit.has(e.row) {
			l.append(e, lengths.of(e.row), positions[:n])
		}
		positions = positions[n:]
	}
}

// without returns the list without the rows in omit, or false if it has none of them. It merges
// blocks that have become short, and does not change what readers of l can see.
func (l *list) without(omit rowSet, lengths rowLengths) (rest list, changed bool) {
	for i := range l.blocks {
		b := &l.blocks[i]
		touched := b.hasAny(omit)
		if touched && !changed {
			changed, rest.blocks = true, slices.Clone(l.blocks[:i])
			for _, kept := range rest.blocks {
				rest.count += int(kept.entries)
			}
		}
		switch n := len(rest.blocks); {
		case !changed:
		case touched || n > 0 && rest.blocks[n-1].entries+b.entries <= blockEntries:
			rest.appendBlock(b, lengths, omit)
		default:
			rest.blocks, rest.count = append(rest.blocks, *b), rest.count+int(b.entries)
		}
	}
	return rest, changed
}

func (b *block) hasAny(rows rowSet) bool {
	for data, row := b.data, uint32(0); len(data) > 0; {
		distance, _, size := readEntry(data)
		if data, row = data[size:], row+distance; rows.has(row) {
			return true
		}
	}
	return false
}

func blocksSize(blocks []block) (size int) {
	for i := range blocks {
		size += blockBytes + len(blocks[i].data) + len(blocks[i].positions)
	}
	return size
}

// rowSet is a bitmap of rows.
type rowSet []uint64

func (s rowSet) has(row uint32) bool { return int(row>>6) < len(s) && s[row>>6]&(1<<(row&63)) != 0 }

// rowLengths holds the number of lexemes in each row's text. It is nil in an index of items.
type rowLengths []uint32

func (l rowLengths) of(row uint32) uint32 {
	if int(row) < len(l) {
		return l[row]
	}
	return 0
}
