// Package golden lets the tests of values compare with answers that PostgreSQL gave.
package golden

import (
	"os"
	"strings"
	"testing"

	"nodedb.internal/services/base/dberr"
)

// Run reads rows of a file in testdata: answers of PostgreSQL 15, one case a
// line, tab-separated, the answer last: a value's text, <NULL>, or
// "ERROR sqlstate message". run computes ours.
func Run(t *testing.T, file string, run func(c []string) (string, error)) {
	t.Helper()
	data, err := os.ReadFile("testdata/" + file)
	if err != nil {
		t.Fatal(err)
	}
	n, bad := 0, 0
	for line := range strings.Lines(string(data)) {
		c := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		for i := range c {
			c[i] = unescapeCopy(c[i])
		}
		want := c[len(c)-1]
		got, err := run(c[:len(c)-1])
		if err != nil {
			got = Describe(err)
		}
		n++
		if got != want {
			bad++
			if bad <= 70 {
				t.Errorf("%q:\n got %.200s\nwant %.200s", c[:len(c)-1], got, want)
			}
		}
	}
	if n == 0 {
		t.Fatal("no cases")
	}
	t.Logf("%d cases, %d differ", n, bad)
}

// Describe shows an error as the golden files do.
func Describe(err error) string {
	e := dberr.From(err)
	s := "ERROR " + e.Code.SQLState() + " " + e.Message
	if e.Detail != "" {
		s += " DETAIL " + e.Detail
	}
	return s
}

var copyEscapes = strings.NewReplacer(`\\`, `\`, `\t`, "\t", `\n`, "\n", `\r`, "\r")

func unescapeCopy(s string) string { return copyEscapes.Replace(s) }
