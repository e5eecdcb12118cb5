// Package golden compares the results of value tests with results recorded from PostgreSQL.
package golden

import (
	"os"
	"strings"
	"testing"

	"nodedb.internal/services/base/dberr"
)

// Run checks every case in a testdata file of PostgreSQL 15 results. Each line is one case with
// tab-separated fields. The last field is the expected result: the text of a value, <NULL>, or
// "ERROR sqlstate message". The function run computes NodeDB's result from the other fields.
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

// Describe formats an error the way the golden files do.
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
