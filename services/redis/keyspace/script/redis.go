package script

import (
	"fmt"
	"strconv"
	"strings"

	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/resp"
)

func redisLibrary() fields {
	return fields{
		"REDIS_VERSION": "7.0.15", "REDIS_VERSION_NUM": float64(0x07000f),
		"LOG_DEBUG": 0.0, "LOG_VERBOSE": 1.0, "LOG_NOTICE": 2.0, "LOG_WARNING": 3.0,
		"REPL_NONE": 0.0, "REPL_AOF": 1.0, "REPL_SLAVE": 2.0, "REPL_REPLICA": 2.0, "REPL_ALL": 3.0,
		"call": redisCall, "error_reply": errorTable, "status_reply": statusTable, "sha1hex": redisSHA1,
		"log": redisLog, "setresp": setResp, "set_repl": setRepl,
		"pcall":              func(c call) { v, _ := c.runRedisCommand(); c.push(v) },
		"replicate_commands": func(c call) { c.push(true) },
		"breakpoint":         func(c call) { c.push(false) },
		"debug":              func(call) {},
		"acl_check_cmd":      func(c call) { c.throwRedisError("redis.acl_check_cmd() is not supported") },
	}
}

// throwRedisError raises an error in the form that a failed Redis command has.
func (c call) throwRedisError(text string) { c.throw(c.newSingleFieldTable("err", "ERR "+text), 0) }

func redisCall(c call) {
	v, ok := c.runRedisCommand()
	if !ok {
		c.throw(v, 0)
	}
	c.push(v)
}

// runRedisCommand executes the Redis command in the arguments and returns its reply. ok is false for an
// error reply.
func (c call) runRedisCommand() (v value, ok bool) {
	args, refusal := c.commandArgs()
	if refusal != "" {
		return c.newSingleFieldTable("err", refusal), false
	}
	w := c.w
	at, v3 := len(w.Buf), w.V3
	w.V3 = c.v3
	goesOn := c.do(args)
	if w.V3 = v3; !goesOn {
		c.abortScript(ErrStopped)
	}
	c.checkLimits() // a command can take any amount of time, so check the clock
	reply := w.Buf[at:]
	v, _ = c.fromReply(reply)
	w.Buf = w.Buf[:at]
	return v, reply[0] != '-'
}

var errLongCommand = fmt.Sprintf("ERR a command may have at most %d MiB", keyspace.MaxValue>>20)

func (c call) commandArgs() (args [][]byte, refusal string) {
	if len(c.args) == 0 {
		return nil, "ERR Please specify at least one argument for this redis lib call"
	}
	m := c.machine
	m.args, m.buf = m.args[:0], m.buf[:0]
	for _, v := range c.args {
		at := len(m.buf)
		switch v := v.(type) {
		case string:
			if at+len(v) > keyspace.MaxValue {
				return nil, errLongCommand
			}
			m.buf = append(m.buf, v...)
		case float64:
			m.buf = appendNumber(m.buf, v, 17)
		default:
			return nil, "ERR Lua redis lib command arguments must be strings or integers"
		}
		m.args = append(m.args, m.buf[at:])
	}
	// Rebuild the slices, because the buffer may have moved. It must not be nil, because commands
	// may treat a nil argument as missing.
	rest := append(m.buf, 0)
	m.buf = rest
	for i, a := range m.args {
		m.args[i], rest = rest[:len(a):len(a)], rest[len(a):]
	}
	return m.args, ""
}

// fromReply converts the first reply in b to a Lua value. The recursion is shallow, because replies
// nest only a few levels.
func (m *machine) fromReply(b []byte) (v value, rest []byte) {
	t, rest, err := resp.Next(b)
	if err != nil {
		panic(err)
	}
	switch t.Kind {
	case '$':
		return m.newString(t.Text), rest
	case ':':
		return numberValue(float64(t.N)), rest
	case '+':
		return m.newSingleFieldTable("ok", m.newString(t.Text)), rest
	case '-', '!':
		e := m.newSingleFieldTable("err", m.newString(t.Text))
		e.set("ignore_error_stats_update", true)
		return e, rest
	case '#':
		return string(t.Text) == "t", rest
	case ',':
		f, _ := strconv.ParseFloat(string(t.Text), 64)
		return m.newSingleFieldTable("double", f), rest
	case '(':
		return m.newSingleFieldTable("big_number", m.newString(t.Text)), rest
	case '=':
		text := m.newSingleFieldTable("string", m.newString(t.Text[4:]))
		text.set("format", string(t.Text[:3]))
		return m.newSingleFieldTable("verbatim_string", text), rest
	case '%', '~':
		return m.fromUnordered(t, rest)
	case '_':
		if m.v3 {
			return nil, rest
		}
		return false, rest
	}
	items := m.newTable(int(t.N))
	for range t.N {
		v, rest = m.fromReply(rest)
		items.array = append(items.array, v)
	}
	return items, rest
}

func (m *machine) fromUnordered(t resp.Token, rest []byte) (value, []byte) {
	all, kind := m.newTable(0), "set"
	if t.Kind == '%' {
		t.N, kind = t.N/2, "map"
	}
	for range t.N {
		var key, v value = nil, true
		if key, rest = m.fromReply(rest); t.Kind == '%' {
			v, rest = m.fromReply(rest)
		}
		m.chargeMemory(all.set(key, v))
	}
	return m.newSingleFieldTable(kind, all), rest
}

// writeReply writes a script's return value as a reply.
func (m *machine) writeReply(v value, nesting int) {
	w := m.w
	if m.spendSteps(4); w.Full() {
		return
	}
	switch x := v.(type) {
	case string:
		m.spendOnValue(v)
		w.String(x)
	case float64:
		w.Int(truncateToInt(x))
	case bool:
		if m.v3 {
			w.Bool(x)
		} else if x {
			w.Int(1)
		} else {
			w.Null()
		}
	case *table:
		if nesting == maxNesting {
			w.Error("ERR reached lua stack limit")
		} else if len(x.entries) == 0 || !m.replyLine(x) && !m.replyUnordered(x, nesting) {
			m.replyArray(x, nesting)
		}
	default:
		w.Null()
	}
}

func (m *machine) replyArray(t *table, nesting int) {
	n := 0
	for t.at(n+1) != nil {
		n++
	}
	m.w.Array(n)
	for i := range n {
		m.writeReply(t.at(i+1), nesting+1)
	}
}

var oneLine = strings.NewReplacer("\r", " ", "\n", " ")

// replyLine writes a table that represents a scalar reply, and returns false for any other table.
func (m *machine) replyLine(t *table) bool {
	w := m.w
	if s, ok := t.get("err").(string); ok {
		w.Error(strings.Trim(untilZero(s), "\r\n"))
	} else if s, ok := t.get("ok").(string); ok {
		w.Status(untilZero(s))
	} else if f, ok := t.get("double").(float64); ok {
		w.Double(f)
	} else if s, ok := t.get("big_number").(string); ok && w.V3 {
		w.Buf = append(append(append(w.Buf, '('), oneLine.Replace(s)...), '\r', '\n')
	} else if ok {
		w.String(oneLine.Replace(s))
	} else if text, ok := t.get("verbatim_string").(*table); ok {
		format, hasFormat := text.get("format").(string)
		s, hasString := text.get("string").(string)
		if !hasFormat || !hasString {
			return false
		}
		w.Verbatim(oneLine.Replace(format[:min(len(format), 3)] + "   ")[:3], s)
	} else {
		return false
	}
	m.checkLimits()
	return true
}

// replyUnordered writes a table that represents a map or a set, and returns false for any other
// table.
func (m *machine) replyUnordered(t *table, nesting int) bool {
	all, isMap := t.get("map").(*table)
	if !isMap {
		if all, _ = t.get("set").(*table); all == nil {
			return false
		}
	}
	if n := m.countPairs(all); isMap {
		m.w.Map(n)
	} else {
		m.w.Set(n)
	}
	for key, v := range m.pairs(all) {
		if m.writeReply(key, nesting+1); isMap {
			m.writeReply(v, nesting+1)
		}
	}
	return true
}

func (m *machine) countPairs(t *table) (n int) {
	for range m.pairs(t) {
		n++
	}
	return n
}

const errReplyArgs = "ERR wrong number or type of arguments"

func errorTable(c call) {
	s, ok := c.arg(0).(string)
	if !ok || len(c.args) != 1 {
		s = errReplyArgs
	}
	if s = strings.TrimPrefix(untilZero(s), "-"); !strings.Contains(s, " ") {
		s = "ERR " + s
	}
	c.push(c.newSingleFieldTable("err", c.copySubstring(strings.TrimRight(s, "\r\n"))))
	c.spendOnValue(c.arg(0))
}

func statusTable(c call) {
	if _, ok := c.arg(0).(string); ok && len(c.args) == 1 {
		c.push(c.newSingleFieldTable("ok", c.args[0]))
	} else {
		c.push(c.newSingleFieldTable("err", errReplyArgs))
	}
}

func redisSHA1(c call) {
	if len(c.args) != 1 {
		c.throwRedisError("wrong number of arguments")
	}
	s, _ := asString(c.args[0])
	c.spendSteps(32 + len(s))
	c.push(sha1hex([]byte(s)))
}

// redisLog only validates its arguments, because users must not write to the server's log.
func redisLog(c call) {
	switch level, ok := c.asNumber(c.arg(0)); {
	case len(c.args) < 2:
		c.throwRedisError("redis.log() requires two arguments or more.")
	case !ok:
		c.throwRedisError("First argument must be a number (log level).")
	case level <= -1 || level >= 4:
		c.throwRedisError("Invalid debug level.")
	}
}

func setResp(c call) {
	switch version, _ := c.asNumber(c.arg(0)); {
	case len(c.args) != 1:
		c.throwRedisError("redis.setresp() requires one argument.")
	case version != 2 && version != 3:
		c.throwRedisError("RESP version must be 2 or 3.")
	default:
		c.v3 = version == 3
	}
}

// setRepl only validates its argument, because every write is replicated.
func setRepl(c call) {
	if flags, _ := c.asNumber(c.arg(0)); len(c.args) != 1 {
		c.throwRedisError("redis.set_repl() requires two arguments.")
	} else if truncateToInt(flags)&^3 != 0 {
		c.throwRedisError("Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.")
	}
}
