package shell

import (
	"reflect"
	"strings"
	"testing"
)

func TestStatementsAreCutAtTheirSemicolons(t *testing.T) {
	for _, tc := range []struct {
		about string
		text  string
		want  []string
		rest  string
	}{
		{"two plain ones", "SELECT 1; SELECT 2;", []string{"SELECT 1", "SELECT 2"}, ""},
		{"the last without its semicolon", "SELECT 1;\nSELECT 2", []string{"SELECT 1"}, "SELECT 2"},
		{"in a string", "SELECT ';''; ' ; x", []string{"SELECT ';''; '"}, "x"},
		{"a backslash is plain in a string", `SELECT '\'; x`, []string{`SELECT '\'`}, "x"},
		{"a backslash escapes in E''", `SELECT E'\';'; x`, []string{`SELECT E'\';'`}, "x"},
		{"a name that ends in e", `SELECT name'\'; x`, []string{`SELECT name'\'`}, "x"},
		{"in a quoted name", `SELECT ";"";"; x`, []string{`SELECT ";"";"`}, "x"},
		{"in dollar quotes", "SELECT $$;$a$;$$, $tag$ ; $$ ; $tag$; x", []string{"SELECT $$;$a$;$$, $tag$ ; $$ ; $tag$"}, "x"},
		{"parameters are no quotes", "SELECT $1, $2; x", []string{"SELECT $1, $2"}, "x"},
		{"a dollar within a name", "SELECT a$b; SELECT c$d; x", []string{"SELECT a$b", "SELECT c$d"}, "x"},
		{"in a line comment", "SELECT 1 -- ; here\n, 2; x", []string{"SELECT 1 -- ; here\n, 2"}, "x"},
		{"in nested comments", "SELECT /* ; /* ; */ ; */ 1; x", []string{"SELECT /* ; /* ; */ ; */ 1"}, "x"},
		{"in parentheses", "CREATE RULE r DO (a; b); x", []string{"CREATE RULE r DO (a; b)"}, "x"},
		{"parentheses out of balance", "SELECT 1); x", []string{"SELECT 1)"}, "x"},
		{"comments alone", "-- nothing\n/* here */ ", nil, ""},
		{"an open string", "SELECT 'abc; def", nil, "SELECT 'abc; def"},
		{"an empty one", ";;", []string{"", ""}, ""},
	} {
		t.Run(tc.about, func(t *testing.T) {
			// Feed the text both whole and byte by byte, because input may be split anywhere.
			for _, pieces := range [][]string{{tc.text}, strings.Split(tc.text, "")} {
				var s splitter
				var got []string
				for _, p := range pieces {
					s.add(p)
					if len(pieces) == 1 {
						for stmt, ok := s.next(); ok; stmt, ok = s.next() {
							got = append(got, stmt)
						}
					}
				}
				if len(pieces) > 1 {
					for stmt, ok := s.next(); ok; stmt, ok = s.next() {
						got = append(got, stmt)
					}
				}
				rest := s.remainingText()
				if !reflect.DeepEqual(got, tc.want) || rest != tc.rest {
					t.Errorf("got %q, rest %q; want %q, %q", got, rest, tc.want, tc.rest)
				}
			}
		})
	}
}

func TestEnterSendsWhatIsComplete(t *testing.T) {
	for line, want := range map[string]bool{
		"": true, "SELECT 1;": true, "SELECT 1": false, "SELECT 1; SELECT 2": false, "SELECT 1; -- done": true,
		`\d t`: true, "SELECT ';": false, "quit": true, "EXIT": true, "-- comment": true,
	} {
		if got := isCompleteInput(line); got != want {
			t.Errorf("complete(%q) = %v, want %v", line, got, want)
		}
	}
}

func FuzzSplit(f *testing.F) {
	for _, s := range []string{"SELECT ';';", "E'\\';", "$a$;$a$;", "/*/**/*/;", "--\n;", "((;"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, text string) {
		var s splitter
		s.add(text)
		n := 0
		for _, ok := s.next(); ok; _, ok = s.next() {
			if n++; n > len(text) {
				t.Fatalf("more statements than bytes in %q", text)
			}
		}
		s.remainingText()
	})
}
