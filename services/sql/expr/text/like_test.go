package text

import (
	"strings"
	"testing"

	"nodedb.internal/services/base/dberr"
)

func TestLikeLimitsBacktracking(t *testing.T) {
	s := strings.Repeat("a", 300_000)
	if _, err := matchLike(s, "%"+strings.Repeat("a_", 50_000)+"b%", false); dberr.CodeOf(err) != dberr.ProgramLimitExceeded {
		t.Errorf("got %v, want program_limit_exceeded", err)
	}
	if ok, err := matchLike(s+"b", "%a_b", false); !ok || err != nil {
		t.Errorf("a short pattern: got %v, %v, want a match", ok, err)
	}
}
