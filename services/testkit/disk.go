package testkit

import (
	"io"
	"math/rand/v2"
	"os"
	"runtime"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Kind identifies the type of an operation on a Disk.
type Kind string

// The kinds of operation. All except Read modify the disk.
const (
	Create  Kind = "create"
	Write   Kind = "write"
	Sync    Kind = "sync"
	SyncDir Kind = "syncdir"
	Rename  Kind = "rename"
	Remove  Kind = "remove"
	Mkdir   Kind = "mkdir"
	Read    Kind = "read"
)

// Op describes an operation that is about to run.
type Op struct {
	Kind Kind
	Path string
	// Site names the calling functions, innermost first, as in "pkg.inner<pkg.outer". It is set only
	// for syncs.
	Site string
}

// Disk is a crashable filesystem. It is safe for concurrent use.
type Disk struct {
	mem *vfs.MemFS
	fs  *diskFS

	mu    sync.Mutex
	rng   *rand.Rand             // guarded by mu
	hook  func(n int, op Op)     // guarded by mu
	fault func(op Op) error      // guarded by mu
	skip  func(op Op) bool       // guarded by mu
	usage func() vfs.DiskUsage   // guarded by mu
	n     int                    // guarded by mu; counts modifying operations
	open  map[*diskFile]struct{} // guarded by mu; lets Rename update open files
}

// NewDisk returns an empty disk. The seed determines which unsynced data survives a crash.
func NewDisk(seed uint64) *Disk { return newDisk(vfs.NewCrashableMem(), seed) }

func newDisk(mem *vfs.MemFS, seed uint64) *Disk {
	d := &Disk{mem: mem, rng: rand.New(rand.NewPCG(seed, 1)), open: make(map[*diskFile]struct{})}
	d.fs = &diskFS{FS: mem, d: d}
	return d
}

// FS returns the filesystem for the software under test.
func (d *Disk) FS() vfs.FS { return d.fs }

// Mem returns the underlying filesystem, for tests that corrupt files.
func (d *Disk) Mem() *vfs.MemFS { return d.mem }

// Crash returns a copy of the disk as it would be after a power loss now. All synced data survives.
// Each unsynced block and directory entry survives with a probability of percent.
func (d *Disk) Crash(percent int) *Disk {
	d.mu.Lock()
	seed := d.rng.Uint64()
	d.mu.Unlock()
	cfg := vfs.CrashCloneCfg{UnsyncedDataPercent: percent, RNG: rand.New(rand.NewPCG(seed, 2))}
	return newDisk(d.mem.CrashClone(cfg), seed)
}

// OnOp registers f to be called before each modifying operation, with the operation's number,
// starting at 1. f may call Crash.
func (d *Disk) OnOp(f func(n int, op Op)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.hook = f
}

// Fault makes every operation fail for which f returns an error. A failed operation has no effect.
func (d *Disk) Fault(f func(op Op) error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.fault = f
}

// SkipSync turns every sync for which f returns true into a successful no-op.
func (d *Disk) SkipSync(f func(op Op) bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.skip = f
}

// SetUsage makes the disk report the usage and free space that f returns.
func (d *Disk) SetUsage(f func() vfs.DiskUsage) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.usage = f
}

// FailAt returns a fault that fails the n-th operation of kind whose path
// contains part, and all later ones if forever is set.
func FailAt(kind Kind, part string, n int, forever bool, err error) func(Op) error {
	var mu sync.Mutex
	seen := 0
	return func(op Op) error {
		if op.Kind != kind || !strings.Contains(op.Path, part) {
			return nil
		}
		mu.Lock()
		defer mu.Unlock()
		seen++
		if seen == n || forever && seen > n {
			return err
		}
		return nil
	}
}

// beginOp counts an operation and runs the hooks for it. done is true if the operation must be
// skipped.
func (d *Disk) beginOp(op Op) (done bool, err error) {
	sync := op.Kind == Sync || op.Kind == SyncDir
	if sync {
		op.Site = callSite()
	}
	d.mu.Lock()
	hook, fault, skip := d.hook, d.fault, d.skip
	if op.Kind != Read {
		d.n++
	}
	n := d.n
	d.mu.Unlock()
	if hook != nil && op.Kind != Read {
		hook(n, op)
	}
	if fault != nil {
		if err := fault(op); err != nil {
			return true, err
		}
	}
	return sync && skip != nil && skip(op), nil
}

// callSite names the two nearest callers outside of this package and the filesystem.
func callSite() string {
	var pcs [16]uintptr
	frames := runtime.CallersFrames(pcs[:runtime.Callers(3, pcs[:])])
	var names []string
	for {
		f, more := frames.Next()
		name := f.Function[strings.LastIndexByte(f.Function, '/')+1:]
		if !strings.HasPrefix(name, "testkit.") && !strings.HasPrefix(name, "vfs.") {
			if names = append(names, name); len(names) == 2 {
				break
			}
		}
		if !more {
			break
		}
	}
	return strings.Join(names, "<")
}

// diskFS is the filesystem of a Disk.
type diskFS struct {
	vfs.FS
	d *Disk
}

func (f *diskFS) wrapFile(name string, dir bool, file vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	df := &diskFile{File: file, d: f.d, path: name, dir: dir}
	f.d.mu.Lock()
	defer f.d.mu.Unlock()
	f.d.open[df] = struct{}{}
	return df, nil
}

// Create implements vfs.FS.
func (f *diskFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if _, err := f.d.beginOp(Op{Kind: Create, Path: name}); err != nil {
		return nil, err
	}
	file, err := f.FS.Create(name, c)
	return f.wrapFile(name, false, file, err)
}

// Open implements vfs.FS.
func (f *diskFS) Open(name string, o ...vfs.OpenOption) (vfs.File, error) {
	file, err := f.FS.Open(name, o...)
	return f.wrapFile(name, false, file, err)
}

// OpenReadWrite implements vfs.FS.
func (f *diskFS) OpenReadWrite(name string, c vfs.DiskWriteCategory, o ...vfs.OpenOption) (vfs.File, error) {
	if _, err := f.FS.Stat(name); err != nil {
		if _, err := f.d.beginOp(Op{Kind: Create, Path: name}); err != nil {
			return nil, err
		}
	}
	file, err := f.FS.OpenReadWrite(name, c, o...)
	return f.wrapFile(name, false, file, err)
}

// OpenDir implements vfs.FS.
func (f *diskFS) OpenDir(name string) (vfs.File, error) {
	file, err := f.FS.OpenDir(name)
	return f.wrapFile(name, true, file, err)
}

// ReuseForWrite implements vfs.FS.
func (f *diskFS) ReuseForWrite(from, to string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if _, err := f.d.beginOp(Op{Kind: Rename, Path: to}); err != nil {
		return nil, err
	}
	file, err := f.FS.ReuseForWrite(from, to, c)
	return f.wrapFile(to, false, file, err)
}

// Link implements vfs.FS.
func (f *diskFS) Link(from, to string) error {
	if _, err := f.d.beginOp(Op{Kind: Create, Path: to}); err != nil {
		return err
	}
	return f.FS.Link(from, to)
}

// Rename implements vfs.FS.
func (f *diskFS) Rename(from, to string) error {
	if _, err := f.d.beginOp(Op{Kind: Rename, Path: to}); err != nil {
		return err
	}
	err := f.FS.Rename(from, to)
	f.d.mu.Lock()
	defer f.d.mu.Unlock()
	for df := range f.d.open {
		if err == nil && df.path == from {
			df.path = to
		}
	}
	return err
}

// Remove implements vfs.FS.
func (f *diskFS) Remove(name string) error {
	if _, err := f.d.beginOp(Op{Kind: Remove, Path: name}); err != nil {
		return err
	}
	return f.FS.Remove(name)
}

// RemoveAll implements vfs.FS.
func (f *diskFS) RemoveAll(name string) error {
	if _, err := f.d.beginOp(Op{Kind: Remove, Path: name}); err != nil {
		return err
	}
	return f.FS.RemoveAll(name)
}

// MkdirAll implements vfs.FS.
func (f *diskFS) MkdirAll(name string, perm os.FileMode) error {
	if _, err := f.d.beginOp(Op{Kind: Mkdir, Path: name}); err != nil {
		return err
	}
	return f.FS.MkdirAll(name, perm)
}

// Lock implements vfs.FS.
func (f *diskFS) Lock(name string) (io.Closer, error) { return f.FS.Lock(name) }

// GetDiskUsage implements vfs.FS.
func (f *diskFS) GetDiskUsage(path string) (vfs.DiskUsage, error) {
	f.d.mu.Lock()
	usage := f.d.usage
	f.d.mu.Unlock()
	if usage != nil {
		return usage(), nil
	}
	return f.FS.GetDiskUsage(path)
}

// Unwrap implements vfs.FS.
func (f *diskFS) Unwrap() vfs.FS { return f.FS }

// diskFile is a file of a Disk.
type diskFile struct {
	vfs.File
	d    *Disk
	path string // guarded by d.mu
	dir  bool
}

func (f *diskFile) name() string {
	f.d.mu.Lock()
	defer f.d.mu.Unlock()
	return f.path
}

// Close implements vfs.File.
func (f *diskFile) Close() error {
	f.d.mu.Lock()
	delete(f.d.open, f)
	f.d.mu.Unlock()
	return f.File.Close()
}

// Write implements vfs.File.
func (f *diskFile) Write(p []byte) (int, error) {
	if _, err := f.d.beginOp(Op{Kind: Write, Path: f.name()}); err != nil {
		return 0, err
	}
	return f.File.Write(p)
}

// WriteAt implements vfs.File.
func (f *diskFile) WriteAt(p []byte, off int64) (int, error) {
	if _, err := f.d.beginOp(Op{Kind: Write, Path: f.name()}); err != nil {
		return 0, err
	}
	return f.File.WriteAt(p, off)
}

// Read implements vfs.File.
func (f *diskFile) Read(p []byte) (int, error) {
	if _, err := f.d.beginOp(Op{Kind: Read, Path: f.name()}); err != nil {
		return 0, err
	}
	return f.File.Read(p)
}

// ReadAt implements vfs.File.
func (f *diskFile) ReadAt(p []byte, off int64) (int, error) {
	if _, err := f.d.beginOp(Op{Kind: Read, Path: f.name()}); err != nil {
		return 0, err
	}
	return f.File.ReadAt(p, off)
}

// Preallocate implements vfs.File.
func (f *diskFile) Preallocate(off, length int64) error {
	if _, err := f.d.beginOp(Op{Kind: Write, Path: f.name()}); err != nil {
		return err
	}
	return f.File.Preallocate(off, length)
}

// Sync implements vfs.File.
func (f *diskFile) Sync() error {
	done, err := f.beforeSync()
	if done {
		return err
	}
	return f.File.Sync()
}

// SyncData implements vfs.File.
func (f *diskFile) SyncData() error {
	done, err := f.beforeSync()
	if done {
		return err
	}
	return f.File.SyncData()
}

// SyncTo implements vfs.File.
func (f *diskFile) SyncTo(length int64) (bool, error) {
	done, err := f.beforeSync()
	if done {
		return false, err
	}
	return f.File.SyncTo(length)
}

func (f *diskFile) beforeSync() (done bool, err error) {
	kind := Sync
	if f.dir {
		kind = SyncDir
	}
	return f.d.beginOp(Op{Kind: kind, Path: f.name()})
}
