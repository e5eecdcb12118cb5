package script

import (
	"strconv"
	"strings"
)

func baseLibrary() fields {
	nextPair, nextItem := &function{name: "next", native: next}, &function{name: "ipairs", native: nextItem}
	return fields{
		"_VERSION": "Lua 5.1", "next": nextPair,
		"assert": assert, "error": luaError, "pcall": pcall, "xpcall": xpcall, "select": luaSelect, "unpack": unpack,
		"tonumber": tonumber, "tostring": tostring, "getmetatable": getmetatable, "setmetatable": setmetatable,
		"loadstring": loadstring, "collectgarbage": collectgarbage,
		"gcinfo":   func(c call) { c.push(integerValue(c.used >> 10)) },
		"type":     func(c call) { c.push(typeName(c.requiredArg(0))) },
		"pairs":    func(c call) { c.pushAll(nextPair, c.tableArg(0), nil) },
		"ipairs":   func(c call) { c.pushAll(nextItem, c.tableArg(0), integerValue(0)) },
		"rawequal": func(c call) { c.spendOnValue(c.requiredArg(0)); c.push(c.requiredArg(0) == c.requiredArg(1)) },
		"rawget":   func(c call) { c.spendOnValue(c.arg(1)); c.push(c.tableArg(0).get(c.requiredArg(1))) },
		"rawset":   func(c call) { c.rawSet(c.tableArg(0), c.requiredArg(1), c.requiredArg(2), 0); c.push(c.args[0]) },
	}
}

func next(c call) {
	t, key, position := c.tableArg(0), c.arg(1), 0
	if c.spendOnValue(key); key != nil {
		if position = arrayIndex(key, len(t.array)) + 1; position == 0 {
			if position = len(t.array) + t.find(key) + 1; position == len(t.array) {
				c.failAt(0, "invalid key to 'next'")
			}
		}
	}
	if key, v, _ := c.pairFrom(t, position); key != nil {
		c.pushAll(key, v)
	} else {
		c.push(nil)
	}
}

func nextItem(c call) {
	i := c.integerArg(1) + 1
	if v := c.tableArg(0).at(i); v != nil {
		c.pushAll(integerValue(i), v)
	}
}

func assert(c call) {
	if truthy(c.requiredArg(0)) {
		c.pushAll(c.args...)
	} else if c.arg(1) == nil {
		c.fail("assertion failed!")
	} else {
		c.fail("%s", c.stringArg(1))
	}
}

func luaError(c call) {
	v := c.arg(0)
	if line := c.callerLine(c.integerOr(1, 1)); line > 0 && isText(v) {
		v = c.joinStrings([]value{"user_script:", integerValue(line), ": ", v})
	}
	c.throw(v, 0)
}

// tryCall calls f and pushes true and its results, or false if it fails.
func (c call) tryCall(f value, args []value) *thrown {
	c.pushAll(true, f)
	at := len(c.stack) - 1
	c.pushAll(args...)
	e := c.callProtected(at)
	c.stack[at-1] = e == nil
	return e
}

func pcall(c call) {
	e := c.tryCall(c.requiredArg(0), c.args[1:])
	if e == nil {
		return
	}
	// Scripts written before Redis 7 expect a command's error to be a string.
	if t, ok := e.value.(*table); ok && isText(t.get("err")) {
		e.value = t.get("err")
	}
	c.push(e.value)
}

func xpcall(c call) {
	handler := c.requiredArg(1)
	if e := c.tryCall(c.args[0], nil); e != nil {
		at := len(c.stack)
		if c.pushAll(handler, e.value); c.callProtected(at) != nil {
			c.push("error in error handling")
		}
		c.resizeStack(at + 1)
	}
}

func luaSelect(c call) {
	if s, ok := c.arg(0).(string); ok && strings.HasPrefix(s, "#") {
		c.push(integerValue(len(c.args) - 1))
		return
	}
	i := c.integerArg(0)
	if i < 0 {
		i += len(c.args)
	}
	c.checkArg(i >= 1, 0, "index out of range")
	c.pushAll(c.args[min(i, len(c.args)):]...)
}

func unpack(c call) {
	t := c.tableArg(0)
	first, last := c.integerOr(1, 1), c.integerOr(2, t.length())
	if last-first+1+len(c.args) > maxResults {
		c.fail("too many results to unpack")
	}
	c.spendSteps(max(last-first, 0))
	for i := first; i <= last; i++ {
		c.push(t.at(i))
	}
}

func tonumber(c call) {
	base := c.integerOr(1, 10)
	if base == 10 {
		if f, ok := c.asNumber(c.requiredArg(0)); ok {
			c.push(numberValue(f))
		} else {
			c.push(nil)
		}
		return
	}
	s, negative := strings.CutPrefix(strings.ToLower(strings.Trim(c.stringArg(0), spaces)), "-")
	c.checkArg(base >= 2 && base <= 36, 1, "base out of range")
	if s = strings.TrimPrefix(s, "+"); base == 16 {
		s = strings.TrimPrefix(s, "0x")
	}
	switch n, err := strconv.ParseUint(s, base, 64); {
	case err != nil && n == 0:
		c.push(nil)
	case negative && err == nil:
		c.push(float64(-n))
	default:
		c.push(float64(n))
	}
}

func tostring(c call) {
	if handler := metamethod(c.requiredArg(0), "__tostring"); handler != nil {
		c.push(c.callForValue(0, handler, c.args[0]))
	} else {
		c.push(rawToString(c.args[0]))
	}
}

func getmetatable(c call) {
	if shown := metamethod(c.requiredArg(0), "__metatable"); shown != nil {
		c.push(shown)
	} else if meta := metatable(c.args[0]); meta != nil {
		c.push(meta)
	} else {
		c.push(nil)
	}
}

func setmetatable(c call) {
	t := c.tableArg(0)
	meta, ok := c.arg(1).(*table)
	c.checkArg(ok || len(c.args) > 1 && c.args[1] == nil, 1, "nil or table expected")
	if metamethod(t, "__metatable") != nil {
		c.fail("cannot change a protected metatable")
	}
	if t.frozen {
		c.failAt(0, errReadOnly)
	}
	t.meta = meta
	c.push(t)
}

func loadstring(c call) {
	source := c.stringArg(0)
	c.spendSteps(stepsPerClockCheck)
	f, err := compile([]byte(source), "[string]")
	if err != nil {
		c.pushAll(nil, err.Error())
		return
	}
	c.chargeMemory(f.proto.chunk.size)
	c.push(f)
}

// collectgarbage does not affect Go's garbage collector.
func collectgarbage(c call) {
	switch c.arg(0) {
	case "count":
		c.push(float64(c.used) / 1024)
	case "step":
		c.push(true)
	default:
		c.push(integerValue(0))
	}
}
