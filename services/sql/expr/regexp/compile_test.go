package regexp

import (
	"context"
	"reflect"
	"strings"
	"testing"
	"time"

	"nodedb.internal/services/sql/expr/fn"
)

// A search that resumes in the middle of a text still sees the context of each match.
func TestStepsSeeTheirContext(t *testing.T) {
	text := strings.Repeat("ab, a b;\näb a\n\n", 8)
	for _, src := range []string{`^a`, `b$`, `\ya`, `a\y`, `\y`, `\Ya`, `^`, `$`, `^a|b`, `(a)?\y`, `a*\y`, `^.*$`, `\yä?b`, `b+?\y`, `\Aa`, `\n$`} {
		for _, lines := range []bool{false, true} {
			p, err := Compile(src, Flags{Lines: lines})
			if err != nil {
				t.Fatal(err)
			}
			if !p.contextual {
				t.Errorf("%s was not recognized as contextual", src)
			}
			all, err := p.findAll(&fn.Ctx{}, text, 0, -1)
			if err != nil {
				t.Fatal(err)
			}
			var got [][]int
			for i, m := range all {
				if i == 0 || m[1] > all[i-1][1] { // Go omits an empty match right after another
					got = append(got, m)
				}
			}
			want := p.FindAllStringSubmatchIndex(text, -1)
			if !reflect.DeepEqual(got, want) {
				t.Errorf("%s, lines %t: %d matches, want %d", src, lines, len(got), len(want))
			}
		}
	}
}

// A canceled search returns in a fraction of the time of a full search.
func TestSearchesEndWithTheExecution(t *testing.T) {
	text := strings.Repeat("word ", 1<<18)
	p, err := Compile(`\yw`, Flags{})
	if err != nil {
		t.Fatal(err)
	}
	start := time.Now()
	if _, err := p.findAll(&fn.Ctx{}, text, 0, -1); err != nil {
		t.Fatal(err)
	}
	whole := time.Since(start)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	start = time.Now()
	if _, err := p.findAll(&fn.Ctx{Context: ctx}, text, 0, -1); err == nil {
		t.Error("a canceled search returned no error")
	}
	if took := time.Since(start); took > whole/4 {
		t.Errorf("canceled after %v of %v", took, whole)
	}
}
