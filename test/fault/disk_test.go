package fault

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/services/testkit/seed"
	"nodedb.internal/test/cluster"
)

// segments lists the log's segment files with their sizes.
func segments(t testing.TB, dir string) map[string]int64 {
	t.Helper()
	sizes := map[string]int64{}
	err := filepath.WalkDir(filepath.Join(dir, "storage", "log"), func(path string, d os.DirEntry, err error) error {
		if err == nil && strings.HasSuffix(path, ".seg") {
			info, err := d.Info()
			if err != nil {
				return err
			}
			sizes[path] = info.Size()
		}
		return err
	})
	if err != nil || len(sizes) == 0 {
		t.Fatalf("no segments in %s: %v", dir, err)
	}
	return sizes
}

func flip(t testing.TB, path string, offset int64) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	b := make([]byte, 1)
	if _, err := f.ReadAt(b, offset); err != nil {
		t.Fatal(err)
	}
	b[0] ^= 0x40
	if _, err := f.WriteAt(b, offset); err != nil {
		t.Fatal(err)
	}
}

// After a clean shutdown, one flipped byte anywhere in the log, including its padding, prevents the
// server from starting. It exits with code 3 and names the file and an offset.
func TestDamagedLogIsRefused(t *testing.T) {
	dir, addr := t.TempDir(), freeAddr(t)
	s := serve(t, dir, addr, "--log-segment", "1MiB")
	p := s.pool(1)
	mustExec(t, p, `CREATE TABLE t (id int PRIMARY KEY, s text)`)
	for i := range 50 {
		mustExec(t, p, `INSERT INTO t VALUES ($1, repeat('x', 3000))`, i)
	}
	p.Close()
	s.stop()
	rng := rand.New(rand.NewPCG(seed.Of(t, 1), 2))
	sizes := segments(t, dir)
	var paths []string
	for path := range sizes {
		paths = append(paths, path)
	}
	for i := range 50 {
		path := paths[i%len(paths)]
		offset := rng.Int64N(sizes[path])
		if i%3 == 0 {
			offset = rng.Int64N(min(sizes[path], 200_000)) // stay in the part that holds data
		}
		flip(t, path, offset)
		s := launch(t, dir, addr, "--log-segment", "1MiB")
		select {
		case <-s.Ready():
			s.Kill()
			t.Fatalf("%s: started with byte %d flipped\n%s", filepath.Base(path), offset, s.out.String())
		case <-s.Done():
		case <-time.After(30 * time.Second):
			s.Kill()
			t.Fatalf("%s: neither started nor ended with byte %d flipped", filepath.Base(path), offset)
		}
		if code := s.ExitCode(); code != 3 {
			t.Fatalf("%s: byte %d flipped: exit code %d, want 3\n%s", filepath.Base(path), offset, code, s.out.String())
		}
		if out := s.out.String(); !strings.Contains(out, filepath.Base(path)) || !strings.Contains(out, "offset") {
			t.Fatalf("%s: byte %d flipped: the message names no file and offset:\n%s", filepath.Base(path), offset, out)
		}
		if i == 0 {
			bin, _ := cluster.Binary()
			out, err := exec.Command(bin, "log", "check", dir).CombinedOutput()
			var exit *exec.ExitError
			if !errors.As(err, &exit) || !strings.Contains(string(out), filepath.Base(path)) {
				t.Fatalf("log check: %v\n%s", err, out)
			}
		}
		flip(t, path, offset)
	}
	s = serve(t, dir, addr, "--log-segment", "1MiB")
	p = s.pool(1)
	defer p.Close()
	if n := one[int64](t, p, `SELECT count(*) FROM t`); n != 50 {
		t.Fatalf("%d rows, want 50", n)
	}
	p.Close()
	s.stop()
}

// On a full disk, writes fail with disk_full (53100), while reads and deletes work. Writes resume
// automatically when space is freed.
func TestFullDisk(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("mounting a small disk needs root: skipped")
	}
	disk := t.TempDir()
	const size = 192 << 20
	if err := syscall.Mount("tmpfs", disk, "tmpfs", 0, fmt.Sprintf("size=%d", size)); err != nil {
		t.Skipf("a small disk cannot be mounted here (%v): skipped", err)
	}
	defer syscall.Unmount(disk, 0)
	s := serve(t, filepath.Join(disk, "data"), freeAddr(t))
	defer func() {
		if s != nil {
			s.Kill()
		}
	}()
	p := s.pool(2)
	defer p.Close()
	mustExec(t, p, `CREATE TABLE t (id int PRIMARY KEY, s text)`)
	for i := range 20 {
		mustExec(t, p, `INSERT INTO t VALUES ($1, 'x')`, i)
	}
	filler := filepath.Join(disk, "filler")
	fill(t, filler)
	ctx, cancel := context.WithTimeout(context.Background(), 60*time.Second)
	defer cancel()
	refused := false
	for i := 100; ctx.Err() == nil && !refused; i++ {
		_, err := p.Exec(ctx, `INSERT INTO t VALUES ($1, repeat('y', 10000))`, i)
		var pg *pgconn.PgError
		if err != nil {
			if !errors.As(err, &pg) || pg.Code != "53100" {
				s.Kill()
				t.Fatalf("on a full disk: %v, want 53100\n%s", err, s.out.String())
			}
			refused = true
		}
	}
	if !refused {
		t.Fatal("writes still succeed on a full disk")
	}
	if n := one[int64](t, p, `SELECT count(*) FROM t WHERE id < 20`); n != 20 {
		t.Fatalf("%d rows, want 20", n)
	}
	mustExec(t, p, `DELETE FROM t WHERE id = 1`)
	// The catalog outgrows its file. The change either succeeds or is rejected, and the process
	// keeps running.
	note := strings.Repeat("n", 200_000)
	fill(t, filler)
	_, noted := p.Exec(ctx, `COMMENT ON TABLE t IS '`+note+`'`)
	if pg, ok := errors.AsType[*pgconn.PgError](noted); noted != nil && (!ok || pg.Code != "53100") {
		t.Fatalf("a change of the catalog on a full disk: %v\n%s", noted, s.out.String())
	}
	if err := os.Remove(filler); err != nil {
		t.Fatal(err)
	}
	err := ctx.Err()
	for ctx.Err() == nil {
		if _, err = p.Exec(ctx, `INSERT INTO t VALUES (1, 'back')`); err == nil {
			break
		}
	}
	if err != nil {
		t.Fatalf("writes do not work again: %v", err)
	}
	mustExec(t, p, `CREATE TABLE u (id int)`)
	s.Kill()
	s = serve(t, filepath.Join(disk, "data"), freeAddr(t))
	p = s.pool(1)
	if got := one[string](t, p, `SELECT coalesce(obj_description('t'::regclass, 'pg_class'), '')`); (got == note) != (noted == nil) {
		t.Errorf("the comment has %d bytes, and its statement ended with %v", len(got), noted)
	}
	p.Close()
	s.stop()
	s = nil
}

// fill grows a file until its disk is full.
func fill(t *testing.T, path string) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for block := make([]byte, 1<<20); err == nil; {
		_, err = f.Write(block)
	}
}
