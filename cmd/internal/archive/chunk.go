package archive

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"io/fs"
	"math"

	"github.com/cespare/xxhash/v2"
	"github.com/klauspost/compress/zstd"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/backup"
)

// chunkBytes is the average chunk size. A chunk is at least a quarter of this size, and at most
// four times this size plus one row.
const chunkBytes = 4 << 20

// maxChunk limits the decompressed size of a chunk file. No valid chunk is this large.
const maxChunk = 64 << 20

func newDecompressor() (*zstd.Decoder, error) {
	return zstd.NewReader(nil, zstd.WithDecoderConcurrency(restorers), zstd.WithDecoderMaxMemory(maxChunk))
}

// cutter collects rows until a chunk is complete.
type cutter struct {
	average int
	buf     []byte
	rows    int64
}

// add appends a row and reports whether the chunk ends after it. The key is nil if the following
// rows continue the same key.
func (c *cutter) add(key, row []byte) bool {
	c.buf = backup.AppendRow(c.buf, row)
	c.rows++
	switch {
	case len(c.buf) < c.average/4:
		return false
	case len(c.buf) >= c.average*4:
		return true
	}
	return key != nil && xxhash.Sum64(key) < math.MaxUint64/uint64(c.average)*uint64(min(len(row)+1, c.average))
}

// storeChunk stores the chunk unless the store already has it, and returns the chunk and the number of
// bytes written. An existing file of a different length was truncated or written by a different
// compressor, so it is written again.
func (c *cutter) storeChunk(ctx context.Context, s Store, z *zstd.Encoder) (Chunk, int64, error) {
	sum := sha256.Sum256(c.buf)
	k := Chunk{Hash: hex.EncodeToString(sum[:]), Rows: c.rows, Bytes: int64(len(c.buf))}
	defer func() { c.buf, c.rows = c.buf[:0], 0 }()
	packed := z.EncodeAll(c.buf, nil)
	if there, err := s.Size(ctx, k.fileName()); there == int64(len(packed)) || err != nil {
		return k, 0, err
	}
	return k, int64(len(packed)), s.Put(ctx, k.fileName(), packed)
}

func (k *Chunk) fileName() string { return "chunks/" + k.Hash[:2] + "/" + k.Hash }

// read returns the chunk's rows after verifying their checksum.
func (k *Chunk) read(ctx context.Context, s Store, z *zstd.Decoder) ([]byte, error) {
	if len(k.Hash) != 2*sha256.Size {
		return nil, errCorrupt("a manifest", otherSum)
	}
	packed, err := s.Get(ctx, k.fileName())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, dberr.New(dberr.DataCorrupted, "%s is missing", k.fileName()).WithHint(otherBackup)
	} else if err != nil {
		return nil, err
	}
	rows, err := z.DecodeAll(packed, nil)
	if len(packed) == 0 || errors.Is(err, io.ErrUnexpectedEOF) {
		return nil, errCorrupt(k.fileName(), "it is truncated")
	}
	if sum := sha256.Sum256(rows); err != nil || hex.EncodeToString(sum[:]) != k.Hash {
		return nil, errCorrupt(k.fileName(), otherSum)
	}
	return rows, nil
}
