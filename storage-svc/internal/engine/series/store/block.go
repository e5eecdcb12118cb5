package store

import (
	"math"

	"nodedb.internal/services/sql/series"
	"nodedb.internal/storage-svc/internal/engine/series/codec"
)

// The limits of blocks and chunks are part of the format.
const (
	maxBlockRows = 8192
	maxChunkRows = 1024
)

// blockHeader is what the key of a block and the start of its directory say.
type blockHeader struct {
	blockID
	first                   point
	markerStamp             uint64
	rows, chunks, cellBytes int
	minTime, maxTime        int64
	fields                  []Field
}

// read decodes the header and leaves d at the lists of chunks.
func (h *blockHeader) read(d *codec.Decoder, prefix, payload []byte) error {
	var ok bool
	h.blockID, ok = parseBlockKey(prefix)
	d.Reset(payload)
	d.Require(ok && d.Byte() == formatVersion)
	h.markerStamp, h.rows = d.Uvarint(), d.Count(maxBlockRows)
	h.chunks, h.cellBytes = d.Count(h.rows), d.Count(math.MaxInt32)
	number := d.Uvarint()
	h.first = point{NewSeriesID(h.last.series.VShard(), uint32(number)), d.Varint()}
	h.minTime, h.maxTime = d.Varint(), d.Varint()
	h.fields = readFields(h.fields[:0], d)
	d.Require(h.chunks > 0 && number <= math.MaxUint32 && h.minTime >= series.MinTime && h.maxTime <= series.MaxTime)
	return d.Err()
}

// parts are the encoded times, or one encoded field, of all chunks of a block.
type parts struct {
	ends []int64
	data []byte
}

func (p *parts) read(d *codec.Decoder, chunks int) error {
	p.ends = codec.Resize(p.ends, chunks)
	d.Ints(p.ends)
	end := int64(0)
	for i, length := range p.ends {
		if !d.Require(length >= 0 && length <= int64(len(d.Rest()))-end) {
			return d.Err()
		}
		end += length
		p.ends[i] = end
	}
	p.data = d.Bytes(int(end))
	return d.Finish()
}

func (p *parts) chunkData(chunk int) []byte {
	if chunk == 0 {
		return p.data[:p.ends[0]]
	}
	return p.data[p.ends[chunk-1]:p.ends[chunk]]
}

// block reads one stored block. It fetches and decodes each piece only when it is needed, and
// keeps its memory for the next block.
type block struct {
	blockHeader
	source *Source
	// wanted are the fields that readColumn numbers. The block need not have them.
	wanted []Field

	directory []byte // a copy of the directory after its header
	hasChunks bool   // whether the lists below are decoded
	// These lists have an element for each chunk.
	numbers, counts, firsts, spans []int64
	timeParts                      parts

	timesChunk int // the chunk that times belongs to, or -1
	times      []int64
	columns    []blockColumn // by position in wanted

	// used and decoded say whether a Reader took rows from the block, and whether it decoded any.
	used, decoded bool
	decoder       codec.Decoder
	key           []byte
}

type blockColumn struct {
	fetched, stored bool
	payload         []byte
	parts           parts
	chunk           int // the chunk that values belongs to, or -1
	values          codec.Column
}

// open starts reading the block with the given directory.
func (b *block) open(prefix, payload []byte) error {
	err := b.blockHeader.read(&b.decoder, prefix, payload)
	b.directory = append(b.directory[:0], b.decoder.Rest()...)
	b.hasChunks, b.used, b.decoded, b.timesChunk = false, false, false, -1
	b.selectFields(b.wanted)
	return err
}

// selectFields sets the fields that readColumn reads.
func (b *block) selectFields(fields []Field) {
	b.wanted, b.columns = fields, codec.Resize(b.columns, len(fields))
	for i := range b.columns {
		b.columns[i].fetched, b.columns[i].chunk = false, -1
	}
}

func (b *block) seriesOf(chunk int) SeriesID {
	return NewSeriesID(b.last.series.VShard(), uint32(b.numbers[chunk]))
}

func (b *block) lastOf(chunk int) int64 { return b.firsts[chunk] + b.spans[chunk] }

// readChunks decodes the lists of chunks and checks that they agree with the header and the key.
func (b *block) readChunks() error {
	if b.hasChunks {
		return nil
	}
	d := &b.decoder
	d.Reset(b.directory)
	for _, list := range [...]*[]int64{&b.numbers, &b.counts, &b.firsts, &b.spans} {
		*list = codec.Resize(*list, b.chunks)
		d.Ints(*list)
	}
	if err := b.timeParts.read(d, b.chunks); err != nil {
		return err
	}
	rows, previous := int64(0), beforeAllPoints
	for i, count := range b.counts {
		first, last := point{b.seriesOf(i), b.firsts[i]}, b.lastOf(i)
		if count < 1 || count > maxChunkRows || b.spans[i] < count-1 || count == 1 && b.spans[i] != 0 ||
			!previous.less(first) || first.time < b.minTime || last < first.time || last > b.maxTime {
			return codec.ErrCorrupt
		}
		rows, previous = rows+count, point{first.series, last}
	}
	if rows != int64(b.rows) || previous != b.last || b.first != (point{b.seriesOf(0), b.firsts[0]}) {
		return codec.ErrCorrupt
	}
	b.hasChunks = true
	return nil
}

// readTimes returns the times of a chunk, which are valid until those of another chunk are read.
func (b *block) readTimes(chunk int) ([]int64, error) {
	if b.timesChunk == chunk {
		return b.times, nil
	}
	b.times, b.timesChunk, b.decoded = codec.Resize(b.times, int(b.counts[chunk])), -1, true
	d, first, last := &b.decoder, b.firsts[chunk], len(b.times)-1
	if d.Reset(b.timeParts.chunkData(chunk)); len(d.Rest()) == 0 {
		step := b.spans[chunk] / int64(max(last, 1))
		for i := range b.times {
			b.times[i] = first + int64(i)*step
		}
	} else {
		d.Ints(b.times)
		for i := range b.times {
			if b.times[i] += first; i > 0 && b.times[i] <= b.times[i-1] {
				return nil, codec.ErrCorrupt
			}
		}
	}
	if d.Finish() != nil || b.times[0] != first || b.times[last] != b.lastOf(chunk) {
		return nil, codec.ErrCorrupt
	}
	b.timesChunk = chunk
	return b.times, nil
}

// readPart returns the encoded values of a wanted field in a chunk.
func (b *block) readPart(chunk, field int) ([]byte, error) {
	c := &b.columns[field]
	if !c.fetched {
		if err := b.fetchColumn(c, b.wanted[field]); err != nil {
			return nil, err
		}
		c.fetched = true
	}
	if !c.stored {
		return nil, nil
	}
	return c.parts.chunkData(chunk), nil
}

func (b *block) fetchColumn(c *blockColumn, f Field) error {
	var at int
	if at, c.stored = findField(b.fields, f.Column); !c.stored {
		return nil
	}
	b.key = b.source.blockKey(b.key[:0], b.blockID, f.Column)
	v, err := b.source.View.Get(b.key)
	if err != nil {
		return err
	}
	if !v.Exists() || b.fields[at].Class != f.Class {
		return codec.ErrCorrupt
	}
	c.payload = append(c.payload[:0], v.Payload()...)
	d := &b.decoder
	d.Reset(c.payload)
	d.Require(d.Byte() == formatVersion)
	return c.parts.read(d, b.chunks)
}

// readColumn returns the values of a wanted field in a chunk. They are valid until the field
// is read in another chunk.
func (b *block) readColumn(chunk, field int) (*codec.Column, error) {
	c := &b.columns[field]
	if c.chunk == chunk {
		return &c.values, nil
	}
	c.chunk, b.decoded = -1, true
	part, err := b.readPart(chunk, field)
	if err != nil {
		return nil, err
	}
	if err := b.decoder.DecodeColumn(&c.values, part, b.wanted[field].Class, int(b.counts[chunk])); err != nil {
		return nil, err
	}
	c.chunk = chunk
	return &c.values, nil
}
