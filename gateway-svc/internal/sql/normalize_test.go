package sql

import "testing"

func TestConstantsAreTakenOut(t *testing.T) {
	for text, want := range map[string]string{
		"SELECT -1, a -2, $1, 1.5e3 /* c */,\n\tx'1f';": "SELECT $2, a -$3, $1, $4 , $5",
		`ALTER USER "A" PASSWORD $x$it's$x$`:            `ALTER USER "A" PASSWORD $1`,
		`ALTER USER a PASSWORD E'it\'s'`:                "ALTER USER a PASSWORD $1",
		"ALTER USER a PASSWORD 'cut sho":                "ALTER USER a PASSWORD",
		"":                                              "",
		`ALTER ROLE a PASSWORD "secret"`:                "ALTER ROLE a PASSWORD $1",
	} {
		if got := Normalize(text, 100); got != want || Fingerprint(text) != Fingerprint(want) {
			t.Errorf("%s: got %q, want %q and its fingerprint", text, got, want)
		}
	}
	if Fingerprint("SELECT a") == Fingerprint("SELECT b") {
		t.Error("names do not count")
	}
}
