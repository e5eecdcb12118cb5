package rpcclient

import (
	"errors"
	"strings"
	"testing"
)

// Parts arrive in order, buffered parts arrive with the final response, and none is delivered after
// a rejected part.
func TestTail(t *testing.T) {
	large := strings.Repeat("x", tailBytes+1)
	for _, c := range []struct {
		holds             bool
		parts, sent, late []string
	}{
		{true, []string{"a", "b"}, nil, []string{"a", "b"}},
		{false, []string{"a", "b"}, []string{"a", "b"}, nil},
		{true, []string{"a", large, "b"}, []string{"a", large}, []string{"b"}},
		{true, []string{"a", "b", "c", "d", "e", "f"}, []string{"a", "b", "c", "d", "e"}, []string{"f"}},
	} {
		var sent, late []string
		x := tail{holds: c.holds, send: func(b []byte) error { sent = append(sent, string(b)); return nil }}
		for _, p := range c.parts {
			if err := x.addPart([]byte(p)); err != nil {
				t.Fatal(err)
			}
		}
		full := errors.New("full")
		answer, refused, err := takeTail(x.encodeResponse([]byte("reply")), func(b []byte) error {
			if late = append(late, string(b)); string(b) == "b" {
				return full
			}
			return nil
		})
		if string(answer) != "reply" || err != nil {
			t.Errorf("got answer %q, %v", answer, err)
		}
		if strings.Join(sent, ",") != strings.Join(c.sent, ",") || strings.Join(late, ",") != strings.Join(c.late, ",") {
			t.Errorf("%.20q: %.20q went ahead and %.20q with the answer, want %.20q and %.20q", c.parts, sent, late, c.sent, c.late)
		}
		if want := len(late) > 0 && late[len(late)-1] == "b"; (refused == full) != want {
			t.Errorf("%.20q: refused with %v", c.parts, refused)
		}
	}
}
