// Package script runs Lua 5.1 scripts as Redis 7.0 does. It knows no commands: who runs a script carries
// out those that it calls. All of it is safe for concurrent use.
//
// A script runs within the database, so none may take memory, stack or time without bound, nor leave
// anything for the next. gopher-lua parses; its virtual machine can promise neither, so the tree is
// compiled to closures here (compile.go, expr.go), whose machine counts what they take (machine.go).
// Globals and libraries are frozen tables, which all scripts share.
//
// There are no coroutines, and pairs visits keys in the order in which they came.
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
	// Declared tells that it begins with #!lua, and NoWrites that it has this flag there.
	Declared, NoWrites bool

	sha  string
	main *function
}

// Long scripts are checked one at a time: parsing takes hundreds of times their length in memory, and any
// number of clients may send one. Those that are run come one at a time anyway, and must not wait for these.
const longScript = 8 << 10

var checking sync.Mutex

// Check compiles a script. The text of its error is the error reply.
func Check(body []byte) error {
	if len(body) > longScript {
		checking.Lock()
		defer checking.Unlock()
	}
	_, err := Compile(body)
	return err
}

// maxCached bounds the memory of the programs that are kept, in bytes.
const maxCached = 64 << 20

var cache = struct {
	sync.RWMutex
	programs map[string]*Program // by body
	size     int
}{programs: map[string]*Program{}}

// Compile returns the program of a script, which it may have from an earlier call. The text of its error
// is the error reply.
func Compile(body []byte) (*Program, error) {
	cache.RLock()
	p := cache.programs[string(body)]
	cache.RUnlock()
	if p != nil {
		return p, nil
	}
	p = new(Program)
	text, err := p.shebang(body)
	if err != nil {
		return nil, err
	}
	if p.main, err = compile(text, "user_script"); err != nil {
		return nil, errors.New("ERR Error compiling script (new function): " + err.Error())
	}
	p.sha = sha1hex(body)
	keep(string(body), p)
	return p, nil
}

func keep(body string, p *Program) {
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

// shebang reads a first line that begins with #!, and returns the rest with the lines that it has in body.
func (p *Program) shebang(body []byte) ([]byte, error) {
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

// Do carries out a command of a script, and appends its reply to the writer that Run was given. It keeps
// none of the arguments. False ends the script at once.
type Do func(args [][]byte) bool

// Afford is told now and then, and before each large piece, how many bytes a script takes. False ends it at once.
type Afford func(bytes int) bool

// ErrStopped tells that Do or Afford has ended the script.
var ErrStopped = errors.New("the script was stopped")

var machines = sync.Pool{New: func() any { return new(machine) }}

// Run runs the script and writes its reply, which may tell of its own error. Where Run returns an error,
// what it wrote is not whole, and what the script did is to be undone: that is ErrStopped, or the reply
// that tells which limit it has passed. Of its time so much is spent, by what came before it in an EXEC.
// afford may be nil.
func (p *Program) Run(w *resp.Writer, do Do, afford Afford, keys, argv [][]byte, spent time.Duration) error {
	l := usualLimits
	l.spent, l.afford = spent, afford
	return p.run(w, do, keys, argv, l)
}

func (p *Program) run(w *resp.Writer, do Do, keys, argv [][]byte, l limits) (err error) {
	m := machines.Get().(*machine)
	m.begin(w, do, l)
	defer func() {
		if r := recover(); m.ended != nil {
			err = m.ended
		} else if r != nil {
			err = fmt.Errorf("ERR the script has met an internal error, so nothing was done: %v", r)
		}
		m.reset()
		machines.Put(m)
	}()
	m.keys, m.argv = m.strings(keys), m.strings(argv)
	m.push(p.main)
	if e := m.protect(0); e != nil {
		w.Error(fmt.Sprintf("%s script: %s, on @user_script:%d.", errorReply(e.value), p.sha, e.line))
	} else {
		m.reply(m.result(0), 0)
	}
	return nil
}

// errorReply returns what the client is told of an error that nobody has caught.
func errorReply(v value) string {
	t, ok := v.(*table)
	if !ok {
		return "ERR " + untilZero(describe(v))
	}
	if text, ok := asString(t.get("err")); ok {
		return untilZero(text)
	}
	return "ERR unknown error"
}
