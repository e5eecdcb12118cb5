package text

import (
	"strings"
	"unicode/utf8"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

// likeOp implements LIKE and its variants. fold is set for ILIKE, and bytes is set for bytea
// operands.
type likeOp struct{ negate, fold, bytes bool }

func (l likeOp) Match(s, pattern value.Value) (bool, error) {
	pred, err := l.Prepare(pattern)
	if err != nil {
		return false, err
	}
	return pred(s.Str())
}

// Prepare compiles a pattern into the cheapest function that matches it.
func (l likeOp) Prepare(pattern value.Value) (func(s string) (bool, error), error) {
	p := pattern.Str()
	if l.fold {
		p = strings.ToLower(p)
	}
	test := likeTest(p, l.bytes)
	return func(s string) (bool, error) {
		if l.fold {
			s = strings.ToLower(s)
		}
		ok, err := test(s)
		return ok != l.negate && err == nil, err
	}, nil
}

func errLikeEscape() error {
	return dberr.New(dberr.InvalidEscapeSequence, "LIKE pattern must not end with escape character")
}

func likeTest(p string, bytes bool) func(s string) (bool, error) {
	if !strings.ContainsAny(p, `_\`) {
		body := strings.Trim(p, "%")
		front, back := strings.HasPrefix(p, "%"), strings.HasSuffix(p, "%")
		if !strings.Contains(body, "%") {
			switch {
			case body == "" && front:
				return func(string) (bool, error) { return true, nil }
			case front && back:
				return func(s string) (bool, error) { return strings.Contains(s, body), nil }
			case front:
				return func(s string) (bool, error) { return strings.HasSuffix(s, body), nil }
			case back:
				return func(s string) (bool, error) { return strings.HasPrefix(s, body), nil }
			}
			return func(s string) (bool, error) { return s == body, nil }
		}
	}
	return func(s string) (bool, error) { return matchLike(s, p, bytes) }
}

// maxLikeSteps limits how many bytes one match may compare and then give up, to about a second of
// work. A match cannot be canceled while it runs.
const maxLikeSteps = 1 << 28

// matchLike matches s against p in time proportional to at most the product of their lengths. It
// backtracks only to the last %, because everything before it has already matched at the earliest
// possible position.
func matchLike(s, p string, bytes bool) (bool, error) {
	step := func(s string) int {
		if bytes || s[0] < utf8.RuneSelf {
			return 1
		}
		_, n := utf8.DecodeRuneInString(s)
		return n
	}
	i, j := 0, 0
	restI, restJ := -1, -1
	steps := maxLikeSteps + 2*len(s)
	for {
		if j < len(p) && p[j] == '%' {
			j++
			restI, restJ = i, j
			continue
		}
		if i == len(s) {
			break
		}
		ok := false
		switch {
		case j == len(p):
		case p[j] == '_':
			i += step(s[i:])
			j++
			ok = true
		case p[j] == '\\':
			if j+1 == len(p) {
				return false, errLikeEscape()
			}
			if p[j+1] == s[i] {
				i, j, ok = i+1, j+2, true
			}
		case p[j] == s[i]:
			i, j, ok = i+1, j+1, true
		}
		if ok {
			continue
		}
		if restI < 0 {
			return false, nil
		}
		if steps -= i - restI; steps < 0 {
			return false, dberr.New(dberr.ProgramLimitExceeded, "LIKE pattern is too expensive for a string of %d bytes", len(s)).
				WithHint("Shorten the parts of the pattern that follow a percent sign.")
		}
		restI += step(s[restI:])
		i, j = restI, restJ
	}
	for j < len(p) && p[j] == '%' {
		j++
	}
	return j == len(p), nil
}

// likeEscape rewrites a pattern with a custom escape character so that it uses backslash instead.
func likeEscape(pattern, esc value.Value) (value.Value, error) {
	p, e := pattern.Str(), esc.Str()
	kind := pattern.Kind()
	if e == `\` {
		return pattern, nil
	}
	if kind != value.Bytea && utf8.RuneCountInString(e) > 1 || kind == value.Bytea && len(e) > 1 {
		return null, dberr.New(dberr.InvalidEscapeSequence, "invalid escape string").
			WithHint("Escape string must be empty or one character.")
	}
	var b strings.Builder
	for i := 0; i < len(p); {
		switch {
		case e != "" && strings.HasPrefix(p[i:], e):
			i += len(e)
			b.WriteByte('\\')
			if i < len(p) {
				n := 1
				if kind != value.Bytea {
					_, n = utf8.DecodeRuneInString(p[i:])
				}
				b.WriteString(p[i : i+n])
				i += n
			}
		case p[i] == '\\':
			b.WriteString(`\\`)
			i++
		default:
			b.WriteByte(p[i])
			i++
		}
	}
	return value.NewString(kind, b.String()), nil
}
