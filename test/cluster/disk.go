package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"nodedb.internal/services/testkit/peer"
)

// mountDisk mounts a tmpfs of the given size as the process's data directory.
func (p *Process) mountDisk(size int64) {
	t := p.c.t
	if os.Getuid() != 0 {
		peer.Missing(t, "root, which may mount a small disk,")
	}
	if err := os.MkdirAll(p.Dir, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Mount("tmpfs", p.Dir, "tmpfs", 0, fmt.Sprintf("size=%d", size)); err != nil {
		t.Skipf("a small disk cannot be mounted here (%v): skipped", err)
	}
	p.disk = true
}

// unmountDisk unmounts the disk. The process must have exited.
func (p *Process) unmountDisk() {
	if p.disk {
		if err := syscall.Unmount(p.Dir, 0); err != nil {
			p.c.t.Error(err)
		}
	}
}

func (p *Process) fillerPath() string { return filepath.Join(p.Dir, "filler") }

// FillDisk uses up all free space on the process's disk.
func (p *Process) FillDisk() {
	p.c.t.Helper()
	f, err := os.Create(p.fillerPath())
	if err != nil {
		p.c.t.Fatal(err)
	}
	defer f.Close()
	for block := make([]byte, 1<<20); ; {
		if _, err := f.Write(block); errors.Is(err, syscall.ENOSPC) {
			return
		} else if err != nil {
			p.c.t.Fatal(err)
		}
	}
}

// FreeDisk frees the space that FillDisk used.
func (p *Process) FreeDisk() {
	p.c.t.Helper()
	if err := os.Remove(p.fillerPath()); err != nil {
		p.c.t.Fatal(err)
	}
}
