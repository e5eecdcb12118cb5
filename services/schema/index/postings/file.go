package postings

import (
	"encoding/binary"
	"fmt"
	"io"

	"nodedb.internal/services/base/bytereader"
)

// A saved index is a sequence of records, each of which has a 4-byte size. A record consists of
// unsigned varints and of byte strings with their lengths:
//
//	format fields rows count { free }               the header
//	count { length } sorted recent                  a field, followed by that many lists
//	term count { first last entries maxCount minLength(4 varints) data positions }     a list
//
// The format must also change if texts are analyzed differently, so that indexes are rebuilt.
const format = 1

// Save implements kind.Shadow.
func (x *Index) Save(w io.Writer) error {
	s := saver{w: w, record: make([]byte, 4, 4096)}
	s.addNumbers(format, uint32(len(x.fields)), x.rows, uint32(len(x.free)))
	s.addNumbers(x.free...)
	s.endRecord()
	for i := range x.fields {
		f := &x.fields[i]
		s.addNumbers(uint32(len(f.lengths)))
		s.addNumbers(f.lengths...)
		s.addNumbers(uint32(len(f.sorted)), uint32(len(f.recent)))
		s.endRecord()
		for _, lists := range [...][]*list{f.sorted, f.recent} {
			for _, l := range lists {
				s.saveList(l)
			}
		}
	}
	return s.err
}

type saver struct {
	w      io.Writer
	record []byte // starts with room for the size
	err    error
}

func (s *saver) addNumbers(numbers ...uint32) {
	for _, n := range numbers {
		s.record = binary.AppendUvarint(s.record, uint64(n))
	}
}

func (s *saver) addBytes(b []byte) {
	s.addNumbers(uint32(len(b)))
	s.record = append(s.record, b...)
}

func (s *saver) endRecord() {
	if binary.BigEndian.PutUint32(s.record, uint32(len(s.record)-4)); s.err == nil {
		_, s.err = s.w.Write(s.record)
	}
	s.record = s.record[:4]
}

func (s *saver) saveList(l *list) {
	s.addBytes([]byte(l.term))
	s.addNumbers(uint32(len(l.blocks)))
	for i := range l.blocks {
		b := &l.blocks[i]
		s.addNumbers(b.first, b.last, b.entries, b.maxCount)
		for _, length := range b.minLength {
			s.addNumbers(uint32(length))
		}
		s.addBytes(b.data)
		s.addBytes(b.positions)
	}
	s.endRecord()
}

// Load reads an index with the given number of fields that Save has written. The caller must have
// verified a checksum, because Load does not check the contents of blocks.
func Load(r io.Reader, fields int) (*Index, error) {
	l := loader{source: r}
	l.nextRecord()
	if got, n := l.number(), l.number(); l.err == nil && (got != format || int(n) != fields) {
		return nil, fmt.Errorf("posting lists have format %d and %d fields, want %d and %d", got, n, format, fields)
	}
	x := New(fields)
	x.rows, x.free = l.number(), l.numbers()
	for i := range x.fields {
		f := &x.fields[i]
		l.nextRecord()
		f.lengths = l.numbers()
		x.bytes.Add(int64(4 * len(f.lengths)))
		sorted, recent := l.number(), l.number()
		l.loadLists(x, f, sorted)
		f.sorted, f.recent = f.recent, nil
		l.loadLists(x, f, recent)
	}
	if l.checkRecord(); l.err != nil {
		return nil, fmt.Errorf("read posting lists: %w", l.err)
	}
	return x, nil
}

// loader reads records. After an error, it yields zeros.
type loader struct {
	source io.Reader
	buf    []byte
	record bytereader.Reader
	err    error
}

func (l *loader) checkRecord() {
	if l.err == nil {
		l.err = l.record.Err()
	}
}

func (l *loader) nextRecord() {
	l.checkRecord()
	l.record = bytereader.New(l.readBytes(int(binary.BigEndian.Uint32(l.readBytes(4)))))
}

// readBytes returns the next n bytes, which are valid until the next call.
func (l *loader) readBytes(n int) []byte {
	if cap(l.buf) < n {
		l.buf = make([]byte, n)
	}
	if l.err == nil {
		_, l.err = io.ReadFull(l.source, l.buf[:n])
	}
	if l.err != nil {
		clear(l.buf[:n])
	}
	return l.buf[:n]
}

func (l *loader) number() uint32 { return uint32(l.record.UpTo(noRow)) }

// count reads the number of the elements that follow in the record.
func (l *loader) count() int { return int(l.record.UpTo(uint64(l.record.Len()))) }

func (l *loader) numbers() (all []uint32) {
	for range l.count() {
		all = append(all, l.number())
	}
	return all
}

func (l *loader) loadLists(x *Index, f *field, n uint32) {
	for ; n > 0 && l.err == nil; n-- {
		l.nextRecord()
		into := x.addList(f, string(l.record.Bytes()))
		into.blocks = make([]block, l.count())
		for i := range into.blocks {
			b := &into.blocks[i]
			b.first, b.last, b.entries, b.maxCount = l.number(), l.number(), l.number(), l.number()
			for j := range b.minLength {
				b.minLength[j] = uint16(l.number())
			}
			b.data, b.positions = append([]byte(nil), l.record.Bytes()...), append([]byte(nil), l.record.Bytes()...)
			into.count += int(b.entries)
		}
		x.bytes.Add(int64(blocksSize(into.blocks)))
	}
}
