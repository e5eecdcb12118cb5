package state

import (
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"nodedb.internal/services/testkit"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// While the disk is full or a quota is exhausted, a flush is retried once per second, whichever
// write fails. It succeeds once there is space.
func TestFlushWaitsForRoom(t *testing.T) {
	const minute = 60
	for name, c := range map[string]struct {
		kind testkit.Kind
		file string
		err  error
	}{
		"for a table, on a full disk":        {testkit.Create, ".sst", syscall.ENOSPC},
		"for a table, by a quota":            {testkit.Create, ".sst", syscall.EDQUOT},
		"for a table's rows":                 {testkit.Write, ".sst", syscall.ENOSPC},
		"for the list of tables":             {testkit.Write, "MANIFEST", syscall.ENOSPC},
		"for the list of tables, by a quota": {testkit.Write, "MANIFEST", syscall.EDQUOT},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				disk := testkit.NewDisk(1)
				s, err := Open("state", Options{FS: disk.FS(), CacheBytes: 1 << 20, Fatal: func(err error) { t.Errorf("the process ends: %v", err) }})
				if err != nil {
					t.Fatal(err)
				}
				var tries atomic.Int64
				began := time.Now()
				disk.Fault(func(op testkit.Op) error {
					if op.Kind != c.kind || !strings.Contains(op.Path, c.file) || time.Since(began) > minute*time.Second {
						return nil
					}
					if tries.Add(1) > 10*minute {
						return nil // Otherwise a store that does not wait would loop forever.
					}
					return c.err
				})
				key := mvcc.AppendBare(nil, mvcc.AppendSystem(nil, 1, mvcc.SysApplied))
				if err := s.Set(key, Applied{Index: 7, Term: 1}.Append(nil), pebble.NoSync); err != nil {
					t.Fatal(err)
				}
				if err := s.Close(); err != nil {
					t.Fatal(err)
				}
				if n := tries.Load(); n < minute/2 || n > minute+1 {
					t.Errorf("tried %d times in %d s", n, minute)
				}
			})
		})
	}
}
