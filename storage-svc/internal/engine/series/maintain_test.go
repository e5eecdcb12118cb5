package series_test

import (
	"maps"
	"math/rand/v2"
	"testing"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/storage-svc/internal/engine/series/store"
)

// workload writes random points over three days, and keeps what the collection must contain.
type workload struct {
	*node
	random *rand.Rand
	model  points
	// noExpiry is set while operations may fail, because an expiry that fails may still have dropped slices.
	noExpiry bool
}

func newWorkload(t *testing.T) *workload {
	return &workload{node: start(t, cpu(), plenty), random: rand.New(rand.NewPCG(1, 2)), model: points{}}
}

func (w *workload) randomTime() int64 { return today + w.random.Int64N(72)*int64(time.Hour) }

// run executes random operations, and returns the error of the first one that fails.
func (w *workload) run(operations int) error {
	for range operations {
		if err := w.runOne(); err != nil {
			return err
		}
	}
	return nil
}

func (w *workload) runOne() error {
	var op plan.Op
	var deleted func(point, int64) bool
	written := points{}
	switch kind := w.random.IntN(1000); {
	case kind < 2 && !w.noExpiry:
		op, deleted = expire(today+day), func(p point, _ int64) bool { return p.time < today+day }
	case kind < 10:
		host := hostName(w.random.IntN(40))
		s := ofHost(host)
		s.From = w.randomTime()
		op, deleted = remove(s), func(p point, _ int64) bool { return p.host == host && p.time >= s.From }
	default:
		for range 10 {
			written[point{hostName(w.random.IntN(40)), w.randomTime()}] = w.random.Int64N(100)
		}
		op = ingest(written)
	}
	if _, _, err := w.execute(op); err != nil {
		return err
	}
	if maps.Copy(w.model, written); deleted != nil {
		maps.DeleteFunc(w.model, deleted)
	}
	return nil
}

func (w *workload) awaitMarkers() {
	w.await("the delete markers are applied", func() bool { return w.keys(store.MarkerIndex) == 0 })
	w.want(w.model)
}

func TestAcknowledgedPointsSurviveCrashesDuringMaintenance(t *testing.T) {
	w := newWorkload(t)
	for range 6 {
		w.must(w.run(300 + w.random.IntN(300)))
		w.want(w.model)
		w.crash()
		w.want(w.model)
	}
	w.awaitMarkers()
	if w.keys(store.BlockIndex) == 0 {
		t.Error("nothing was sealed")
	}
	w.must(w.shards[1].Collect(t.Context(), 1<<62))
	if w.size() == 0 {
		t.Error("the collection has no size")
	}
	w.want(w.model)
}

func (n *node) size() int64 {
	_, rows, err := n.execute(&plan.Size{Collection: cpuID})
	n.must(err)
	return rows[0][0].Int()
}

func TestManyBatchesAreSealedAtOnce(t *testing.T) {
	n := start(t, cpu(), plenty)
	for usage := range int64(600) {
		n.do(ingest(points{a: usage}))
	}
	n.await("the slice is sealed", func() bool { return n.keys(store.BatchIndex) < 512 && n.keys(store.BlockIndex) > 0 })
	n.want(points{a: 599})
}

func TestASplitLosesAndDoublesNothing(t *testing.T) {
	w := newWorkload(t)
	parent, into := w.shards[1], catalog.Split{At: 512, Lower: 2, Upper: 3}
	w.must(w.run(400))

	// The split stalls after its first entry, and everything else goes on.
	w.stallSplit.Store(true)
	if err := parent.Split(t.Context(), into); dberr.CodeOf(err) != dberr.DiskFull {
		t.Fatalf("the split did not stall: %v", err)
	}
	w.stallSplit.Store(false)
	w.must(w.run(400))
	w.awaitMarkers()

	done := make(chan error, 1)
	go func() { done <- parent.Split(t.Context(), into) }()
	var err error
	for w.noExpiry = true; err == nil; {
		err = w.run(1)
	}
	w.noExpiry = false
	if w.must(<-done); dberr.CodeOf(err).Safety() != dberr.Safe {
		t.Fatalf("a write during the cut failed with %v", err)
	}
	old := w.catalog.Current()
	lower, upper := old.Shards()[0], old.Shards()[0]
	lower.ID, lower.Parent, lower.Epoch, lower.Last = into.Lower, 1, 2, into.At-1
	upper.ID, upper.Parent, upper.Epoch, upper.First = into.Upper, 1, 2, into.At
	w.catalog.Put(catalog.Edit(old).SetShards([]catalog.Shard{lower, upper}).Snapshot(old.Version + 1))
	w.openShard(lower)
	w.openShard(upper)

	w.want(w.model)
	added := hosts(40, 60, today+2*day)
	w.do(ingest(added))
	maps.Copy(w.model, added)
	w.must(w.run(400))
	w.awaitMarkers()
}
