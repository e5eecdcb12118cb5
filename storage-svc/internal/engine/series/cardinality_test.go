package series

import (
	"testing"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/series"
)

func TestShardLimitsLetACollectionReachItsLimit(t *testing.T) {
	const maxSeries = 100_000
	var perVShard [catalog.VShards]int64
	var tags []byte
	for i := range maxSeries {
		tags = series.AppendTag(tags[:0], 2, []byte{byte(i), byte(i >> 8), byte(i >> 16)})
		perVShard[catalog.VShard(20000, tags)]++
	}
	for _, shards := range []int{1, 3, 8, 64} {
		var total int64
		for _, d := range catalog.EvenShards(shards, "n1") {
			var count int64
			for _, n := range perVShard[d.First : d.Last+1] {
				count += n
			}
			limit := shardLimit(maxSeries, int(d.Last-d.First)+1)
			if total += limit; count > limit {
				t.Errorf("shard %d of %d has %d series and a limit of %d", d.ID, shards, count, limit)
			}
		}
		if total > maxSeries*115/100 || shards == 1 && total != maxSeries {
			t.Errorf("%d shards accept %d series", shards, total)
		}
	}
}

func TestSeriesStopCountingWhenTheirRangeEnds(t *testing.T) {
	var a activeSeries
	a.advance(10)
	for _, end := range []int32{10, 11, 11, 20} {
		a.add(end, 1)
	}
	a.add(11, -1)
	a.add(30, 1)
	for _, step := range []struct{ now, want int32 }{{10, 3}, {11, 2}, {5, 2}, {30, 0}} {
		if a.advance(step.now); a.total != int64(step.want) {
			t.Errorf("at minute %d: %d active series, want %d", step.now, a.total, step.want)
		}
	}
}
