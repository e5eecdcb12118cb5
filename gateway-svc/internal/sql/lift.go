package sql

import "strconv"

const (
	maxLiftText = 512 // maximum length in bytes of a text whose constants are lifted
	maxLifted   = 16
)

// liftable marks the reserved keywords that may appear in a statement whose integers are replaced
// with parameters. It excludes clauses in which a constant means more than its value, such as ORDER
// BY 1.
var liftable = func() (in [len(keywords)]bool) {
	for _, k := range []kind{
		kwSelect, kwFrom, kwWhere, kwAnd, kwInsert, kwInto, kwValues, kwOn, kwConflict, kwDo, kwNothing,
		kwUpdate, kwSet, kwDelete, kwReturning, kwNull, kwTrue, kwFalse, kwDefault, kwCurrentTimestamp,
	} {
		in[k-firstKeyword] = true
	}
	return in
}()

// Lift replaces the integer constants of a simple statement with parameters, so that statements
// which differ only in those constants share one plan. It returns the new text and the constants.
// Their type is int4, or int8 if they do not fit. It returns false if there is nothing to replace,
// or if replacing could change the meaning of the statement.
func Lift(text string) (string, []int64, bool) {
	if len(text) > maxLiftText {
		return "", nil, false
	}
	l := lexer{text: text}
	var t token
	l.next(&t)
	insert := t.kind == kwInsert
	if !insert && t.kind != kwUpdate && t.kind != kwDelete && t.kind != kwSelect {
		return "", nil, false
	}
	buf := make([]byte, 0, len(text)+8)
	var ints []int64
	done := 0 // the number of bytes of text that have been copied to buf
	// A number after + or - is lifted only in a value that is written. In a condition, it may have
	// to match an index expression.
	written := insert || t.kind == kwUpdate
	sign := -1 // offset of a minus sign that belongs to the following number
	for before := t.kind; ; before = t.kind {
		l.next(&t)
		written = written && t.kind != kwWhere && t.kind != kwOn && t.kind != kwFrom
		switch {
		case t.kind == tEOF || t.kind == ';':
			if len(ints) == 0 || t.kind == ';' && !l.atEnd() {
				return "", nil, false
			}
			return string(append(buf, text[done:t.start]...)), ints, true
		case t.kind == tInt || t.kind == tNumeric:
			n, err := strconv.ParseInt(t.str, 10, 64)
			if err != nil || (before == '-' || before == '+') && !written || before == '-' && sign < 0 {
				continue
			}
			start := int(t.start)
			if before == '-' {
				n, start = -n, sign
			}
			if len(ints) == maxLifted {
				return "", nil, false
			}
			ints = append(ints, n)
			buf = append(append(buf, text[done:start]...), '$')
			buf = strconv.AppendInt(buf, int64(len(ints)), 10)
			done = int(t.end)
		case t.kind == '-':
			if sign = -1; before == '=' || before == '+' || before == ',' || before == '(' {
				sign = int(t.start)
			}
		case t.kind == kwValues:
			insert = false
		case t.kind == '(' && (before == tIdent || before == kwCurrentTimestamp || before.isKeyword() && before.class() == unreserved && before != kwConflict) && !insert:
			return "", nil, false // a function may require a constant argument
		case t.kind == tIdent, t.kind == tString, t.kind == '=', t.kind == '<', t.kind == '>', t.kind == tLessEquals,
			t.kind == tGreaterEquals, t.kind == tNotEquals, t.kind == ',', t.kind == '.', t.kind == '(', t.kind == ')',
			t.kind == '+', t.kind == '*':
		case t.kind.isKeyword() && (t.kind.class() == unreserved || liftable[t.kind-firstKeyword]):
		default:
			return "", nil, false
		}
	}
}

// atEnd reports whether only white space and comments remain.
func (l *lexer) atEnd() bool {
	var t token
	l.next(&t)
	return t.kind == tEOF
}
