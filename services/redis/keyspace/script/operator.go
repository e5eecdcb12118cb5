package script

import (
	"math"
	"strings"
)

// site is the source location of an operation, for error messages.
type site struct {
	line     int
	operands [2]origin
}

// origin describes the source of a value in an error message, for example local 'x'.
type origin struct{ kind, name string }

func (m *machine) wrongType(s *site, operand int, verb string, v value) {
	what := "a " + typeName(v) + " value"
	if o := s.operands[operand]; o.kind != "" {
		what = o.kind + " '" + o.name + "' (" + what + ")"
	}
	m.failAt(s.line, "attempt to "+verb+" "+what)
}

func metatable(v value) *table {
	switch v := v.(type) {
	case *table:
		return v.meta
	case string:
		return stringMeta
	}
	return nil
}

func metamethod(v, event value) value {
	if meta := metatable(v); meta != nil {
		return meta.get(event)
	}
	return nil
}

// maxChain limits the length of an __index or __newindex chain.
const maxChain = 100

func (m *machine) indexValue(v, key value, s *site) value {
	for range maxChain {
		t, ok := v.(*table)
		if m.spendOnValue(key); ok {
			if found := t.get(key); found != nil || t.meta == nil {
				return found
			}
		}
		handler := metamethod(v, "__index")
		switch handler.(type) {
		case nil:
			if !ok {
				m.wrongType(s, 0, "index", v)
			}
			return nil
		case *function:
			return m.callForValue(s.line, handler, v, key)
		}
		v = handler
	}
	m.failAt(s.line, "loop in gettable")
	return nil
}

func (m *machine) setIndex(v, key, to value, s *site) {
	for range maxChain {
		t, ok := v.(*table)
		if !ok {
			m.wrongType(s, 0, "index", v)
		}
		handler := metamethod(v, "__newindex")
		if handler == nil || t.frozen || t.get(key) != nil {
			m.rawSet(t, key, to, s.line)
			return
		}
		m.spendOnValue(key)
		if _, ok := handler.(*function); ok {
			m.callForValue(s.line, handler, v, key, to)
			return
		}
		v = handler
	}
	m.failAt(s.line, "loop in settable")
}

// callEitherMetamethod calls the metamethod of the first operand that has it.
func (m *machine) callEitherMetamethod(event, a, b value, s *site) (value, bool) {
	handler := metamethod(a, event)
	if handler == nil {
		if handler = metamethod(b, event); handler == nil {
			return nil, false
		}
	}
	return m.callForValue(s.line, handler, a, b), true
}

// negate is the operator of unary minus.
const negate = 'n'

var arithmeticEvents = map[byte]value{'+': "__add", '-': "__sub", '*': "__mul", '/': "__div", '%': "__mod", '^': "__pow", negate: "__unm"}

func calculate(op byte, a, b float64) float64 {
	switch op {
	case '+':
		return a + b
	case '-':
		return a - b
	case '*':
		return a * b
	case '/':
		return a / b
	case '%':
		return a - float64(math.Floor(a/b)*b) // the conversion prevents a fused multiply-add
	case '^':
		return power(a, b)
	}
	return -a
}

func power(a, b float64) float64 {
	if a == 10 && b == math.Trunc(b) && math.Abs(b) < 32 {
		return math.Pow10(int(b)) // math.Pow would round more than once
	}
	return math.Pow(a, b)
}

func (m *machine) evalArithmetic(op byte, a, b value, s *site) value {
	x, okA := m.asNumber(a)
	y, okB := m.asNumber(b)
	if okA && okB {
		return numberValue(calculate(op, x, y))
	}
	v, ok := m.callEitherMetamethod(arithmeticEvents[op], a, b, s)
	if !ok && okA {
		m.wrongType(s, 1, "perform arithmetic on", b)
	} else if !ok {
		m.wrongType(s, 0, "perform arithmetic on", a)
	}
	return v
}

// callSharedMetamethod calls a metamethod that the operands have in common.
func (m *machine) callSharedMetamethod(event, a, b value, line int) (result, ok bool) {
	handler := metamethod(a, event)
	if m.spendOnValue(handler); handler == nil || handler != metamethod(b, event) {
		return false, false
	}
	return truthy(m.callForValue(line, handler, a, b)), true
}

func (m *machine) equal(a, b value, line int) bool {
	if m.spendOnValue(a); a == b {
		return true
	}
	if t, ok := a.(*table); !ok || t.meta == nil {
		return false
	}
	result, _ := m.callSharedMetamethod("__eq", a, b, line)
	return result
}

// less evaluates a < b, or a <= b if orEqual is set.
func (m *machine) less(a, b value, orEqual bool, line int) bool {
	switch x := a.(type) {
	case float64:
		if y, ok := b.(float64); ok {
			return x < y || orEqual && x == y
		}
	case string:
		if y, ok := b.(string); ok {
			m.spendOnValue(a)
			return x < y || orEqual && x == y
		}
	}
	if orEqual {
		if result, ok := m.callSharedMetamethod("__le", a, b, line); ok {
			return result
		}
		if result, ok := m.callSharedMetamethod("__lt", b, a, line); ok {
			return !result
		}
	} else if result, ok := m.callSharedMetamethod("__lt", a, b, line); ok {
		return result
	}
	if typeName(a) == typeName(b) {
		m.failAt(line, "attempt to compare two "+typeName(a)+" values")
	}
	m.failAt(line, "attempt to compare "+typeName(a)+" with "+typeName(b))
	return false
}

func isText(v value) bool {
	switch v.(type) {
	case string, float64:
		return true
	}
	return false
}

// concat pops the values starting at stack index at and concatenates them from the right. sites has
// one entry per operator.
func (m *machine) concat(at int, sites []site) value {
	for last := len(m.stack) - 1; last > at; last = len(m.stack) - 1 {
		m.safePoint(4)
		first := last + 1
		for first > at && isText(m.stack[first-1]) {
			first--
		}
		if first < last {
			m.stack = append(m.stack[:first], m.joinStrings(m.stack[first:]))
			continue
		}
		a, b, s := m.stack[last-1], m.stack[last], &sites[last-1-at]
		v, ok := m.callEitherMetamethod("__concat", a, b, s)
		if !ok && isText(a) {
			m.wrongType(s, 1, "concatenate", b)
		} else if !ok {
			m.wrongType(s, 0, "concatenate", a)
		}
		m.stack = append(m.stack[:last-1], v)
	}
	return m.popResult(at)
}

// joinStrings concatenates strings and numbers.
func (m *machine) joinStrings(parts []value) value {
	var digits [24]byte
	size := 0
	for _, v := range parts {
		if s, ok := v.(string); ok {
			size += len(s)
		} else {
			size += len(digits)
		}
	}
	m.chargeGrowth(0, size)
	var b strings.Builder
	b.Grow(size)
	for _, v := range parts {
		if s, ok := v.(string); ok {
			b.WriteString(s)
		} else {
			b.Write(appendNumber(digits[:0], v.(float64), 14))
		}
	}
	return b.String()
}
