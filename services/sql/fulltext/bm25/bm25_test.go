package bm25

import (
	"fmt"
	"math"
	"reflect"
	"strings"
	"testing"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/fulltext"
)

func parse(t *testing.T, config, text string) (*Query, error) {
	t.Helper()
	c, err := fulltext.ConfigNamed(config)
	if err != nil {
		t.Fatal(err)
	}
	return Parse(c, text)
}

func describe(q *Query) string {
	var clauses []string
	for _, c := range q.Clauses {
		var words []string
		for _, w := range c.Words {
			words = append(words, strings.TrimSuffix(fmt.Sprintf("%s@%d", w.Text, w.Offset), "@0"))
		}
		clauses = append(clauses, [...]string{"", "+", "-"}[c.Presence]+strings.Join(words, ",")+[...]string{"", "*", "~"}[c.Form])
	}
	return strings.Join(clauses, " ")
}

func TestParse(t *testing.T) {
	for _, c := range []struct{ config, text, want string }{
		{"english", `Raft "log indexes" -paxos +leaders`, "raft log,index@1 -paxo +leader"},
		{"english", `"state of the art"`, "state,art@3"},
		{"english", `Running* databse~ the*`, "running,run* databse,databs~ the*"},
		{"english", `the +of "" - + * ~ "`, ""},
		{"english", `logs log "log`, "log"},
		{"english", `-"two words"next`, "-two,word@1 next"},
		{"english", `(replic*`, "replic*"},
		{"multi", `東京大学 +東京都`, "東京 京大 大学 +東京,京都@1"},
		{"multi", `CAFÉ*`, "cafe*"},
		{"multi", "\u200d*", ""},
	} {
		q, err := parse(t, c.config, c.text)
		if err != nil || describe(q) != c.want {
			t.Errorf("%s: got %s, %v, want %s", c.text, describe(q), err, c.want)
			continue
		}
		encoded := q.Encode()
		if again, err := Decode(encoded); err != nil || len(q.Clauses) > 0 && !reflect.DeepEqual(again, q) {
			t.Errorf("%s is decoded as %v, %v", c.text, again, err)
		}
		for n := range len(encoded) {
			if _, err := Decode(encoded[:n]); err == nil {
				t.Errorf("%s: %d of %d bytes were decoded", c.text, n, len(encoded))
			}
		}
	}
}

func TestLimits(t *testing.T) {
	numbered := func(format string, n int) (text string) {
		for i := range n {
			text += fmt.Sprintf(format, i)
		}
		return text
	}
	for _, c := range []struct{ within, beyond string }{
		{strings.Repeat(" ", maxQueryBytes), strings.Repeat(" ", maxQueryBytes+1)},
		{numbered("w%d ", maxWords), numbered("w%d ", maxWords+1)},
		{`"` + numbered("w%d ", maxWords), `"` + numbered("w%d ", maxWords+1)},
		{numbered("w%d* ", maxExpanded), numbered("w%d~ ", maxExpanded+1)},
	} {
		q, err := parse(t, "simple", c.within)
		if err == nil {
			_, err = Decode(q.Encode())
		}
		if err != nil {
			t.Errorf("%.20s: %v", c.within, err)
		}
		if _, err := parse(t, "simple", c.beyond); dberr.CodeOf(err) != dberr.ProgramLimitExceeded {
			t.Errorf("%.20s: got %v, want an exceeded limit", c.beyond, err)
		}
	}
}

func TestWithinOneEdit(t *testing.T) {
	for pair, want := range map[[2]string]bool{
		{"raft", "raft"}: true, {"raft", "rift"}: true, {"raft", "rafts"}: true, {"raft", "aft"}: true, {"raft", "rfat"}: true,
		{"raft", "ratf"}: true, {"größe", "große"}: true, {"äb", "bä"}: true, {"", "é"}: true, {"", ""}: true,
		{"raft", "rifts"}: false, {"raft", "ra"}: false, {"raft", "fart"}: false, {"", "ab"}: false, {"äö", "öü"}: false,
	} {
		if withinOneEdit(pair[0], pair[1]) != want || withinOneEdit(pair[1], pair[0]) != want {
			t.Errorf("%q: want %v", pair, want)
		}
	}
}

func TestScore(t *testing.T) {
	// Each clause is in 10 of 100 texts, whose mean length is twice that of this one.
	idf := math.Log(1 + 90.5/10.5)
	once, twice := idf*2.2/(1+0.75), idf*2*2.2/(2+0.75)
	for query, want := range map[string]float64{
		"raft": once, "log": twice, "raft log paxos": once + twice, `"raft log"`: once, `"log raft"`: 0, "+paxos raft": 0,
		"raft -index": 0, "raft -paxos": once, "-paxos": 0, "lo*": twice, "rfat~": once, `"log and the log"`: once,
	} {
		q, _ := parse(t, "english", query)
		q.SetWeights([]int64{100, 800, 10, 10, 10})
		var text Text
		text.Analyze(q.Config, "The Raft log and the log index")
		if got, err := text.Score(t.Context(), q); err != nil || math.Abs(got-want) > 1e-12 {
			t.Errorf("%s: got %v, %v, want %v", query, got, err, want)
		}
	}
}

func TestLongTextsAreScoredInPortions(t *testing.T) {
	q, _ := parse(t, "simple", `"a b c"`)
	q.SetWeights([]int64{100, 800, 10})
	var text Text
	text.Analyze(q.Config, strings.Repeat("a b c ", longText))
	want := ClauseScore(q.Clauses[0].Weight, longText, q.LengthPenalty(3*longText))
	if got, err := text.Score(t.Context(), q); got != want || err != nil {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
}
