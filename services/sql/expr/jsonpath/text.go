package jsonpath

import (
	"strconv"
	"strings"

	"nodedb.internal/services/sql/value"
)

// String returns the path as PostgreSQL shows it: keys in quotes, parentheses
// where the operators need them.
func (p *jsonPathExpr) String() string {
	var b strings.Builder
	if p.strict {
		b.WriteString("strict ")
	}
	p.root.writeText(&b, true)
	return b.String()
}

// pathSigns holds the symbols of the binary and unary operators.
var pathSigns = map[pathOp]string{
	pathAdd: "+", pathSub: "-", pathMul: "*", pathDiv: "/", pathMod: "%", pathPlus: "+", pathMinus: "-",
	pathAnd: "&&", pathOr: "||", pathEQ: "==", pathNE: "!=", pathLT: "<", pathLE: "<=", pathGT: ">", pathGE: ">=",
	pathStarts: "starts with",
}

// priority returns the step's operator precedence.
func (s *pathStep) priority() int {
	switch s.op {
	case pathOr:
		return 0
	case pathAnd:
		return 1
	case pathEQ, pathNE, pathLT, pathLE, pathGT, pathGE, pathStarts:
		return 2
	case pathAdd, pathSub:
		return 3
	case pathMul, pathDiv, pathMod:
		return 4
	case pathPlus, pathMinus:
		return 5
	}
	return 6
}

func (s *pathStep) isAccessor() bool { return s.op >= pathKey && s.op <= pathMethod }

// writeText prints a step, preceded by the steps that it is applied to. If parens is set, a leading
// operator expression is parenthesized.
func (s *pathStep) writeText(b *strings.Builder, parens bool) {
	var chain []*pathStep
	for ; s.isAccessor(); s = s.x {
		chain = append(chain, s)
	}
	s.writeHead(b, parens, len(chain) > 0)
	for i := len(chain) - 1; i >= 0; i-- {
		chain[i].writeAccessor(b)
	}
}

// writeOperand writes an operand of s.
func (s *pathStep) writeOperand(b *strings.Builder, x *pathStep) {
	head := x
	for head.isAccessor() {
		head = head.x
	}
	x.writeText(b, head.priority() <= s.priority())
}

func (s *pathStep) writeHead(b *strings.Builder, parens, accessed bool) {
	switch s.op {
	case pathRoot:
		b.WriteByte('$')
		return
	case pathCurrent:
		b.WriteByte('@')
		return
	case pathLast:
		b.WriteString("last")
		return
	case pathVar:
		b.WriteString("$" + quoteJSON(s.name))
		return
	case pathExists:
		b.WriteString("exists (")
		s.x.writeText(b, false)
		b.WriteByte(')')
		return
	case pathNot:
		b.WriteString("!(")
		s.x.writeText(b, false)
		b.WriteByte(')')
		return
	case pathIsUnknown:
		b.WriteByte('(')
		s.x.writeText(b, false)
		b.WriteString(") is unknown")
		return
	case pathLiteral:
		parens = accessed && rootNode(s.lit).Kind() == value.NodeNumber
	}
	if parens {
		b.WriteByte('(')
		defer b.WriteByte(')')
	}
	switch s.op {
	case pathLiteral:
		b.WriteString(value.TextOf(s.lit, nil))
	case pathLike:
		s.writeOperand(b, s.x)
		b.WriteString(" like_regex " + quoteJSON(s.lit.Str()))
		if s.name != "" {
			b.WriteString(` flag "`)
			for _, c := range "ismxq" {
				if strings.ContainsRune(s.name, c) {
					b.WriteRune(c)
				}
			}
			b.WriteByte('"')
		}
	case pathPlus, pathMinus:
		b.WriteString(pathSigns[s.op])
		s.writeOperand(b, s.x)
	default:
		s.writeOperand(b, s.x)
		b.WriteString(" " + pathSigns[s.op] + " ")
		s.writeOperand(b, s.y)
	}
}

func (s *pathStep) writeAccessor(b *strings.Builder) {
	switch s.op {
	case pathKey:
		b.WriteString("." + quoteJSON(s.name))
	case pathAnyKey:
		b.WriteString(".*")
	case pathAnyElem:
		b.WriteString("[*]")
	case pathMethod:
		b.WriteString("." + s.name + "()")
	case pathFilter:
		b.WriteString("?(")
		s.y.writeText(b, false)
		b.WriteByte(')')
	case pathAnyLevel:
		b.WriteString(".**")
		if s.from == 0 && s.upto == -1 {
			return
		}
		b.WriteString("{" + pathLevel(s.from))
		if s.upto != s.from {
			b.WriteString(" to " + pathLevel(s.upto))
		}
		b.WriteByte('}')
	case pathSubscript:
		b.WriteByte('[')
		for i, r := range s.subs {
			if i > 0 {
				b.WriteByte(',')
			}
			r.from.writeText(b, false)
			if r.to != nil {
				b.WriteString(" to ")
				r.to.writeText(b, false)
			}
		}
		b.WriteByte(']')
	}
}

func pathLevel(n int) string {
	if n == -1 {
		return "last"
	}
	return strconv.Itoa(n)
}

func quoteJSON(s string) string { return value.TextOf(jsonString(s), nil) }

// ParseText parses the text form of a value of type to. It validates jsonpath values itself,
// because package value does not know their syntax.
func ParseText(to value.Type, s string, env *value.Env) (value.Value, error) {
	if to.Kind == value.JSONPath {
		p, err := parseJSONPath(s)
		if err != nil {
			return null, err
		}
		s = p.String()
	}
	return value.Parse(to, s, env)
}
