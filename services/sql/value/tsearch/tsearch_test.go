package tsearch

import (
	"math/rand/v2"
	"strings"
	"testing"

	"nodedb.internal/services/base/bytereader"
	"nodedb.internal/services/base/dberr"
)

func must[T Vector | Query](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// Stored rows and keys hold these bytes.
func TestPackedFormsArePermanent(t *testing.T) {
	const vector = "\x00\x00\x00\x0f\x00\x00\x00\x02\x00a\x00\xff\xfe\xff\xf8\x01b\x00\x00\x00\x40\x01\x00\x00\x78\x01"
	if got := must(ParseVector("b a:1A")); got != vector {
		t.Errorf("got %q, want %q", got, vector)
	}
	const query = "\x00\x00\x00\x04\x00\x00\x00\x04" + "\xfb\xfe\xff\xf1A\x10\xf9b\x00\xffhHACa\x00\xff\xfd" +
		"\x04\x00\x00\x02\x00\x00\x00\x03\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x0f\x00\x14\x00\x01\x00\x00\x00\x16"
	if got := must(ParseQuery("a:*B <2> !b")); got != query {
		t.Errorf("got %q, want %q", got, query)
	}
}

// corrupt returns a copy of b with a few changed bytes, and sometimes without its end.
func corrupt(random *rand.Rand, b []byte) []byte {
	b = append([]byte(nil), b...)
	for range random.IntN(3) {
		b[random.IntN(len(b))] = []byte{0, 1, 2, 4, 0xff, byte(random.Uint32())}[random.IntN(6)]
	}
	if random.IntN(8) == 0 {
		b = b[:random.IntN(len(b))]
	}
	return b
}

// Whatever passes validation or decoding must be usable, and must survive a trip through text.
func TestUntrustedBytes(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	vector, query := must(ParseVector("a:1,2B bc é:16383A")), must(ParseQuery("a:*A & !(b <2> é | c)"))
	accepted := 0
	checkVector := func(v Vector) {
		accepted++
		if text := string(v.AppendText(nil)); string(must(ParseVector(text)).AppendText(nil)) != text {
			t.Fatalf("%q is printed as %s", v, text)
		}
	}
	checkQuery := func(q Query) {
		accepted++
		if text := string(q.AppendText(nil)); string(must(ParseQuery(text)).AppendText(nil)) != text {
			t.Fatalf("%q is printed as %s", q, text)
		}
	}
	const rounds = 4000
	for range rounds {
		if v := Vector(corrupt(random, []byte(vector))); v.Valid() {
			checkVector(v)
		}
		if q := Query(corrupt(random, []byte(query))); q.Valid() {
			checkQuery(q)
		}
		r := bytereader.New(corrupt(random, vector.AppendBinary(nil)))
		if v, err := ReadVector(&r); err == nil {
			checkVector(v)
		}
		r = bytereader.New(corrupt(random, query.AppendBinary(nil)))
		if q, err := ReadQuery(&r); err == nil {
			checkQuery(q)
		}
	}
	if accepted < rounds || accepted > 3*rounds {
		t.Errorf("%d of %d inputs were accepted", accepted, 4*rounds)
	}
}

func TestOversizedQueriesAreRefused(t *testing.T) {
	for name, text := range map[string]string{
		"parentheses": strings.Repeat("(", 1<<20), "negations": strings.Repeat("!", 1<<20) + "a",
		"operands": strings.Repeat("a&", MaxItems/2) + "a", "bytes": strings.Repeat(strings.Repeat("x", 2000)+"|", 600) + "a",
	} {
		if _, err := ParseQuery(text); err == nil || dberr.From(err).Code != dberr.ProgramLimitExceeded {
			t.Errorf("%s: got %.100v", name, err)
		}
	}
	if q := must(ParseQuery(strings.Repeat("a&", MaxItems/2-1) + "a")); !q.Valid() {
		t.Error("the largest query is not valid")
	}
	if q := must(ParseQuery(strings.Repeat("!", MaxItems-1) + "a")); !q.Valid() {
		t.Error("the deepest query is not valid")
	}
}
