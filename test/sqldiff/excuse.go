package sqldiff

import (
	"fmt"
	"os"
	"regexp"
	"strings"
)

// Excuse describes a kind of statement that NodeDB currently rejects with feature_not_supported
// (0A000).
type Excuse struct {
	Line    int
	Pattern *regexp.Regexp // matches the statement, with white space collapsed to single spaces
	Reason  string
	Used    int
}

// unsupported is the SQLSTATE feature_not_supported, which an excuse can cover.
const unsupported = "0A000"

// ReadExcuses reads a file of "pattern => reason" lines. Lines that begin with # are comments.
func ReadExcuses(path string) ([]*Excuse, error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var out []*Excuse
	for i, line := range strings.Split(string(b), "\n") {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		pattern, reason, ok := strings.Cut(line, "=>")
		if !ok {
			return nil, fmt.Errorf("%s:%d: no reason", path, i+1)
		}
		re, err := regexp.Compile("(?is)" + strings.TrimSpace(pattern))
		if err != nil {
			return nil, fmt.Errorf("%s:%d: %w", path, i+1, err)
		}
		out = append(out, &Excuse{Line: i + 1, Pattern: re, Reason: strings.TrimSpace(reason)})
	}
	return out, nil
}

var space = regexp.MustCompile(`\s+`)

// applyExcuse reports whether an excuse covers NodeDB's answer to s, and counts that excuse as used.
func applyExcuse(excuses []*Excuse, s *Statement, got *Outcome) bool {
	if got.Err == nil || got.Err.Code != unsupported {
		return false
	}
	sql := space.ReplaceAllString(s.SQL, " ")
	for _, e := range excuses {
		if e.Pattern.MatchString(sql) {
			e.Used++
			return true
		}
	}
	return false
}
