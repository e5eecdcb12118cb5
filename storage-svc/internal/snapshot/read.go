package snapshot

import (
	"bufio"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"

	"github.com/cespare/xxhash/v2"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// growth is how much memory is allocated for a block ahead of the bytes that have arrived.
const growth = 1 << 20

// Reader reads and verifies a snapshot stream.
type Reader struct {
	r    *bufio.Reader
	head Header
	left int64 // bytes of the stream that have not been read
	hash *xxhash.Digest

	block []byte // the current block, whose unread part is rest
	rest  []byte
	last  []byte
	keys  uint64
	done  bool
}

// NewReader reads the header of a stream and checks that it belongs to the shard. size is the
// length that the sender announced, or negative if it is unknown.
func NewReader(r io.Reader, shard uint32, size int64) (*Reader, error) {
	d := &Reader{r: bufio.NewReaderSize(r, 64<<10), hash: xxhash.New()}
	b := make([]byte, headerLen)
	if _, err := io.ReadFull(d.r, b); err != nil {
		return nil, mapTruncation(err)
	}
	body, sum := b[:headerLen-4], binary.BigEndian.Uint32(b[headerLen-4:])
	if string(b[:len(magic)]) != magic || crc32.Checksum(body, castagnoli) != sum {
		return nil, errCorrupt("its header is invalid")
	}
	if v := b[len(magic)]; v != version {
		return nil, dberr.New(dberr.FeatureNotSupported, "the snapshot has version %d; this version reads %d", v, version)
	}
	n := b[len(magic)+1:]
	d.head = Header{
		Shard: binary.BigEndian.Uint32(n), Index: binary.BigEndian.Uint64(n[4:]),
		Term: binary.BigEndian.Uint64(n[12:]), Size: int64(binary.BigEndian.Uint64(n[20:])),
	}
	switch {
	case d.head.Shard != shard:
		return nil, errCorrupt("it belongs to shard %d, not %d", d.head.Shard, shard)
	case d.head.Size < int64(headerLen+trailerLen), size >= 0 && d.head.Size != size:
		return nil, errCorrupt("its header says %d bytes, but the sender announced %d", d.head.Size, size)
	}
	d.left = d.head.Size - int64(headerLen)
	return d, nil
}

// Header returns the header of the stream.
func (d *Reader) Header() Header { return d.head }

// Next returns the next key and value, which are valid until the next call. io.EOF means that the
// stream is complete and that all checks have passed.
func (d *Reader) Next() (key, val []byte, err error) {
	if d.done {
		return nil, nil, io.EOF
	}
	if len(d.rest) == 0 {
		if err := d.nextBlock(); err != nil {
			return nil, nil, err
		}
	}
	if key, d.rest, err = nextBytes(d.rest); err != nil {
		return nil, nil, err
	}
	if val, d.rest, err = nextBytes(d.rest); err != nil {
		return nil, nil, err
	}
	if !mvcc.OfShard(key, d.head.Shard) || !mvcc.WellFormed(key) {
		return nil, nil, errCorrupt("the key %x does not belong to the shard", key)
	}
	if d.last != nil && mvcc.Comparer.Compare(d.last, key) >= 0 {
		return nil, nil, errCorrupt("the key %x does not follow %x", key, d.last)
	}
	d.last = append(d.last[:0], key...)
	d.keys++
	return key, val, nil
}

// nextBlock reads a block. It returns io.EOF at the end of a valid stream.
func (d *Reader) nextBlock() error {
	var head [blockHead]byte
	if err := d.read(head[:4]); err != nil {
		return err
	}
	n := int64(binary.BigEndian.Uint32(head[:]))
	if n == 0 {
		return d.checkTrailer()
	}
	if n > d.left-4-int64(trailerLen) {
		return errCorrupt("a block claims %d bytes, but only %d remain", n, d.left)
	}
	if err := d.read(head[4:]); err != nil {
		return err
	}
	d.block = d.block[:0]
	for int64(len(d.block)) < n {
		from := len(d.block)
		more := int(min(n-int64(from), growth))
		if cap(d.block) < from+more {
			d.block = append(make([]byte, 0, min(int64(from)*2+int64(more), n)), d.block...)
		}
		d.block = d.block[:from+more]
		if err := d.read(d.block[from:]); err != nil {
			return err
		}
	}
	if crc32.Checksum(d.block, castagnoli) != binary.BigEndian.Uint32(head[4:]) {
		return errCorrupt("a block's checksum is wrong")
	}
	d.hash.Write(head[:])
	d.hash.Write(d.block)
	d.rest = d.block
	return nil
}

// checkTrailer checks the trailer.
func (d *Reader) checkTrailer() error {
	var b [trailerLen - 4]byte
	if err := d.read(b[:]); err != nil {
		return err
	}
	keys, hash := binary.BigEndian.Uint64(b[:]), binary.BigEndian.Uint64(b[8:])
	switch {
	case keys != d.keys:
		return errCorrupt("it has %d keys instead of %d", d.keys, keys)
	case hash != d.hash.Sum64():
		return errCorrupt("its checksum is wrong")
	case d.left != 0:
		return errCorrupt("%d bytes are missing", d.left)
	}
	if _, err := d.r.ReadByte(); err != io.EOF {
		if err == nil {
			return errCorrupt("it has data after its trailer")
		}
		return err
	}
	d.done = true
	return io.EOF
}

func (d *Reader) read(p []byte) error {
	if int64(len(p)) > d.left {
		return errCorrupt("it is longer than the %d bytes that it claims", d.head.Size)
	}
	n, err := io.ReadFull(d.r, p)
	d.left -= int64(n)
	return mapTruncation(err)
}

// mapTruncation reports an early end of the stream as corruption.
func mapTruncation(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return errCorrupt("it is truncated")
	}
	return err
}

func nextBytes(b []byte) (val, rest []byte, err error) {
	n, w := binary.Uvarint(b)
	if w <= 0 || n > uint64(len(b)-w) {
		return nil, nil, errCorrupt("a block ends within a key")
	}
	return b[w : w+int(n) : w+int(n)], b[w+int(n):], nil
}

func errCorrupt(format string, args ...any) error {
	return dberr.New(dberr.DataCorrupted, "the snapshot is corrupt: "+format, args...)
}
