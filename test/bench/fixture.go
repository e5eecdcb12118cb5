package main

import (
	"fmt"
	"os"
	"testing"
)

// fixture is an environment that several benchmarks share, such as a cluster. It starts before the
// first of a run of consecutive benchmarks and stops after the last.
type fixture struct {
	start func(o *owner) error
	// owner owns the running resources. It is nil while the fixture is stopped.
	owner *owner
	err   error // the reason why the fixture failed to start
}

// ensureStarted starts the fixture in a new directory below parent, unless it has already started or
// failed.
func (f *fixture) ensureStarted(parent string) error {
	if f.owner != nil || f.err != nil {
		return f.err
	}
	o, err := newOwner(parent)
	if err == nil {
		if err = o.catchFatal(func() error { return f.start(o) }); err != nil {
			o.runCleanups()
		}
	}
	if f.err = err; err == nil {
		f.owner = o
	}
	return err
}

// tearDown stops everything that begin started.
func (f *fixture) tearDown() {
	if f != nil && f.owner != nil {
		f.owner.runCleanups()
		f.owner = nil
	}
}

// owner is a minimal testing.TB, so that benchmarks can use package cluster.
type owner struct {
	testing.TB // nil; only the methods below are called
	dir        string
	dirs       int
	cleanups   []func()
	failed     bool
}

// failure is the value with which Fatal panics.
type failure string

func newOwner(parent string) (*owner, error) {
	dir, err := os.MkdirTemp(parent, "nodedb-bench-")
	return &owner{dir: dir}, err
}

// catchFatal runs f and returns its error, or the message that it passed to Fatal.
func (o *owner) catchFatal(f func() error) (err error) {
	defer func() {
		switch r := recover().(type) {
		case nil:
		case failure:
			err = fmt.Errorf("%s", string(r))
		default:
			panic(r)
		}
	}()
	return f()
}

// runCleanups runs the cleanup functions in reverse order.
func (o *owner) runCleanups() {
	for i := len(o.cleanups) - 1; i >= 0; i-- {
		o.cleanups[i]()
	}
	os.RemoveAll(o.dir)
}

// Helper implements testing.TB.
func (o *owner) Helper() {}

// Failed implements testing.TB.
func (o *owner) Failed() bool { return o.failed }

// Cleanup implements testing.TB.
func (o *owner) Cleanup(f func()) { o.cleanups = append(o.cleanups, f) }

// TempDir implements testing.TB.
func (o *owner) TempDir() string {
	o.dirs++
	dir := fmt.Sprintf("%s/%d", o.dir, o.dirs)
	if err := os.Mkdir(dir, 0o755); err != nil {
		o.Fatal(err)
	}
	return dir
}

// Logf implements testing.TB.
func (o *owner) Logf(format string, args ...any) { fmt.Fprintf(os.Stderr, format+"\n", args...) }

// Fatal implements testing.TB.
func (o *owner) Fatal(args ...any) {
	o.failed = true
	panic(failure(fmt.Sprint(args...)))
}

// Fatalf implements testing.TB.
func (o *owner) Fatalf(format string, args ...any) { o.Fatal(fmt.Sprintf(format, args...)) }
