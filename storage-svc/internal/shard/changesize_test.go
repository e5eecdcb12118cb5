package shard

import (
	"math"
	"testing"
)

func TestFairLevelSparesTheSmallerLogs(t *testing.T) {
	for _, c := range []struct {
		name         string
		sizes        []int64
		target, want int64
	}{
		{"one log is large", []int64{1000, 10, 20}, 130, 100},
		{"equal logs lose equal parts", []int64{100, 100, 100, 100}, 300, 75},
		{"two logs are large", []int64{10, 500, 300}, 210, 100},
		{"everything fits", []int64{10, 20}, 30, math.MaxInt64},
		{"nothing may stay", []int64{10, 20}, 0, 0},
	} {
		var logs []logSize
		for _, n := range c.sizes {
			logs = append(logs, logSize{bytes: n})
		}
		if got := fairLevel(logs, c.target); got != c.want {
			t.Errorf("%s: got %d, want %d", c.name, got, c.want)
		}
	}
}
