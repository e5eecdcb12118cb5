package postings

import (
	"encoding/binary"
	"math"
	"sort"
	"sync"
)

// noRow is greater than every row number.
const noRow = math.MaxUint32

// cursor moves forward through a list. It decodes only the blocks in which it stops, and is valid
// while the index is locked.
type cursor struct {
	blocks  []block // the current block and those after it
	entries []entry // the current entry and those after it in the block; empty until it is decoded
	// positions starts at the entry that has positionsLeft entries from it to the end of the block.
	positions     []byte
	positionsLeft int
	room          [maxBlockEntries]entry
}

var cursors = sync.Pool{New: func() any { return new(cursor) }}

func openCursor(l *list) *cursor {
	c := cursors.Get().(*cursor)
	c.blocks = l.blocks
	return c
}

func (c *cursor) close() {
	c.blocks, c.entries, c.positions = nil, nil, nil
	cursors.Put(c)
}

func openCursors(lists []*list) []*cursor {
	all := make([]*cursor, len(lists))
	for i, l := range lists {
		all[i] = openCursor(l)
	}
	return all
}

func closeCursors(all []*cursor) {
	for _, c := range all {
		c.close()
	}
}

// seekBlock moves to the first block that ends at or after row and returns it, or nil at the end.
func (c *cursor) seekBlock(row uint32) *block {
	if len(c.blocks) > 0 && c.blocks[0].last < row {
		rest := c.blocks[1:]
		if len(rest) > 0 && rest[0].last < row {
			rest = rest[sort.Search(len(rest), func(i int) bool { return rest[i].last >= row }):]
		}
		c.blocks, c.entries = rest, nil
	}
	if len(c.blocks) == 0 {
		return nil
	}
	return &c.blocks[0]
}

// seek moves to the first entry at or after row and returns it. At the end, its row is noRow.
func (c *cursor) seek(row uint32) entry {
	if n := len(c.entries); n == 0 || c.entries[n-1].row < row {
		b := c.seekBlock(row)
		if b == nil {
			return entry{row: noRow}
		}
		c.entries, c.positions, c.positionsLeft = b.decode(c.room[:]), b.positions, int(b.entries)
	}
	entries := c.entries
	for entries[0].row < row {
		entries = entries[1:]
	}
	c.entries = entries
	return entries[0]
}

// appendPositions appends the positions of the current entry to dst.
func (c *cursor) appendPositions(dst []uint32) []uint32 {
	for ; c.positionsLeft > len(c.entries); c.positionsLeft-- {
		c.positions = c.positions[positionsSize(c.positions):]
	}
	size, header := binary.Uvarint(c.positions)
	position := uint32(0)
	for p := c.positions[header:][:size]; len(p) > 0; {
		distance, n := binary.Uvarint(p)
		position, p = position+uint32(distance), p[n:]
		dst = append(dst, position)
	}
	return dst
}
