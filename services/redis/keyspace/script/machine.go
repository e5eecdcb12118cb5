package script

import (
	"fmt"
	"slices"
	"time"
	"unsafe"

	"nodedb.internal/services/redis/resp"
)

// limits holds the limits at which a script is stopped and rolled back.
type limits struct {
	time, spent time.Duration
	// memory limits the bytes that the script can reach. Garbage may use the same amount again, and
	// a single string may use half.
	memory int
	afford AllowMemory
}

var usualLimits = limits{time: 5 * time.Second, memory: 128 << 20}

// A script that exceeds one of these limits gets an error that it can catch.
const (
	maxDepth   = 200_000 // Go stack frames of 100 to 300 bytes; see proto.height
	maxNatives = 200     // nested calls of library functions
	maxStack   = 1 << 20 // values
	maxResults = 8000    // results of unpack and similar functions
	maxNesting = 1000    // depth of syntax, replies and JSON
)

// Approximate sizes in bytes, including the allocation that an interface needs to hold a number or
// a string.
const (
	tableSize    = 96
	slotSize     = 32
	entrySize    = 128
	functionSize = 80
	cellSize     = 40
	frameSize    = 200
)

// machine runs one script at a time.
type machine struct {
	// stack holds the variables of all calls, and everything else that the script can reach. To be
	// counted, a value that is kept while other script code runs must be on the stack or included in
	// held.
	stack []value
	frame
	// callers holds the source line of each active call, or 0 for a call made by a library.
	callers        []int
	depth, natives int

	limits
	began time.Time
	fuel  int // work left until the next clock read
	// used is the last result of measure plus everything charged since. Memory is measured again
	// when used exceeds due.
	used, due, held int
	epoch           uint32
	// ended is the reason for a panic that stops the script and that pcall cannot catch.
	ended error

	w          *resp.Writer
	do         Do
	keys, argv *table
	v3         bool // redis.setresp
	json       jsonOptions
	seed       uint64 // state of math.random; 0 until first used
	args       [][]byte
	buf        []byte // backing memory of args
}

// frame is the active call of a Lua function.
type frame struct {
	cells   []*cell
	base    int // stack index of the function's variables
	varargs int // number of values before base that make up "..."
}

// thrown is the panic value of an error that pcall can catch.
type thrown struct {
	value value
	line  int
}

const stepsPerClockCheck = 2048

func (m *machine) beginScript(w *resp.Writer, do Do, l limits) {
	m.w, m.do, m.limits, m.json = w, do, l, usualJSON
	m.began, m.fuel, m.due = time.Now().Add(-l.spent), stepsPerClockCheck, l.memory/2
}

// reset clears the machine for reuse, keeping only small empty buffers.
func (m *machine) reset() {
	buf := m.buf[:0]
	if cap(buf) > 64<<10 {
		buf = nil
	}
	*m = machine{stack: resetSlice(m.stack), callers: resetSlice(m.callers), args: resetSlice(m.args), buf: buf}
}

func resetSlice[T any](s []T) []T {
	if cap(s) > 512 {
		return nil
	}
	clear(s[:cap(s)])
	return s[:0]
}

func (m *machine) abortScript(err error) {
	m.ended = err
	panic(err)
}

// spendSteps counts work, in steps of a few nanoseconds.
func (m *machine) spendSteps(steps int) {
	if m.fuel -= steps; m.fuel < 0 {
		m.checkLimits()
	}
}

func (m *machine) checkLimits() {
	if m.fuel = stepsPerClockCheck; time.Since(m.began) > m.time {
		m.abortScript(fmt.Errorf("ERR the script has run for more than %v, so it was stopped and rolled back", m.time))
	}
	if m.afford != nil && !m.afford(m.used+len(m.stack)*slotSize+m.depth*frameSize) {
		m.abortScript(ErrStopped)
	}
}

// spendOnValue counts the work of comparing or hashing a value.
func (m *machine) spendOnValue(v value) {
	if s, ok := v.(string); ok {
		m.spendSteps(len(s) >> 6)
	}
}

// chargeMemory accounts for memory before it is allocated.
func (m *machine) chargeMemory(bytes int) {
	if m.used += bytes; m.used > 2*m.memory {
		m.outOfMemory()
	}
	m.spendSteps(bytes >> 6)
}

func (m *machine) outOfMemory() {
	m.abortScript(fmt.Errorf("ERR the script needs more than %d MiB of memory, or %d for a string, so it was stopped and rolled back",
		m.memory>>20, m.memory>>21))
}

// chargeGrowth charges for adding more bytes to a string whose current length is has.
func (m *machine) chargeGrowth(has, more int) {
	if has+more > m.memory/2 {
		m.outOfMemory()
	}
	m.chargeMemory(more)
}

// appendCharged appends to a string under construction, and charges for it.
func (m *machine) appendCharged(dst []byte, s string) []byte {
	m.chargeGrowth(len(dst), len(s))
	return append(dst, s...)
}

// safePoint is like spend for a safe point, where everything that the script can reach is on the stack.
// It may measure memory.
func (m *machine) safePoint(steps int) {
	if m.spendSteps(steps); m.used > m.due {
		m.measureMemory()
	}
}

// measureMemory computes how much of the charged memory is still reachable.
func (m *machine) measureMemory() {
	clear(m.stack[len(m.stack):cap(m.stack)])
	m.epoch++
	c := census{epoch: m.epoch, size: m.held + len(m.stack)*slotSize, seen: map[unsafe.Pointer]bool{}}
	c.visitValue(m.keys)
	c.visitValue(m.argv)
	for _, v := range m.stack {
		c.visitValue(v)
	}
	for len(c.todo) > 0 {
		v := c.todo[len(c.todo)-1]
		c.todo = c.todo[:len(c.todo)-1]
		c.visitContents(v)
	}
	if c.size > m.memory {
		m.outOfMemory()
	}
	m.used, m.due = c.size, c.size+m.memory/2
	m.checkLimits()
}

// census adds up the sizes of values.
type census struct {
	epoch uint32
	size  int
	todo  []value
	seen  map[unsafe.Pointer]bool // long strings and chunks that were already counted
}

func (c *census) countOnce(p unsafe.Pointer, size int) {
	if !c.seen[p] {
		c.seen[p] = true
		c.size += size
	}
}

func (c *census) visitValue(v value) {
	switch x := v.(type) {
	case string: // no string shares memory with a different string
		if len(x) < 256 {
			c.size += len(x)
		} else {
			c.countOnce(unsafe.Pointer(unsafe.StringData(x)), len(x))
		}
	case *cell:
		c.visitValue(x.v)
	case *table:
		if x != nil && !x.frozen && x.mark != c.epoch {
			x.mark, c.todo = c.epoch, append(c.todo, v)
		}
	case *function:
		// Functions without upvalues may be shared with other scripts, so they must not be marked.
		if x.proto != nil {
			c.countOnce(unsafe.Pointer(x.proto.chunk), x.proto.chunk.size)
		}
		if len(x.cells) == 0 {
			c.size += functionSize
		} else if x.mark != c.epoch {
			x.mark, c.todo = c.epoch, append(c.todo, v)
		}
	}
}

func (c *census) visitContents(v value) {
	if f, ok := v.(*function); ok {
		c.size += functionSize + len(f.cells)*cellSize
		for _, cell := range f.cells {
			c.visitValue(cell.v)
		}
		return
	}
	t := v.(*table)
	c.size += tableSize + cap(t.array)*slotSize + len(t.entries)*entrySize
	c.visitValue(t.meta)
	for _, v := range t.array {
		c.visitValue(v)
	}
	for _, e := range t.entries {
		c.visitValue(e.key)
		c.visitValue(e.v)
	}
}

func (m *machine) push(v value) { m.stack = append(m.stack, v) }

// resizeStack truncates the stack, or extends it with nils.
func (m *machine) resizeStack(n int) {
	has := len(m.stack)
	if n > has {
		m.stack = slices.Grow(m.stack, n-has)
		clear(m.stack[has:n])
	}
	m.stack = m.stack[:n]
}

// popResult pops the values starting at stack index at, and returns the first.
func (m *machine) popResult(at int) (v value) {
	if len(m.stack) > at {
		v = m.stack[at]
	}
	m.stack = m.stack[:at]
	return v
}

// call calls the value at stack index at with the values above it as arguments, and replaces them
// all with the results.
func (m *machine) call(at int, s *site) {
	outer, depth := m.frame, m.depth
	m.callers = append(m.callers, s.line)
	for {
		f := m.resolveCallable(at, s)
		if m.safePoint(4); len(m.stack) > maxStack {
			m.failAt(s.line, "stack overflow")
		}
		if f.native != nil {
			m.callNative(f, at, s)
			break
		}
		if m.depth = depth + f.proto.height; m.depth > maxDepth {
			m.failAt(s.line, "stack overflow")
		}
		m.enterFrame(f, at)
		how := f.proto.body(m)
		m.stack = append(m.stack[:at], m.stack[m.base+f.proto.slots:]...)
		if how != tailCalls {
			break
		}
	}
	m.frame, m.depth, m.callers = outer, depth, m.callers[:len(m.callers)-1]
}

func (m *machine) resolveCallable(at int, s *site) *function {
	f, ok := m.stack[at].(*function)
	if !ok {
		if f, ok = metamethod(m.stack[at], "__call").(*function); !ok {
			m.wrongType(s, 0, "call", m.stack[at])
		}
		m.stack = slices.Insert(m.stack, at, value(f))
	}
	return f
}

func (m *machine) callNative(f *function, at int, s *site) {
	if m.natives++; m.natives > maxNatives {
		m.failAt(0, "C stack overflow")
	}
	top := len(m.stack)
	m.spendSteps(top - at)
	f.native(call{m, f, m.stack[at+1 : top : top], s.operands[0].kind == "method"})
	m.stack = append(m.stack[:at], m.stack[top:]...)
	m.natives--
}

// enterFrame sets up the frame for a call of f.
func (m *machine) enterFrame(f *function, at int) {
	p := f.proto
	m.frame = frame{cells: f.cells, base: at + 1}
	if extra := len(m.stack) - m.base - len(p.params); p.variadic && extra > 0 {
		m.base, m.varargs = len(m.stack), extra
		m.stack = append(m.stack, m.stack[at+1:at+1+len(p.params)]...)
	}
	m.resizeStack(m.base + p.slots)
	for _, v := range p.params {
		if v.captured {
			m.declareVariable(v, m.stack[m.base+v.slot])
		}
	}
	if p.arg != nil && p.spreads {
		m.declareVariable(p.arg, nil)
	} else if p.arg != nil {
		t := m.newTable(m.varargs)
		t.array = append(t.array, m.stack[m.base-m.varargs:m.base]...)
		m.chargeMemory(t.set("n", integerValue(m.varargs)))
		m.declareVariable(p.arg, t)
	}
}

// callForValue calls a function, and returns its first result.
func (m *machine) callForValue(line int, f value, args ...value) value {
	at := len(m.stack)
	m.stack = append(append(m.stack, f), args...)
	m.depth += 4
	m.call(at, &site{line: line})
	m.depth -= 4
	return m.popResult(at)
}

// callProtected is like call, but catches an error and returns it. It leaves no results in that case.
func (m *machine) callProtected(at int) (e *thrown) {
	outer, callers, depth, natives, held := m.frame, len(m.callers), m.depth, m.natives, m.held
	defer func() {
		if m.ended != nil {
			return
		}
		if r := recover(); r != nil {
			if e, _ = r.(*thrown); e == nil {
				panic(r)
			}
			m.spendSteps(100 + m.depth - depth)
			m.stack, m.callers = m.stack[:at], m.callers[:callers]
			m.frame, m.depth, m.natives, m.held = outer, depth, natives, held
		}
	}()
	m.call(at, &site{})
	return nil
}

// throw raises a Lua error. Library functions pass 0 for line, which selects the line of the
// nearest caller.
func (m *machine) throw(v value, line int) {
	for i := len(m.callers) - 1; i >= 0 && line == 0; i-- {
		line = m.callers[i]
	}
	panic(&thrown{v, line})
}

// failAt raises an error that is prefixed with the line number, unless line is 0.
func (m *machine) failAt(line int, text string) {
	if line > 0 {
		text = fmt.Sprintf("user_script:%d: %s", line, text)
	}
	m.chargeGrowth(0, len(text))
	m.throw(text, line)
}

// fail raises an error from a library function.
func (m *machine) fail(format string, args ...any) {
	m.failAt(m.callers[len(m.callers)-1], fmt.Sprintf(format, args...))
}
