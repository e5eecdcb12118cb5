package script

import (
	"fmt"
	"slices"
	"time"
	"unsafe"

	"nodedb.internal/services/redis/resp"
)

// limits are those at which a script is ended and undone.
type limits struct {
	time, spent time.Duration
	// memory bounds the bytes that it can reach; garbage may take as much again. A string may have half.
	memory int
	afford Afford
}

var usualLimits = limits{time: 5 * time.Second, memory: 128 << 20}

// Limits whose errors a script can catch.
const (
	maxDepth   = 200_000 // Go's frames, of 100 to 300 bytes: see proto.height
	maxNatives = 200     // calls of library functions within each other
	maxStack   = 1 << 20 // values
	maxResults = 8000    // of unpack and its like
	maxNesting = 1000    // of syntax, replies and JSON
)

// About how many bytes things take, with what an interface needs to hold a number or a string.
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
	// stack has the variables of all calls, and whatever else the script can still reach: a value that is
	// held while other code of the script runs must be here, or in held, to be counted.
	stack []value
	frame
	// callers has for each call under way the line that made it; 0 for a library.
	callers        []int
	depth, natives int

	limits
	began time.Time
	fuel  int // work until the clock is read again
	// used is what measure has found and what was taken since; at due it measures again.
	used, due, held int
	epoch           uint32
	// ended is why the script is being ended by a panic that it cannot catch.
	ended error

	w          *resp.Writer
	do         Do
	keys, argv *table
	v3         bool // redis.setresp
	json       jsonOptions
	seed       uint64 // of math.random; 0 until that is used
	args       [][]byte
	buf        []byte // of args
}

// frame is the call of a script's function that is running.
type frame struct {
	cells   []*cell
	base    int // of its variables, in the stack
	varargs int // how many values before base are its ...
}

// thrown is the panic of an error that pcall catches.
type thrown struct {
	value value
	line  int
}

const tank = 2048

func (m *machine) begin(w *resp.Writer, do Do, l limits) {
	m.w, m.do, m.limits, m.json = w, do, l, usualJSON
	m.began, m.fuel, m.due = time.Now().Add(-l.spent), tank, l.memory/2
}

// reset forgets all but some empty memory.
func (m *machine) reset() {
	buf := m.buf[:0]
	if cap(buf) > 64<<10 {
		buf = nil
	}
	*m = machine{stack: emptied(m.stack), callers: emptied(m.callers), args: emptied(m.args), buf: buf}
}

func emptied[T any](s []T) []T {
	if cap(s) > 512 {
		return nil
	}
	clear(s[:cap(s)])
	return s[:0]
}

func (m *machine) end(err error) {
	m.ended = err
	panic(err)
}

// spend counts work, in steps of some nanoseconds.
func (m *machine) spend(steps int) {
	if m.fuel -= steps; m.fuel < 0 {
		m.refuel()
	}
}

func (m *machine) refuel() {
	if m.fuel = tank; time.Since(m.began) > m.time {
		m.end(fmt.Errorf("ERR the script has run for more than %v, so it was ended and nothing was done", m.time))
	}
	if m.afford != nil && !m.afford(m.used+len(m.stack)*slotSize+m.depth*frameSize) {
		m.end(ErrStopped)
	}
}

// touch counts the work of comparing or hashing a value.
func (m *machine) touch(v value) {
	if s, ok := v.(string); ok {
		m.spend(len(s) >> 6)
	}
}

// charge counts memory, before it is taken.
func (m *machine) charge(bytes int) {
	if m.used += bytes; m.used > 2*m.memory {
		m.outOfMemory()
	}
	m.spend(bytes >> 6)
}

func (m *machine) outOfMemory() {
	m.end(fmt.Errorf("ERR the script needs more than %d MiB of memory, or %d for a string, so it was ended and nothing was done",
		m.memory>>20, m.memory>>21))
}

// grow charges for more bytes of a string that has some already.
func (m *machine) grow(has, more int) {
	if has+more > m.memory/2 {
		m.outOfMemory()
	}
	m.charge(more)
}

// add appends to a string that is being made.
func (m *machine) add(dst []byte, s string) []byte {
	m.grow(len(dst), len(s))
	return append(dst, s...)
}

// pause is spend at a place where all that the script can reach is in the stack.
func (m *machine) pause(steps int) {
	if m.spend(steps); m.used > m.due {
		m.measure()
	}
}

// measure finds how much of what was charged is not garbage.
func (m *machine) measure() {
	clear(m.stack[len(m.stack):cap(m.stack)])
	m.epoch++
	c := census{epoch: m.epoch, size: m.held + len(m.stack)*slotSize, seen: map[unsafe.Pointer]bool{}}
	c.note(m.keys)
	c.note(m.argv)
	for _, v := range m.stack {
		c.note(v)
	}
	for len(c.todo) > 0 {
		v := c.todo[len(c.todo)-1]
		c.todo = c.todo[:len(c.todo)-1]
		c.open(v)
	}
	if c.size > m.memory {
		m.outOfMemory()
	}
	m.used, m.due = c.size, c.size+m.memory/2
	m.refuel()
}

// census adds up the sizes of values.
type census struct {
	epoch uint32
	size  int
	todo  []value
	seen  map[unsafe.Pointer]bool // long strings, and chunks
}

func (c *census) once(p unsafe.Pointer, size int) {
	if !c.seen[p] {
		c.seen[p] = true
		c.size += size
	}
}

func (c *census) note(v value) {
	switch x := v.(type) {
	case string: // none is a part of another
		if len(x) < 256 {
			c.size += len(x)
		} else {
			c.once(unsafe.Pointer(unsafe.StringData(x)), len(x))
		}
	case *cell:
		c.note(x.v)
	case *table:
		if x != nil && !x.frozen && x.mark != c.epoch {
			x.mark, c.todo = c.epoch, append(c.todo, v)
		}
	case *function:
		// Those without cells may be other scripts' too, and must not be marked.
		if x.proto != nil {
			c.once(unsafe.Pointer(x.proto.chunk), x.proto.chunk.size)
		}
		if len(x.cells) == 0 {
			c.size += functionSize
		} else if x.mark != c.epoch {
			x.mark, c.todo = c.epoch, append(c.todo, v)
		}
	}
}

func (c *census) open(v value) {
	if f, ok := v.(*function); ok {
		c.size += functionSize + len(f.cells)*cellSize
		for _, cell := range f.cells {
			c.note(cell.v)
		}
		return
	}
	t := v.(*table)
	c.size += tableSize + cap(t.array)*slotSize + len(t.entries)*entrySize
	c.note(t.meta)
	for _, v := range t.array {
		c.note(v)
	}
	for _, e := range t.entries {
		c.note(e.key)
		c.note(e.v)
	}
}

func (m *machine) push(v value) { m.stack = append(m.stack, v) }

// resize cuts the stack, or fills it with nils.
func (m *machine) resize(n int) {
	has := len(m.stack)
	if n > has {
		m.stack = slices.Grow(m.stack, n-has)
		clear(m.stack[has:n])
	}
	m.stack = m.stack[:n]
}

// result takes the values from at on off the stack, and returns the first.
func (m *machine) result(at int) (v value) {
	if len(m.stack) > at {
		v = m.stack[at]
	}
	m.stack = m.stack[:at]
	return v
}

// call calls the value at a place of the stack with those behind it, and leaves the results instead.
func (m *machine) call(at int, s *site) {
	outer, depth := m.frame, m.depth
	m.callers = append(m.callers, s.line)
	for {
		f := m.callable(at, s)
		if m.pause(4); len(m.stack) > maxStack {
			m.failAt(s.line, "stack overflow")
		}
		if f.native != nil {
			m.callNative(f, at, s)
			break
		}
		if m.depth = depth + f.proto.height; m.depth > maxDepth {
			m.failAt(s.line, "stack overflow")
		}
		m.enter(f, at)
		how := f.proto.body(m)
		m.stack = append(m.stack[:at], m.stack[m.base+f.proto.slots:]...)
		if how != tailCalls {
			break
		}
	}
	m.frame, m.depth, m.callers = outer, depth, m.callers[:len(m.callers)-1]
}

func (m *machine) callable(at int, s *site) *function {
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
	m.spend(top - at)
	f.native(call{m, f, m.stack[at+1 : top : top], s.operands[0].kind == "method"})
	m.stack = append(m.stack[:at], m.stack[top:]...)
	m.natives--
}

// enter makes the frame of a function.
func (m *machine) enter(f *function, at int) {
	p := f.proto
	m.frame = frame{cells: f.cells, base: at + 1}
	if extra := len(m.stack) - m.base - len(p.params); p.variadic && extra > 0 {
		m.base, m.varargs = len(m.stack), extra
		m.stack = append(m.stack, m.stack[at+1:at+1+len(p.params)]...)
	}
	m.resize(m.base + p.slots)
	for _, v := range p.params {
		if v.captured {
			m.declare(v, m.stack[m.base+v.slot])
		}
	}
	if p.arg != nil && p.spreads {
		m.declare(p.arg, nil)
	} else if p.arg != nil {
		t := m.newTable(m.varargs)
		t.array = append(t.array, m.stack[m.base-m.varargs:m.base]...)
		m.charge(t.set("n", integer(m.varargs)))
		m.declare(p.arg, t)
	}
}

// apply calls a function, and returns its first result.
func (m *machine) apply(line int, f value, args ...value) value {
	at := len(m.stack)
	m.stack = append(append(m.stack, f), args...)
	m.depth += 4
	m.call(at, &site{line: line})
	m.depth -= 4
	return m.result(at)
}

// protect is call that returns an error, and leaves no results then.
func (m *machine) protect(at int) (e *thrown) {
	outer, callers, depth, natives, held := m.frame, len(m.callers), m.depth, m.natives, m.held
	defer func() {
		if m.ended != nil {
			return
		}
		if r := recover(); r != nil {
			if e, _ = r.(*thrown); e == nil {
				panic(r)
			}
			m.spend(100 + m.depth - depth)
			m.stack, m.callers = m.stack[:at], m.callers[:callers]
			m.frame, m.depth, m.natives, m.held = outer, depth, natives, held
		}
	}()
	m.call(at, &site{})
	return nil
}

// throw raises an error; line is 0 in libraries.
func (m *machine) throw(v value, line int) {
	for i := len(m.callers) - 1; i >= 0 && line == 0; i-- {
		line = m.callers[i]
	}
	panic(&thrown{v, line})
}

// failAt raises an error that names its line, unless that is 0.
func (m *machine) failAt(line int, text string) {
	if line > 0 {
		text = fmt.Sprintf("user_script:%d: %s", line, text)
	}
	m.grow(0, len(text))
	m.throw(text, line)
}

// fail raises the error of a library function.
func (m *machine) fail(format string, args ...any) {
	m.failAt(m.callers[len(m.callers)-1], fmt.Sprintf(format, args...))
}
