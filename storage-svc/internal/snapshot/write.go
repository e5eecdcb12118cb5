package snapshot

import (
	"encoding/binary"
	"hash/crc32"
	"io"

	"github.com/cespare/xxhash/v2"
)

const (
	magic      = "NDBSHARD"
	version    = 1
	headerLen  = len(magic) + 1 + 4 + 8 + 8 + 8 + 4
	blockHead  = 8
	trailerLen = 4 + 8 + 8
	// blockBytes is the size at which a block is complete.
	blockBytes = 64 << 10
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Header describes the shard snapshot that follows it.
type Header struct {
	Shard       uint32
	Index, Term uint64 // the last Raft log entry that the snapshot includes
	Size        int64  // the size of the whole stream in bytes
}

// Append appends the encoded header.
func (h Header) Append(dst []byte) []byte {
	from := len(dst)
	dst = append(append(dst, magic...), version)
	dst = binary.BigEndian.AppendUint32(dst, h.Shard)
	for _, n := range [...]uint64{h.Index, h.Term, uint64(h.Size)} {
		dst = binary.BigEndian.AppendUint64(dst, n)
	}
	return binary.BigEndian.AppendUint32(dst, crc32.Checksum(dst[from:], castagnoli))
}

// Writer writes the part of a snapshot stream that follows the header: the blocks and the trailer.
type Writer struct {
	w     io.Writer
	block []byte // space for the length and checksum, followed by the payload
	hash  *xxhash.Digest
	keys  uint64
	n     int64
}

// NewWriter returns a Writer to w.
func NewWriter(w io.Writer) *Writer {
	return &Writer{w: w, hash: xxhash.New(), block: make([]byte, blockHead, blockBytes+4<<10)}
}

// Add appends a key and its value. Keys must be added in ascending order.
func (w *Writer) Add(key, val []byte) error {
	w.block = append(binary.AppendUvarint(w.block, uint64(len(key))), key...)
	w.block = append(binary.AppendUvarint(w.block, uint64(len(val))), val...)
	w.keys++
	if len(w.block) < blockBytes {
		return nil
	}
	return w.flush()
}

func (w *Writer) flush() error {
	if len(w.block) == blockHead {
		return nil
	}
	payload := w.block[blockHead:]
	binary.BigEndian.PutUint32(w.block, uint32(len(payload)))
	binary.BigEndian.PutUint32(w.block[4:], crc32.Checksum(payload, castagnoli))
	w.hash.Write(w.block)
	err := w.write(w.block)
	w.block = w.block[:blockHead]
	return err
}

func (w *Writer) write(b []byte) error {
	n, err := w.w.Write(b)
	w.n += int64(n)
	return err
}

// Finish writes the trailer and returns the size of the whole stream, header
// included.
func (w *Writer) Finish() (size int64, err error) {
	if err := w.flush(); err != nil {
		return 0, err
	}
	b := binary.BigEndian.AppendUint32(nil, 0)
	b = binary.BigEndian.AppendUint64(b, w.keys)
	b = binary.BigEndian.AppendUint64(b, w.hash.Sum64())
	if err := w.write(b); err != nil {
		return 0, err
	}
	return int64(headerLen) + w.n, nil
}
