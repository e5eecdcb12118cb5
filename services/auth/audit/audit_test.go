package audit

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"nodedb.internal/services/base/dberr"
)

// chain returns the entries numbered first to last of a log in which entry n has the text text(n).
func chain(first, last uint64, text func(n uint64) string) (log []*Entry) {
	var hash string
	for n := uint64(1); n <= last; n++ {
		e := &Entry{Number: n, First: min(n, first), Text: text(n), Previous: hash}
		e.Hash = e.Sum()
		log, hash = append(log, e), e.Hash
	}
	return log[first-1:]
}

func TestVerifyFindsWhatWasDoneToALog(t *testing.T) {
	plain := func(n uint64) string { return fmt.Sprint("event ", n) }
	whole := chain(1, 9, plain)
	head := func(n int) Head { return Head{uint64(n), whole[n-1].Hash} }
	with := func(f func(log []*Entry) []*Entry) []*Entry { return f(chain(3, 9, plain)) }
	sound := with(slices.Clone)
	at := func(n int) Head { return Head{uint64(n), chain(3, 9, plain)[n-3].Hash} }
	for _, x := range []struct {
		name    string
		log     []*Entry
		earlier Head
		want    string
	}{
		{"empty", nil, Head{}, ""},
		{"whole", whole, head(4), ""},
		{"cut by retention", sound, at(9), ""},
		{"cut by retention just behind the head", sound, Head{2, sound[0].Previous}, ""},
		{"changed", with(func(l []*Entry) []*Entry { l[2].Text = "x"; return l }), Head{}, "entry 5 was changed"},
		{"changed with its hash", with(func(l []*Entry) []*Entry { l[2].Text = "x"; l[2].Hash = l[2].Sum(); return l }), Head{}, "entry 6 does not follow"},
		{"removed", with(func(l []*Entry) []*Entry { return slices.Delete(l, 2, 3) }), Head{}, "entry 5 was removed"},
		{"the oldest removed", sound[2:], Head{}, "entries 3 to 4 were removed"},
		{"the newest removed", sound[:5], at(9), "entries 8 to 9 were removed"},
		{"the newest missed by the server", append(sound[:6:6], &Entry{Number: 9}), Head{}, "entry 9 was removed"},
		{"all removed", nil, at(9), "entries 1 to 9 were removed"},
		{"inserted", with(func(l []*Entry) []*Entry {
			e := &Entry{Number: 5, First: 3, Text: "x", Previous: l[2].Hash}
			e.Hash = e.Sum()
			return slices.Insert(l, 3, e)
		}), Head{}, "changed or inserted"},
		{"regenerated", chain(3, 9, func(n uint64) string { return plain(n / 2) }), at(7), "the entries up to 7 do not match the given head"},
	} {
		got, err := Verify(x.log, x.earlier)
		if x.want == "" && (err != nil || len(x.log) > 0 && got != Head{9, x.log[len(x.log)-1].Hash}) ||
			x.want != "" && (!errors.Is(err, dberr.DataCorrupted) || !strings.Contains(err.Error(), x.want)) {
			t.Errorf("%s: got %v, %v; want %q", x.name, got, err, x.want)
		}
	}
	if _, err := Verify(sound, head(1)); !errors.Is(err, dberr.ObjectNotInPrerequisiteState) {
		t.Errorf("a head that retention has passed: got %v", err)
	}
}

func TestHeadsAreReadAsTheyArePrinted(t *testing.T) {
	for _, h := range []Head{{}, {7, strings.Repeat("ab", 32)}} {
		if got, err := ParseHead(h.String()); got != h || err != nil {
			t.Errorf("%v: got %v, %v", h, got, err)
		}
	}
	for _, s := range []string{"", "7", "7:ab", "x:" + strings.Repeat("ab", 32), "7:" + strings.Repeat("zz", 32)} {
		if _, err := ParseHead(s); err == nil {
			t.Errorf("%q was accepted", s)
		}
	}
}

func TestOutcomesFollowEndings(t *testing.T) {
	story := []struct {
		Event
		want Outcome
	}{
		{Event{}, Done},
		{Event{Txn: "a", Step: 1, Jobs: []uint64{1}}, Done},
		{Event{Jobs: []uint64{1}, Ends: Done}, ""},
		{Event{Txn: "a", Step: 2}, RolledBack},
		{Event{Txn: "b", Step: 1}, RolledBack},
		{Event{Txn: "a", Step: 1, Ends: RolledBack}, ""},
		{Event{Txn: "a", Step: 3, Jobs: []uint64{2}}, RolledBack},
		{Event{Jobs: []uint64{2}, Ends: RolledBack}, ""},
		{Event{Txn: "a", Step: 4}, Done},
		{Event{Txn: "a", Ends: Done}, ""},
		{Event{Txn: "b", Ends: RolledBack}, ""},
		{Event{Txn: "c", Step: 1}, Open},
		{Event{Jobs: []uint64{3}}, Open},
		{Event{Reads: true}, Read},
	}
	var o Outcomes
	for i, x := range slices.Backward(story) {
		if got := o.Of((&Entry{Text: x.Text()}).Event()); got != x.want {
			t.Errorf("event %d: got %q, want %q", i, got, x.want)
		}
	}
}

func TestAnEntryIsBounded(t *testing.T) {
	long := strings.Repeat("é", 1<<16)
	if n := len(Event{User: long, Statement: long, Actions: slices.Repeat([]string{long}, 1000)}.Text()); n > 16<<10 {
		t.Errorf("it has %d bytes", n)
	}
}
