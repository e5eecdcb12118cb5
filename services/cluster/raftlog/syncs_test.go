package raftlog

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"nodedb.internal/services/testkit"
)

// TestEverySyncIsMissed shows that the model test can fail. For each required sync, some seed must
// detect that it was skipped.
func TestEverySyncIsMissed(t *testing.T) {
	required := []string{
		"raftlog.(*Log).writeBatch<raftlog.(*Log).write",
		"raftlog.(*Log).activate<raftlog.(*Log).rotate",
		"raftlog.syncDir<raftlog.(*Log).activate",
		"raftlog.syncDir<raftlog.commitState",
		"raftlog.stageState<raftlog.writeState",
		"raftlog.stageState<raftlog.(*Log).stock",
		"raftlog.syncDir<raftlog.(*Log).retire",
		"raftlog.syncDir<raftlog.makeDir",
		"raftlog.(*Log).cut<raftlog.(*Log).open",
	}
	for _, site := range required {
		t.Run(site, func(t *testing.T) {
			t.Parallel()
			for seed := uint64(1); seed <= 4000; seed++ {
				if err := runSeed(seed, func(op testkit.Op) bool { return strings.HasPrefix(op.Site, site) }); err != nil {
					t.Logf("found at %v", err)
					return
				}
			}
			t.Errorf("no seed noticed that %s does not sync", site)
		})
	}
}

// The window between a checkpoint and the next batch is too short for random seeds to hit. This
// test delays the batch until the older segments have been removed.
func TestCheckpointIsDurableBeforeOldSegmentsGo(t *testing.T) {
	if err := checkpointTrial(nil); err != nil {
		t.Error(err)
	}
	site := "raftlog.(*Log).writeBatch<raftlog.(*Log).writeCheckpoint"
	if err := checkpointTrial(func(op testkit.Op) bool { return op.Site == site }); err == nil {
		t.Errorf("nothing noticed that %s does not sync", site)
	}
}

func checkpointTrial(skip func(testkit.Op) bool) error {
	disk := testkit.NewDisk(1)
	disk.SkipSync(skip)
	l, err := Open("/log", Options{FS: disk.FS(), SegmentSize: minSegment})
	if err != nil {
		return err
	}
	defer l.Close()
	if err := l.Group(2).Set([]byte("vote"), []byte("n7")); err != nil {
		return err
	}
	var left *testkit.Disk
	disk.OnOp(func(_ int, op testkit.Op) {
		if left == nil && op.Site == "raftlog.(*Log).writeBatch<raftlog.(*Log).write" && strings.HasSuffix(op.Path, segmentName(3)) {
			for range 5000 {
				if ids, err := segmentIDs(disk.Mem(), "/log"); err == nil && ids[0] == 3 {
					break
				}
				time.Sleep(time.Millisecond)
			}
			left = disk.Crash(0)
		}
	})
	for i := uint64(1); left == nil; i++ {
		if err := l.Group(1).StoreLog(&raft.Log{Index: i, Term: 1, Data: make([]byte, 3000)}); err != nil {
			return err
		}
		if err := l.Group(1).DeleteRange(i, i); err != nil {
			return err
		}
	}
	after, err := Open("/log", Options{FS: left.FS(), SegmentSize: minSegment})
	if err != nil {
		return err
	}
	defer after.Close()
	if v, _ := after.Group(2).Get([]byte("vote")); string(v) != "n7" {
		return fmt.Errorf("the vote is %q", v)
	}
	return nil
}
