package change

import (
	"encoding/binary"
	"math"
	"strings"

	"nodedb.internal/services/base/bytereader"
	"nodedb.internal/services/schema/catalog"
)

// PageBytes is the size after which a shard ends a page. The last record may exceed it.
const PageBytes = 256 << 10

// Page is one shard's response to plan.ReadChanges.
type Page struct {
	// Records holds the records of all requested logs, in the order of their positions.
	Records []Record
	// Through is the position at which the next read of this shard continues. The shard has no other
	// record up to it, and never will. It is End(Resolved) unless the page was cut, and is never
	// before the position that the read started after.
	Through Position
	// Resolved is the shard's resolved timestamp: every transaction that commits to these logs at or
	// below it has been applied. It is below the requested timestamp while a prepared transaction or
	// a large commit holds it back.
	Resolved uint64
	// Trimmed is the highest timestamp of which the shard has removed a record of these logs, or 0.
	Trimmed uint64
	// Catalog is the shard's catalog version. The reader needs one that is at least as new.
	Catalog uint64
}

// Cut reports whether the page is full, so that more resolved records may follow it.
func (p *Page) Cut() bool { return p.Through < End(p.Resolved) }

// AppendRecord appends a stored record to an encoded page. log must not be 0.
func AppendRecord(page []byte, log catalog.ID, position, body []byte) []byte {
	return appendBytes(appendBytes(binary.AppendUvarint(page, uint64(log)), position), body)
}

// AppendEnd completes an encoded page with the fields of p other than Records.
func (p *Page) AppendEnd(page []byte) []byte {
	page = appendBytes(append(page, 0), []byte(p.Through))
	return binary.AppendUvarint(binary.AppendUvarint(binary.AppendUvarint(page, p.Resolved), p.Trimmed), p.Catalog)
}

// DecodePage decodes a page. The images share memory with data. The positions share one string, so
// a position that is kept for long should be cloned.
func DecodePage(data []byte) (*Page, error) {
	count, size := measurePage(data)
	p := &Page{Records: make([]Record, count)}
	positions := strings.Builder{}
	positions.Grow(size)
	r := bytereader.New(data)
	for i := range p.Records {
		rec, start := &p.Records[i], positions.Len()
		rec.Log = catalog.ID(r.UpTo(math.MaxUint32))
		positions.Write(r.Bytes())
		rec.Position = Position(positions.String()[start:])
		var err error
		if rec.Body, err = DecodeBody(r.Bytes()); err != nil || !rec.Position.IsRecord() {
			return nil, errCorrupt("a page of change records")
		}
	}
	r.Byte() // The zero that ends the records.
	p.Through, p.Resolved, p.Trimmed, p.Catalog = Position(r.Bytes()), r.Uvarint(), r.Uvarint(), r.Uvarint()
	if r.End() != nil || !p.Through.Valid() {
		return nil, errCorrupt("a page of change records")
	}
	return p, nil
}

// measurePage returns the number of records in an encoded page and the total length of their
// positions, so that decoding allocates nothing per record.
func measurePage(data []byte) (count, size int) {
	for r := bytereader.New(data); r.Uvarint() != 0; count++ {
		size += len(r.Bytes())
		r.Bytes()
	}
	return count, size
}

// Watch asks for news of one log in one shard. See plan.AwaitChanges.
type Watch struct {
	Log catalog.ID
	// After is a timestamp. The watch is ready once the log has a resolved record above it.
	After uint64
	// Held is set if After is a resolved timestamp that something held back. The watch is then also
	// ready once the resolved timestamp can pass After, which an abort causes too. The held watches of
	// one request share the lowest resolved timestamp of their logs, as the logs of one read do.
	Held bool
}

// AppendWatches appends a list of watches.
func AppendWatches(dst []byte, watches []Watch) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(watches)))
	for _, w := range watches {
		held := byte(0)
		if w.Held {
			held = 1
		}
		dst = append(binary.AppendUvarint(binary.AppendUvarint(dst, uint64(w.Log)), w.After), held)
	}
	return dst
}

// DecodeWatches decodes the output of AppendWatches.
func DecodeWatches(data []byte) ([]Watch, error) {
	r := bytereader.New(data)
	watches := make([]Watch, r.Count(3))
	for i := range watches {
		watches[i] = Watch{Log: catalog.ID(r.UpTo(math.MaxUint32)), After: r.Uvarint(), Held: r.UpTo(1) == 1}
	}
	if r.End() != nil {
		return nil, errCorrupt("a list of watched logs")
	}
	return watches, nil
}
