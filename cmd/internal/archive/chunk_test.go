package archive

import (
	"crypto/sha256"
	"encoding/hex"
	"testing"

	"github.com/klauspost/compress/zstd"

	"nodedb.internal/services/base/dberr"
)

// A small file that decompresses to more than maxChunk is reported as corrupt without exhausting
// memory.
func TestChunksAreBounded(t *testing.T) {
	pack, err := zstd.NewWriter(nil)
	if err != nil {
		t.Fatal(err)
	}
	defer pack.Close()
	unpack, err := newDecompressor()
	if err != nil {
		t.Fatal(err)
	}
	defer unpack.Close()
	s := directory(t.TempDir())
	for size, code := range map[int]dberr.Code{1 << 20: dberr.SuccessfulCompletion, maxChunk + 1: dberr.DataCorrupted} {
		rows := make([]byte, size)
		sum := sha256.Sum256(rows)
		k := Chunk{Hash: hex.EncodeToString(sum[:])}
		if err := s.Put(t.Context(), k.fileName(), pack.EncodeAll(rows, nil)); err != nil {
			t.Fatal(err)
		}
		if _, err := k.read(t.Context(), s, unpack); dberr.CodeOf(err) != code && !(err == nil && code == dberr.SuccessfulCompletion) {
			t.Errorf("%d bytes: got %v, want %v", size, err, code)
		}
	}
}
