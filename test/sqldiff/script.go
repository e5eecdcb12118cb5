package sqldiff

import (
	"fmt"
	"os"
	"strings"

	"nodedb.internal/services/sql/sqlword"
)

// Statement is one statement of a script, which is sent to both servers.
//
// A script is SQL. A statement ends with a semicolon at the end of a line that is not in the
// $$ body of a CREATE or DO. Lines that begin with "--!" control how the next statement is run:
//
//	--! ties                  rows that tie in the ORDER BY may come in any order
//	--! bind int4=5 text='a b' =7 date=NULL
//	                          parameters, as type=value; extended protocol only
//	--! multi                 the following lines up to "--! end" are one message
//	--! simple                simple protocol only
//	--! cleanup               compare only the error status, because the dropped
//	                          object exists on only one server
//
// COPY ... FROM STDIN reads the following lines, up to "\.".
type Statement struct {
	File   string
	Line   int
	SQL    string
	Params []Param
	CopyIn []byte // nil if no COPY data follows
	Ties   bool
	Clean  bool
	Only   bool // simple protocol only
}

// Param is a statement parameter in text form.
type Param struct {
	Type string // the name in pgtype; empty if unspecified
	Text string
	Null bool
}

// Runs reports whether s can be run in mode m.
func (s *Statement) Runs(m Mode) bool {
	if m == Simple {
		return s.Params == nil
	}
	return !s.Only
}

// ReadScript reads the statements of a file.
func ReadScript(path string) ([]*Statement, error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return ParseScript(path, string(b))
}

// ParseScript parses the statements in text. path is used only in messages.
func ParseScript(path, text string) ([]*Statement, error) {
	var out []*Statement
	var sql strings.Builder
	next := &Statement{File: path}
	multi := false
	finish := func() {
		next.SQL = strings.TrimRight(sql.String(), "\n")
		out = append(out, next)
		sql.Reset()
		next = &Statement{File: path}
	}
	lines := strings.Split(text, "\n")
	for i := 0; i < len(lines); i++ {
		line := lines[i]
		if strings.HasPrefix(line, "--!") {
			directive, rest, _ := strings.Cut(strings.TrimSpace(line[3:]), " ")
			switch directive {
			case "ties":
				next.Ties = true
			case "cleanup":
				next.Clean = true
			case "simple":
				next.Only = true
			case "bind":
				p, err := parseParams(rest)
				if err != nil {
					return nil, fmt.Errorf("%s:%d: %w", path, i+1, err)
				}
				next.Params = p
			case "multi":
				multi = true
			case "end":
				multi = false
				finish()
			default:
				return nil, fmt.Errorf("%s:%d: directive %q is unknown", path, i+1, directive)
			}
			continue
		}
		if sql.Len() == 0 && (strings.TrimSpace(line) == "" || strings.HasPrefix(line, "--")) {
			continue
		}
		if sql.Len() == 0 {
			next.Line = i + 1
		}
		sql.WriteString(line + "\n")
		if multi || !strings.HasSuffix(strings.TrimRight(line, " "), ";") || endsInBody(sql.String()) {
			continue
		}
		upper := strings.ToUpper(sql.String())
		if strings.HasPrefix(upper, "COPY") && strings.Contains(upper, "FROM STDIN") {
			data := []byte{}
			for i++; i < len(lines) && lines[i] != `\.`; i++ {
				data = append(append(data, lines[i]...), '\n')
			}
			next.CopyIn = data
		}
		finish()
	}
	if strings.TrimSpace(sql.String()) != "" {
		return nil, fmt.Errorf("%s: the last statement has no semicolon", path)
	}
	return out, nil
}

// parseParams parses type=value words. A value is NULL, a word, or a single-quoted string.
func parseParams(s string) ([]Param, error) {
	out := []Param{}
	for s = strings.TrimSpace(s); s != ""; s = strings.TrimSpace(s) {
		typ, rest, ok := strings.Cut(s, "=")
		if !ok {
			return nil, fmt.Errorf("parameter %q has no =", s)
		}
		p := Param{Type: typ}
		if strings.HasPrefix(rest, "'") {
			end := strings.Index(rest[1:], "'")
			if end < 0 {
				return nil, fmt.Errorf("parameter %q is not closed", s)
			}
			p.Text, s = rest[1:1+end], rest[end+2:]
		} else {
			p.Text, s, _ = strings.Cut(rest, " ")
			p.Null = p.Text == "NULL"
		}
		out = append(out, p)
	}
	return out, nil
}

// endsInBody reports whether the text of a CREATE or DO statement ends between $$ and $$.
func endsInBody(sql string) bool {
	word := sqlword.First(sql)
	return (word == "create" || word == "do") && strings.Count(sql, "$$")%2 == 1
}
