package router

import (
	"slices"
	"testing"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

// four returns a shard map with four shards of 256 vshards each.
func four() *catalog.Snapshot {
	return catalog.Edit(catalog.Build()).SetShards(catalog.EvenShards(4, "n1")).Snapshot(1)
}

func keys(vshards ...uint16) (ks []plan.Key) {
	for i, v := range vshards {
		ks = append(ks, plan.Key{VShard: v, Key: []byte{byte(i)}})
	}
	return ks
}

// Keys go to their shards in their original order. An operation for a single shard is sent
// unchanged.
func TestSplitByKey(t *testing.T) {
	op := &plan.PointGet{Keys: keys(700, 3, 701, 255, 256)}
	parts, err := Split(four(), op, nil)
	if err != nil {
		t.Fatal(err)
	}
	var got [][]byte
	var at []uint16
	for _, p := range parts {
		var order []byte
		for _, k := range p.Op.(*plan.PointGet).Keys {
			if k.VShard < p.Shard.First || k.VShard > p.Shard.Last {
				t.Errorf("vshard %d went to the shard of %d to %d", k.VShard, p.Shard.First, p.Shard.Last)
			}
			order = append(order, k.Key...)
		}
		got, at = append(got, order), append(at, p.VShard)
	}
	want := [][]byte{{0, 2}, {1, 3}, {4}}
	if !slices.EqualFunc(got, want, slices.Equal) || !slices.Equal(at, []uint16{700, 3, 256}) {
		t.Errorf("got %v at %v, want %v", got, at, want)
	}
	if len(op.Keys) != 5 {
		t.Error("the operation itself was changed")
	}
	one := &plan.PointDelete{Keys: keys(0, 255, 17)}
	if parts, err = Split(four(), one, nil); err != nil || len(parts) != 1 || parts[0].Op != plan.Op(one) {
		t.Errorf("an operation of one shard became %v, %v", parts, err)
	}
	if parts, err = Split(four(), &plan.PointGet{}, nil); err != nil || len(parts) != 0 {
		t.Errorf("no keys went to %v, %v", parts, err)
	}
}

// A scan goes to every shard, or once to each shard that owns one of the given vshards.
func TestSplitOfScans(t *testing.T) {
	for _, c := range []struct {
		vshards []uint16
		want    []uint32
	}{
		{nil, []uint32{0, 256, 512, 768}},
		{[]uint16{900, 1, 901, 2, 768}, []uint32{0, 768}},
		{[]uint16{}, nil},
	} {
		parts, err := Split(four(), &plan.Scan{}, c.vshards)
		if err != nil {
			t.Fatal(err)
		}
		var got []uint32
		for _, p := range parts {
			got = append(got, uint32(p.Shard.First))
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("vshards %v: shards from %v, want %v", c.vshards, got, c.want)
		}
	}
	_, err := Split(new(catalog.Follower).Current(), &plan.Scan{}, nil)
	if dberr.CodeOf(err) != dberr.NoLeader {
		t.Errorf("without a map: %v", err)
	}
}

// A leader hint from an older term must not replace one from a newer term.
func TestHintsKeepTheNewestLeader(t *testing.T) {
	r := New(nil, &catalog.Follower{})
	d := &catalog.Shard{ID: 1, Replicas: []string{"n1", "n2", "n3"}}
	r.recordLeader(1, "n2", 5)
	r.recordLeader(1, "n3", 4)
	r.recordLeader(1, "", 9)
	if got := r.chooseNode(d); got != "n2" {
		t.Errorf("the leader is %q, want n2", got)
	}
	d.Replicas = []string{"n1", "n3"}
	if got := r.chooseNode(d); got != "n1" {
		t.Errorf("a leader that has moved away is still asked: %q", got)
	}
}

// A replica that is unreachable or does not know the leader is not contacted again before the
// others.
func TestReplicasAreAskedInTurn(t *testing.T) {
	r := New(nil, &catalog.Follower{})
	d := &catalog.Shard{ID: 1, Replicas: []string{"n1", "n2", "n3"}}
	notLeader := dberr.New(dberr.NotLeader, "not me")
	notLeader.Leader, notLeader.LeaderTerm = "n1", 3
	byNow := dberr.New(dberr.NotLeader, "elected while you waited")
	byNow.Leader, byNow.LeaderTerm = "n2", 4
	for i, c := range []struct {
		err  error
		want string
	}{
		{dberr.New(dberr.CannotConnectNow, "down"), "n2"},
		{dberr.New(dberr.UniqueViolation, "its own fault"), "n2"},
		{dberr.New(dberr.NoLeader, "election"), "n3"},
		{notLeader, "n1"},
		{dberr.New(dberr.ConnectionFailure, "broke"), "n2"},
		{byNow, "n2"},
	} {
		r.updateHint(d, r.chooseNode(d), c.err)
		if got := r.chooseNode(d); got != c.want {
			t.Errorf("step %d, after %v: %s, want %s", i, c.err, got, c.want)
		}
	}
}

// Large keys or rows for one shard are sent in several adjacent parts. An item that exceeds the
// part size gets a part of its own.
func TestSplitBySize(t *testing.T) {
	var ks []plan.Key
	for i := range 5 {
		ks = append(ks, plan.Key{VShard: uint16(i % 2 * 300), Key: make([]byte, partBytes/2)})
	}
	ks = append(ks, plan.Key{VShard: 1, Key: make([]byte, 3*partBytes)}, plan.Key{VShard: 2, Key: []byte{1}})
	parts, err := Split(four(), &plan.PointGet{Keys: ks}, nil)
	if err != nil {
		t.Fatal(err)
	}
	var got [][2]int
	for _, p := range parts {
		got = append(got, [2]int{int(p.VShard), len(p.Op.(*plan.PointGet).Keys)})
	}
	if want := [][2]int{{0, 2}, {0, 1}, {1, 1}, {2, 1}, {300, 2}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if by := ByShard(parts); len(by) != 2 || len(by[0]) != 4 || len(by[1]) != 1 {
		t.Errorf("by shard there are %d lists", len(by))
	}
	one := &plan.BatchInsert{Write: plan.Write{Rows: []plan.Row{{Tuple: make([]byte, 2*partBytes)}}}}
	if parts, err = Split(four(), one, nil); err != nil || len(parts) != 1 || parts[0].Op != plan.Op(one) {
		t.Errorf("one row became %v, %v", parts, err)
	}
}
