package shadow

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/index/kind"
)

// A shadow is saved in a file of its own, so that a restart need not build it again:
//
//	format(8) memory(8) count(8) row... shadow checksum(4)
//	row: number(4) begin(8) end(8) last(8) hash(8) vshard(2) length(4) key
//
// Numbers are big-endian, and the checksum is a CRC-32C. The rows of one key are adjacent, and the one
// that ends last comes first. The index kind defines the format of the shadow.
//
// The file is only a cache. It may be older or newer than the store, because a pass follows each
// load. A file that is missing, torn or in another format is ignored, so it is never synced.
const (
	fileFormat   = "shadow01"
	headerBytes  = 24
	fileRowBytes = 42
	fileBuffer   = 256 << 10
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// saveInterval is the time after which even a few changes are saved.
const saveInterval = 5 * time.Minute

// saver holds the worker's state for saving the shadow.
type saver struct {
	savedAt  time.Time
	saveTook time.Duration
}

func (id indexID) fileName() string { return fmt.Sprintf("%d-%d", id.coll, id.index) }

func (x *index) path() string { return filepath.Join(x.set.cfg.Dir, x.id.fileName()) }

func (x *index) removeFile() { x.set.removeFile(x.path()) }

func (s *Set) removeFile(path string) {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.cfg.Logger.Warn("cannot remove the file of a search index", "error", err)
	}
}

// removeStaleFiles removes unfinished files, and those of indexes that were dropped while the process was down.
func (s *Set) removeStaleFiles(wanted map[indexID]*catalog.Collection) {
	keep := map[string]bool{}
	for id := range wanted {
		keep[id.fileName()] = true
	}
	files, _ := os.ReadDir(s.cfg.Dir) // The directory exists only after the first save.
	for _, f := range files {
		if !keep[f.Name()] {
			s.removeFile(filepath.Join(s.cfg.Dir, f.Name()))
		}
	}
}

// isSaveDue reports whether enough has changed to save the shadow. Saving takes at most a twentieth of the time.
func (w *worker) isSaveDue(busy bool) bool {
	if w.changes == 0 {
		return false
	}
	since := time.Since(w.savedAt)
	return since >= 20*w.saveTook && (since >= saveInterval || !busy && w.changes >= max(1000, w.rows.count.Load()/10))
}

// save writes the shadow's file. A failure only costs time at the next start.
func (w *worker) save() {
	began := time.Now()
	if err := w.writeFile(); err != nil {
		w.log.Warn("cannot save a search index", "error", err)
	}
	w.changes, w.savedAt, w.saveTook = 0, time.Now(), time.Since(began)
}

func (w *worker) writeFile() error {
	if space := w.set.cfg.Space; space != nil {
		if err := space(); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(w.set.cfg.Dir, 0o700); err != nil {
		return err
	}
	f, err := os.CreateTemp(w.set.cfg.Dir, w.id.fileName()+".*")
	if err != nil {
		return err
	}
	defer w.set.removeFile(f.Name()) // This has an effect only if the file was not renamed.
	sum := crc32.New(castagnoli)
	out := bufio.NewWriterSize(io.MultiWriter(f, sum), fileBuffer)
	w.writeRows(out)
	if err = errors.Join(w.shadow.Save(out), out.Flush()); err == nil {
		_, err = f.Write(sum.Sum(nil))
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), w.path())
}

// writeRows writes the header and the rows. Flush reports any error.
func (w *worker) writeRows(out *bufio.Writer) {
	be := binary.BigEndian
	b := be.AppendUint64(be.AppendUint64([]byte(fileFormat), uint64(w.memory())), uint64(w.rows.count.Load()))
	_, _ = out.Write(b)
	for key, n := range w.rows.newest {
		for ; n != noRow; n = w.rows.row(n).older {
			r, l := w.rows.row(n), w.rows.lifetime(n)
			b = be.AppendUint32(b[:0], uint32(n))
			for _, field := range [...]uint64{l.begin.Load(), l.end.Load(), r.last, r.hash} {
				b = be.AppendUint64(b, field)
			}
			b = append(be.AppendUint32(be.AppendUint16(b, l.vshard), uint32(len(key))), key...)
			_, _ = out.Write(b)
		}
	}
}

// load reads the shadow from its file, and reports whether it could.
func (w *worker) load() bool {
	began := time.Now()
	err := w.readFile()
	if err == nil {
		w.log.Info("loaded a search index", "rows", w.rows.count.Load(), "took", time.Since(began))
	} else if !errors.Is(err, fs.ErrNotExist) {
		w.log.Warn("cannot load a search index; building it from the rows", "error", err)
	}
	return err == nil
}

func (w *worker) readFile() error {
	f, err := os.Open(w.path())
	if err != nil {
		return err
	}
	defer f.Close()
	size, err := verifyChecksum(f)
	if err != nil {
		return err
	}
	in := bufio.NewReaderSize(io.NewSectionReader(f, 0, size), fileBuffer)
	var header [headerBytes]byte
	if _, err := io.ReadFull(in, header[:]); err != nil {
		return err
	}
	if string(header[:8]) != fileFormat {
		return fmt.Errorf("the file has the unknown format %q", header[:8])
	}
	bytes := int64(binary.BigEndian.Uint64(header[8:]))
	if w.set.memory.used.Load()+bytes > w.memoryLimit() {
		return errNoMemory(w.desc().Name)
	}
	w.charge(bytes) // Writers and other shadows must not count on this memory during the load.
	if err := w.readRows(in, binary.BigEndian.Uint64(header[16:]), size); err != nil {
		return err
	}
	w.shadow, err = w.kind.LoadShadow(w.desc(), in)
	return err
}

// verifyChecksum returns the size of a file without its checksum, or an error if that is wrong.
func verifyChecksum(f *os.File) (size int64, err error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	size = max(0, info.Size()-crc32.Size)
	sum := crc32.New(castagnoli)
	if _, err := io.CopyBuffer(sum, io.LimitReader(f, size), make([]byte, fileBuffer)); err != nil {
		return 0, err
	}
	var stored [crc32.Size]byte
	if _, err := io.ReadFull(f, stored[:]); err != nil || binary.BigEndian.Uint32(stored[:]) != sum.Sum32() {
		return 0, errors.New("the file is corrupt")
	}
	return size, nil
}

func (w *worker) readRows(in io.Reader, count uint64, fileSize int64) error {
	be := binary.BigEndian
	w.rows = newRowTable()
	var b [fileRowBytes]byte
	var key []byte
	var previous *row
	for range count {
		if _, err := io.ReadFull(in, b[:]); err != nil {
			return err
		}
		n, end, vshard, length := kind.RowNumber(be.Uint32(b[:])), be.Uint64(b[12:]), be.Uint16(b[36:]), be.Uint32(b[38:])
		if n == noRow || vshard >= catalog.VShards || int64(length) > fileSize {
			return errors.New("the file has an invalid row")
		}
		key = append(key[:0], make([]byte, length)...)
		if _, err := io.ReadFull(in, key); err != nil {
			return err
		}
		r := row{last: be.Uint64(b[20:]), hash: be.Uint64(b[28:]), older: noRow}
		if previous != nil && previous.key == string(key) {
			r.key, previous.older = previous.key, n
		} else {
			r.key = string(key)
			w.rows.newest[r.key] = n
		}
		w.rows.add(n, r, vshard, be.Uint64(b[4:]))
		if w.rows.setEnd(n, end); end != forever {
			w.newestEnd = max(w.newestEnd, end)
		}
		previous = w.rows.row(n)
	}
	return nil
}
