// Package script runs Lua 5.1 scripts as Redis 7.0 does. It does not implement Redis commands: the
// caller executes the commands that a script calls. The package is safe for concurrent use.
//
// Scripts run inside the database, so their memory, stack and time must be bounded, and they must
// not leave state behind for the next script. gopher-lua's virtual machine guarantees neither, so
// only its parser is used. The syntax tree is compiled to closures (compile.go, expr.go), which run
// on a machine that accounts for their resources (machine.go). Globals and libraries are frozen
// tables that all scripts share.
//
// Coroutines are not supported, and pairs visits keys in insertion order.
package script

import (
	"bytes"
	"crypto/sha1"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"nodedb.internal/services/redis/resp"
)

// Program is a compiled script.
type Program struct {
	// Declared is set if the script starts with #!lua, and NoWrites if that line has the no-writes
	// flag.
	Declared, NoWrites bool

	sha  string
	main *function
}

// Check compiles scripts longer than longScript one at a time, because parsing takes hundreds of
// times their length in memory and any number of clients may send one. A shard runs scripts one at
// a time anyway, and must not wait for these checks.
const longScript = 8 << 10

var checking sync.Mutex

// Check compiles a script to validate it. The text of the returned error is the error reply for the
// client.
func Check(body []byte) error {
	if len(body) > longScript {
		checking.Lock()
		defer checking.Unlock()
	}
	_, err := Compile(body)
	return err
}

// maxCached limits the memory of cached programs, in bytes.
const maxCached = 64 << 20

var cache = struct {
	sync.RWMutex
	programs map[string]*Program // by body
	size     int
}{programs: map[string]*Program{}}

// Compile returns the program for a script, possibly from the cache. The text of its error is the
// error reply.
func Compile(body []byte) (*Program, error) {
	cache.RLock()
	p := cache.programs[string(body)]
	cache.RUnlock()
	if p != nil {
		return p, nil
	}
	p = new(Program)
	text, err := p.parseShebang(body)
	if err != nil {
		return nil, err
	}
	if p.main, err = compile(text, "user_script"); err != nil {
		return nil, errors.New("ERR Error compiling script (new function): " + err.Error())
	}
	p.sha = sha1hex(body)
	cacheProgram(string(body), p)
	return p, nil
}

func cacheProgram(body string, p *Program) {
	cache.Lock()
	defer cache.Unlock()
	if cache.programs[body] != nil {
		return
	}
	cache.size += p.main.proto.chunk.size + len(body)
	for other, q := range cache.programs { // in random order
		if cache.size <= maxCached {
			break
		}
		cache.size -= q.main.proto.chunk.size + len(other)
		delete(cache.programs, other)
	}
	cache.programs[body] = p
}

func sha1hex(b []byte) string {
	sum := sha1.Sum(b)
	return hex.EncodeToString(sum[:])
}

// parseShebang parses a first line that starts with #!, and returns the rest of the script with its line
// numbers preserved.
func (p *Program) parseShebang(body []byte) ([]byte, error) {
	if !bytes.HasPrefix(body, []byte("#!")) {
		return body, nil
	}
	end := bytes.IndexByte(body, '\n')
	if end < 0 || end > 4096 {
		return nil, errors.New("ERR Invalid script shebang")
	}
	words := strings.Fields(string(body[:end]))
	if words[0] != "#!lua" {
		return nil, errors.New("ERR Unexpected engine in script shebang: " + words[0])
	}
	for _, word := range words[1:] {
		flags, ok := strings.CutPrefix(word, "flags=")
		if !ok {
			return nil, errors.New("ERR Unknown lua shebang option: " + word)
		}
		for flag := range strings.FieldsFuncSeq(flags, func(r rune) bool { return r == ',' }) {
			switch flag {
			case "no-writes":
				p.NoWrites = true
			case "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys":
			default:
				return nil, errors.New("ERR Unexpected flag in script shebang: " + flag)
			}
		}
	}
	p.Declared = true
	return body[end:], nil
}

// Do executes a command that a script calls, and appends its reply to the writer that was passed to
// Run. It must not retain the arguments. Returning false stops the script immediately.
type Do func(args [][]byte) bool

// AllowMemory is called periodically, and before each large allocation, with the script's memory
// use in bytes. Returning false stops the script immediately.
type AllowMemory func(bytes int) bool

// ErrStopped means that Do or AllowMemory stopped the script.
var ErrStopped = errors.New("the script was stopped")

var machines = sync.Pool{New: func() any { return new(machine) }}

// Run runs the script and writes its reply, which is an error reply if the script raises an error.
// If Run itself returns an error, the output is incomplete and the script's changes must be rolled
// back. That error is ErrStopped, or the reply that names the exceeded limit. spent is the part of
// the time limit that earlier commands of the same EXEC have used. afford may be nil.
func (p *Program) Run(w *resp.Writer, do Do, afford AllowMemory, keys, argv [][]byte, spent time.Duration) error {
	l := usualLimits
	l.spent, l.afford = spent, afford
	return p.run(w, do, keys, argv, l)
}

func (p *Program) run(w *resp.Writer, do Do, keys, argv [][]byte, l limits) (err error) {
	m := machines.Get().(*machine)
	m.beginScript(w, do, l)
	defer func() {
		if r := recover(); m.ended != nil {
			err = m.ended
		} else if r != nil {
			err = fmt.Errorf("ERR the script failed with an internal error, so nothing was done: %v", r)
		}
		m.reset()
		machines.Put(m)
	}()
	m.keys, m.argv = m.newStringTable(keys), m.newStringTable(argv)
	m.push(p.main)
	if e := m.callProtected(0); e != nil {
		w.Error(fmt.Sprintf("%s script: %s, on @user_script:%d.", errorReply(e.value), p.sha, e.line))
	} else {
		m.writeReply(m.popResult(0), 0)
	}
	return nil
}

// errorReply returns the error reply for an uncaught error.
func errorReply(v value) string {
	t, ok := v.(*table)
	if !ok {
		return "ERR " + untilZero(rawToString(v))
	}
	if text, ok := asString(t.get("err")); ok {
		return untilZero(text)
	}
	return "ERR unknown error"
}
