package wire

import (
	"bytes"
	"slices"
	"testing"
)

func TestAnswerHasItsParts(t *testing.T) {
	parts := [][]byte{[]byte("columns"), {}, bytes.Repeat([]byte("row"), 100)}
	b := AppendResponse([]byte("x"), parts, []byte("reply"))[1:]
	got, answer, err := DecodeResponse(b)
	if err != nil || string(answer) != "reply" || !slices.EqualFunc(got, parts, bytes.Equal) {
		t.Errorf("got %q, %q, %v", got, answer, err)
	}
	for n := range len(b) - len("reply") {
		if _, _, err := DecodeResponse(b[:n]); err == nil {
			t.Errorf("%d bytes of %d are an answer", n, len(b))
		}
	}
}

func FuzzAnswer(f *testing.F) {
	f.Add(AppendResponse(nil, [][]byte{{1}, {2, 3}}, []byte{4}))
	f.Fuzz(func(t *testing.T, b []byte) {
		parts, answer, err := DecodeResponse(b)
		if err != nil {
			return
		}
		again, rest, err := DecodeResponse(AppendResponse(nil, parts, answer))
		if err != nil || !bytes.Equal(rest, answer) || !slices.EqualFunc(again, parts, bytes.Equal) {
			t.Fatalf("%x becomes %x and %x, %v", b, again, rest, err)
		}
	})
}
