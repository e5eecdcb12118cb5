package jsonpath

import (
	"strconv"
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

// parseAccessors parses a primary and the accessors that follow it.
func (k *pathParser) parseAccessors() (*pathStep, error) {
	x, err := k.parsePrimary()
	for err == nil {
		k.skipSpace()
		rest := k.in[k.i:]
		switch {
		case strings.HasPrefix(rest, ".**"):
			k.i += 3
			x, err = k.parseLevels(x)
		case strings.HasPrefix(rest, "."):
			k.i++
			x, err = k.parseMember(x)
		case strings.HasPrefix(rest, "["):
			k.i++
			x, err = k.parseSubscripts(x)
		case strings.HasPrefix(rest, "?"):
			k.i++
			x, err = k.parseFilter(x)
		default:
			return x, nil
		}
	}
	return nil, err
}

func (k *pathParser) parseLevels(x *pathStep) (*pathStep, error) {
	s := &pathStep{op: pathAnyLevel, x: x, upto: -1}
	if !k.accept("{") {
		return s, nil
	}
	level := func() (int, error) {
		if k.accept("last") {
			return -1, nil
		}
		k.skipSpace()
		start := k.i
		for k.i < len(k.in) && k.in[k.i] >= '0' && k.in[k.i] <= '9' {
			k.i++
		}
		n, err := strconv.Atoi(k.in[start:k.i])
		if err != nil {
			return 0, k.syntaxError()
		}
		return n, nil
	}
	var err error
	if s.from, err = level(); err != nil {
		return nil, err
	}
	s.upto = s.from
	if k.accept("to") {
		if s.upto, err = level(); err != nil {
			return nil, err
		}
	}
	if !k.accept("}") {
		return nil, k.syntaxError()
	}
	return s, nil
}

var pathMethods = map[string]bool{"type": true, "size": true, "double": true, "ceiling": true, "floor": true, "abs": true, "keyvalue": true, "datetime": true}

func (k *pathParser) parseMember(x *pathStep) (*pathStep, error) {
	k.skipSpace()
	if k.i < len(k.in) && k.in[k.i] == '*' {
		k.i++
		return &pathStep{op: pathAnyKey, x: x}, nil
	}
	if k.i < len(k.in) && k.in[k.i] == '"' {
		key, err := k.parseString()
		return &pathStep{op: pathKey, name: key, x: x}, err
	}
	w, err := k.unquotedKey()
	if err != nil {
		return nil, err
	}
	if pathMethods[w] && k.accept("(") {
		if w == "datetime" {
			return nil, dberr.New(dberr.FeatureNotSupported, "jsonpath item method .datetime() is not supported")
		}
		if !k.accept(")") {
			return nil, k.syntaxError()
		}
		return &pathStep{op: pathMethod, name: w, x: x}, nil
	}
	return &pathStep{op: pathKey, name: w, x: x}, nil
}

func (k *pathParser) parseSubscripts(x *pathStep) (*pathStep, error) {
	if k.accept("*") {
		if !k.accept("]") {
			return nil, k.syntaxError()
		}
		return &pathStep{op: pathAnyElem, x: x}, nil
	}
	s := &pathStep{op: pathSubscript, x: x}
	k.subs++
	defer func() { k.subs-- }()
	for {
		var r pathRange
		var err error
		if r.from, err = k.parseSum(); err != nil {
			return nil, err
		}
		if k.accept("to") {
			if r.to, err = k.parseSum(); err != nil {
				return nil, err
			}
		}
		s.subs = append(s.subs, r)
		if k.accept("]") {
			return s, nil
		}
		if !k.accept(",") {
			return nil, k.syntaxError()
		}
	}
}

func (k *pathParser) parseFilter(x *pathStep) (*pathStep, error) {
	if !k.accept("(") {
		return nil, k.syntaxError()
	}
	k.inner++
	defer func() { k.inner-- }()
	y, err := k.parseOr()
	if err != nil {
		return nil, err
	}
	if !y.isPredicate() || !k.accept(")") {
		return nil, k.syntaxError()
	}
	return &pathStep{op: pathFilter, x: x, y: y}, nil
}

func (k *pathParser) parsePrimary() (*pathStep, error) {
	k.skipSpace()
	if k.i >= len(k.in) {
		return nil, k.syntaxError()
	}
	switch c := k.in[k.i]; {
	case c == '$':
		k.i++
		if k.i < len(k.in) && k.in[k.i] == '"' {
			name, err := k.parseString()
			return &pathStep{op: pathVar, name: name}, err
		}
		if k.i < len(k.in) && !isSpace(k.in[k.i]) {
			if w := k.peekWord(); w != "" {
				k.i += len(w)
				return &pathStep{op: pathVar, name: w}, nil
			}
		}
		return &pathStep{op: pathRoot}, nil
	case c == '@':
		if k.inner == 0 {
			return nil, dberr.New(dberr.SyntaxError, "@ is not allowed in root expressions")
		}
		k.i++
		return &pathStep{op: pathCurrent}, nil
	case c == '(':
		return k.parseGroup()
	case c == '"':
		s, err := k.parseString()
		return &pathStep{op: pathLiteral, lit: jsonString(s)}, err
	case c >= '0' && c <= '9' || c == '.':
		return k.parseNumber()
	}
	return k.parseKeyword()
}

func (k *pathParser) parseGroup() (*pathStep, error) {
	k.i++
	x, err := k.parseOr()
	if err != nil {
		return nil, err
	}
	if !k.accept(")") {
		return nil, k.syntaxError()
	}
	if x.isPredicate() && k.accept("is") {
		if !k.accept("unknown") {
			return nil, k.syntaxError()
		}
		return &pathStep{op: pathIsUnknown, x: x}, nil
	}
	return x, nil
}

func (k *pathParser) parseKeyword() (*pathStep, error) {
	switch w := k.peekWord(); w {
	case "true", "false", "null":
		k.i += len(w)
		v, err := value.ParseJSON(w)
		return &pathStep{op: pathLiteral, lit: v}, err
	case "last":
		if k.subs == 0 {
			return nil, dberr.New(dberr.SyntaxError, "LAST is allowed only in array subscripts")
		}
		k.i += len(w)
		return &pathStep{op: pathLast}, nil
	case "exists":
		k.i += len(w)
		if !k.accept("(") {
			return nil, k.syntaxError()
		}
		x, err := k.parseSum()
		if err != nil {
			return nil, err
		}
		if !k.accept(")") {
			return nil, k.syntaxError()
		}
		return &pathStep{op: pathExists, x: x}, nil
	}
	return nil, k.syntaxError()
}
