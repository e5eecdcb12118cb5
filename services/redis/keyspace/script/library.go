package script

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// call is an invocation of a library function, which pushes its results. Arguments are numbered
// from 0.
type call struct {
	*machine
	self *function
	args []value
	// method is set for a call with colon syntax, whose first argument is not counted in error
	// messages.
	method bool
}

// fields holds the members of a library, each a value or a func(call).
type fields = map[string]any

// globals and stringMeta do not change after init.
var globals, stringMeta *table

func init() {
	text := newLibrary(stringLibrary())
	stringMeta = newLibrary(fields{"__index": text})
	all := baseLibrary()
	maps.Copy(all, fields{
		"string": text, "table": newLibrary(tableLibrary()), "math": newLibrary(mathLibrary()),
		"redis": newLibrary(redisLibrary()), "cjson": newLibrary(jsonLibrary()), "cmsgpack": newLibrary(msgpackLibrary()),
		"bit": newLibrary(bitLibrary()), "struct": newLibrary(structLibrary()),
	})
	globals = newLibrary(all)
	globals.set("_G", globals)
	globals.meta = newLibrary(fields{"__index": func(c call) { c.push(c.lookupGlobal(c.stringArg(1), c.callerLine(1))) }})
}

func newLibrary(all fields) *table {
	t := &table{frozen: true}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		v := all[name]
		if f, ok := v.(func(call)); ok {
			v = &function{name: name, native: f}
		}
		t.set(name, v)
	}
	return t
}

// callerLine returns the line of the call at the given level, or 0 if there is none. Level 1 is the
// call of the library function, level 2 is the call of its caller, and so on.
func (c call) callerLine(level int) int {
	if level < 1 || level > len(c.callers) {
		return 0
	}
	return c.callers[len(c.callers)-level]
}

func (c call) arg(i int) value {
	if i < len(c.args) {
		return c.args[i]
	}
	return nil
}

// checkArg raises an error about argument i if ok is false.
func (c call) checkArg(ok bool, i int, why string) {
	switch {
	case ok:
	case !c.method:
		c.fail("bad argument #%d to '%s' (%s)", i+1, c.self.name, why)
	case i == 0:
		c.fail("calling '%s' on bad self (%s)", c.self.name, why)
	default:
		c.fail("bad argument #%d to '%s' (%s)", i, c.self.name, why)
	}
}

func (c call) checkArgType(ok bool, i int, kind string) {
	if ok {
		return
	}
	got := "no value"
	if i < len(c.args) {
		got = typeName(c.args[i])
	}
	c.checkArg(false, i, fmt.Sprintf("%s expected, got %s", kind, got))
}

func (c call) requiredArg(i int) value {
	c.checkArg(i < len(c.args), i, "value expected")
	return c.args[i]
}

// stringArg returns argument i as a string, and counts the work of reading it once.
func (c call) stringArg(i int) string {
	s := c.peekStringArg(i)
	c.spendSteps(len(s) >> 4)
	return s
}

// peekStringArg is like text but counts no work, for callers that read only part of the string.
func (c call) peekStringArg(i int) string {
	s, ok := asString(c.arg(i))
	c.checkArgType(ok, i, "string")
	return s
}

func (c call) numberArg(i int) float64 {
	f, ok := c.asNumber(c.arg(i))
	c.checkArgType(ok, i, "number")
	return f
}

// integerArg returns argument i, clamped so that arithmetic on it cannot overflow.
func (c call) integerArg(i int) int {
	return int(max(-1<<53, min(truncateToInt(c.numberArg(i)), 1<<53)))
}

func (c call) integerOr(i, otherwise int) int {
	if c.arg(i) == nil {
		return otherwise
	}
	return c.integerArg(i)
}

func (c call) tableArg(i int) *table {
	t, ok := c.arg(i).(*table)
	c.checkArgType(ok, i, "table")
	return t
}

// pushAll pushes several results.
func (c call) pushAll(all ...value) { c.stack = append(c.stack, all...) }

// copySubstring copies a substring, which would otherwise keep the whole string alive without being counted.
func (m *machine) copySubstring(s string) value {
	m.chargeMemory(len(s))
	return strings.Clone(s)
}

func (m *machine) newString(b []byte) value {
	m.chargeGrowth(0, len(b))
	return string(b)
}

func (m *machine) newStringTable(all [][]byte) *table {
	t := m.newTable(len(all))
	for _, s := range all {
		t.array = append(t.array, m.newString(s))
	}
	return t
}
