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

// chunkBytes is how long chunks are on average: at least a quarter of it, at most four
// times as much, and a row.
const chunkBytes = 4 << 20

// maxChunk bounds what a file may unpack to: more than any chunk has.
const maxChunk = 64 << 20

func unpacker() (*zstd.Decoder, error) {
	return zstd.NewReader(nil, zstd.WithDecoderConcurrency(restorers), zstd.WithDecoderMaxMemory(maxChunk))
}

// cutter gathers rows until a chunk is complete.
type cutter struct {
	average int
	buf     []byte
	rows    int64
}

// add adds a row, and tells whether the chunk ends with it. The key is nil if further rows have more of it.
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

// take stores the chunk if nobody has, and returns it and how many bytes were written. A file
// of another length was cut off, or is of another compressor: it is written anew.
func (c *cutter) take(ctx context.Context, s Store, z *zstd.Encoder) (Chunk, int64, error) {
	sum := sha256.Sum256(c.buf)
	k := Chunk{Hash: hex.EncodeToString(sum[:]), Rows: c.rows, Bytes: int64(len(c.buf))}
	defer func() { c.buf, c.rows = c.buf[:0], 0 }()
	packed := z.EncodeAll(c.buf, nil)
	if there, err := s.Size(ctx, k.file()); there == int64(len(packed)) || err != nil {
		return k, 0, err
	}
	return k, int64(len(packed)), s.Put(ctx, k.file(), packed)
}

func (k *Chunk) file() string { return "chunks/" + k.Hash[:2] + "/" + k.Hash }

// read returns the chunk's rows, once they are proven to be what was written.
func (k *Chunk) read(ctx context.Context, s Store, z *zstd.Decoder) ([]byte, error) {
	if len(k.Hash) != 2*sha256.Size {
		return nil, damaged("a manifest", otherSum)
	}
	packed, err := s.Get(ctx, k.file())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, dberr.New(dberr.DataCorrupted, "%s is missing", k.file()).WithHint(otherBackup)
	} else if err != nil {
		return nil, err
	}
	rows, err := z.DecodeAll(packed, nil)
	if len(packed) == 0 || errors.Is(err, io.ErrUnexpectedEOF) {
		return nil, damaged(k.file(), "it was cut off")
	}
	if sum := sha256.Sum256(rows); err != nil || hex.EncodeToString(sum[:]) != k.Hash {
		return nil, damaged(k.file(), otherSum)
	}
	return rows, nil
}
