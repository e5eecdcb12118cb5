package resp

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/redis/keyspace/command"
	"nodedb.internal/services/redis/resp"
	"nodedb.internal/services/schema/plan"
)

func TestWhatIsNoCommand(t *testing.T) {
	s := start(t, func(c *Config) { c.MaxMessage = 1 << 20 })
	long := strings.Repeat("1", maxLine+1)
	for _, c := range []struct {
		known    bool
		in, want string
	}{
		{true, "*x\r\n", "invalid multibulk length"},
		{true, "*2147483647\r\n", "invalid multibulk length"},
		{true, "*1\r\n*1\r\n*1\r\n", "expected '$', got '*'"},
		{true, "*1\r\n$-1\r\n", "invalid bulk length"},
		{true, "*1\r\n$01\r\n", "invalid bulk length"},
		{true, "*1\r\n$9223372036854775807\r\n", "invalid bulk length"},
		{true, "*1\r\n$1048576\r\n", "invalid bulk length: a command may have at most 1048576 bytes"},
		{true, "*" + long, "too big mbulk count string"},
		{true, "*1\r\n$" + long, "too big bulk count string"},
		{true, long, "too big inline request"},
		{true, "GET \"a\r\n", "unbalanced quotes in request"},
		{true, "GET 'a'b\r\n", "unbalanced quotes in request"},
		{false, "*11\r\n", "unauthenticated multibulk length"},
		{false, "*1\r\n$16385\r\n", "unauthenticated bulk length"},
		{false, string(multibulk(slices.Repeat([]string{long[:maxBulkBeforeLogin]}, 5)...)[:keptBuffer]), "unauthenticated command length"},
	} {
		p := s.dialWithoutLogin(t)
		if c.known {
			p.want("AUTH pencil", "+OK")
		}
		io.WriteString(p, "HELLO 9\r\n"+c.in)
		p.want("", "-NOPROTO", "-ERR Protocol error: "+c.want, "closed")
		p.Close()
	}
}

func TestMemoryGrowsWithWhatHasCome(t *testing.T) {
	s := start(t, func(c *Config) { c.MaxMessage, c.LargeMemory = 1<<20, 2<<20 })
	set := multibulk("SET", "k", strings.Repeat("v", 1000<<10))
	for range 50 {
		s.connect(t).Write(set[:100])
	}
	p := s.connect(t)
	p.Write(set)
	p.want("STRLEN k", "+OK", ":1024000")
	p.want("MULTI", "+OK")
	p.Write(slices.Concat(set, set))
	p.want("EXEC", "+QUEUED", "-ERR the commands and watched keys of a transaction may have at most", "-EXECABORT")

	await(t, "its memory is back", func() bool { return s.listener.Reserve(2 << 20) })
	defer s.listener.Reserve(-2 << 20)
	go p.Write(set)
	p.want("", "-OOM out of memory for large commands")
	s.connect(t).want("STRLEN k", ":1024000")
}

func TestAWholePipelineIsWrittenBeforeAnythingIsRead(t *testing.T) {
	s := start(t)
	p, echo := s.connect(t), multibulk("ECHO", strings.Repeat("e", 10_000))
	const n = 3000 // far more than the socket buffers hold
	if _, err := p.Write(bytes.Repeat(echo, n)); err != nil {
		t.Fatal(err)
	}
	p.Conn.(*net.TCPConn).CloseWrite()
	if got, err := io.Copy(io.Discard, p); got != n*10_010 || err != nil {
		t.Errorf("got %d bytes, %v", got, err)
	}
}

// flood sends commands without ever reading. The returned channel is closed when the listener
// disconnects the client.
func flood(p *peer, command string) <-chan struct{} {
	over := make(chan struct{})
	go func() {
		defer close(over)
		for many := []byte(strings.Repeat(command+"\r\n", 1000)); ; {
			if _, err := p.Write(many); err != nil {
				return
			}
		}
	}()
	return over
}

func TestClientsThatNeverRead(t *testing.T) {
	const limit = 8 << 20
	s := start(t, func(c *Config) { c.ReplyMemory = limit })
	p := s.connect(t)
	p.want("SET k "+strings.Repeat("v", 10_000), "+OK")
	flood(s.dialWithoutLogin(t), "GET k")
	first := flood(s.connect(t), "GET k")
	await(t, "it has its share", func() bool { return s.listener.spools.bytes.Load() > limit/2 })
	for range 4 {
		flood(s.connect(t), "GET k")
	}
	receive(t, first)
	for range 100 {
		p.want("STRLEN k", ":10000")
		if n := s.listener.spools.bytes.Load(); n > 2*limit {
			t.Fatalf("%d bytes wait", n)
		}
	}
	if s.listener.spools.dropped.Load() == 0 {
		t.Error("nobody was dropped")
	}
}

func TestWriteTimeoutEndsWhoNeverReads(t *testing.T) {
	s := start(t, func(c *Config) { c.ReplyMemory, c.WriteTimeout = 1<<20, 20*time.Millisecond })
	flood(s.connect(t), "COMMAND")
	await(t, "it is gone", func() bool { return s.listener.Sessions() == 0 })
}

func TestWriteTimeoutEndsWhoStopsWithinALongCommand(t *testing.T) {
	s := start(t, func(c *Config) { c.WriteTimeout = 100 * time.Millisecond })
	set := multibulk("SET", "k", strings.Repeat("v", 2*keptBuffer))
	short, silent, subscriber := s.connect(t), s.connect(t), s.as(t, "nodedb")
	subscriber.want("SUBSCRIBE news", ">3")
	short.Write(set[:10])
	silent.Write(set[:len(set)-1])
	subscriber.Write(set[:len(set)-1])
	go io.Copy(io.Discard, subscriber)
	await(t, "both are gone", func() bool {
		s.publish("news", 1) // outgoing messages do not count as progress
		return s.listener.Sessions() == 1
	})
	silent.want("", "-ERR Protocol error: timed out waiting for the rest of a large command", "closed")
	short.Write(multibulk("SET", "k", "v")[10:])
	short.want("", "+OK")
}

func TestSingleBytesDoNotKeepALongCommandAlive(t *testing.T) {
	s := start(t, func(c *Config) { c.WriteTimeout = 100 * time.Millisecond })
	set := multibulk("SET", "k", strings.Repeat("v", 1<<20))
	p := s.connect(t)
	p.Write(set[:2*keptBuffer])
	go func() {
		for range time.Tick(5 * time.Millisecond) {
			if _, err := p.Write([]byte("v")); err != nil {
				return
			}
		}
	}()
	p.want("", "-ERR Protocol error: timed out waiting for the rest of a large command")
	p.Close()
}

// commands returns what a reader parses from input that arrives step bytes at a time.
func commands(in []byte, step int) string {
	r := reader{max: 1 << 20, loggedIn: true, reserve: func(int) bool { return true }}
	for out := []byte(nil); ; {
		switch args, err := r.next(); {
		case args != nil:
			out = fmt.Appendf(out, "%q", args)
		case err != nil, len(in) == 0:
			return fmt.Sprintf("%s %v", out, err)
		default:
			room, _ := r.freeSpace()
			n := copy(room, in[:min(step, len(in))])
			r.w, in = r.w+n, in[n:]
		}
	}
}

func TestInlineQuotes(t *testing.T) {
	got := commands([]byte("\r\n  a\tb\"c d\" '' \"\\x41\\xZ\\n\\\"\" 'e\\'\\n'\n*0\r\n*-1\r\n"), 100)
	if want := `["a" "bc d" "" "AxZ\n\"" "e'\\n"] <nil>`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// recorded is a connection with fixed input that records its output.
type recorded struct {
	net.Conn
	in  io.Reader
	out bytes.Buffer
}

func (r *recorded) Read(b []byte) (int, error)     { return r.in.Read(b) }
func (r *recorded) Offer(b []byte) (int, error)    { return r.out.Write(b) }
func (*recorded) Close() error                     { return nil }
func (*recorded) SetDeadline(time.Time) error      { return nil }
func (*recorded) SetReadDeadline(time.Time) error  { return nil }
func (*recorded) SetWriteDeadline(time.Time) error { return nil }
func (*recorded) RemoteAddr() net.Addr             { return &net.TCPAddr{} }
func (*recorded) LocalAddr() net.Addr              { return &net.TCPAddr{} }

// FuzzCommands checks that parsing does not depend on how the input is split, and that the listener
// answers its own commands with complete replies and without a panic.
func FuzzCommands(f *testing.F) {
	for _, in := range []string{
		"*2\r\n$4\r\nECHO\r\n$12\r\nhello, world\r\n", "HELLO 3 SETNAME 'a'\nSUBSCRIBE \"\\x00\" b\nPUNSUBSCRIBE\nRESET\n",
		"WATCH k\nMULTI\nCLIENT LIST ID 1\nINFO\nEVALSHA 0 0\nFLUSHALL\nEXEC\n", "COMMAND GETKEYS GET k\nACL CAT read\nCONFIG GET *\nSELECT a.b\n",
		"CLIENT REPLY SKIP\nCLIENT KILL TYPE pubsub SKIPME no\nCONFIG SET save ''\nSCRIPT EXISTS 0\nWAIT 1 0\n",
	} {
		f.Add([]byte(in))
	}
	cfg := DefaultConfig()
	cfg.MaxConnections = 1 << 30 // connection slots are never released in this test
	s := newServer(f, cfg)
	s.intercept(func(*plan.KeyspaceRun) ([]byte, error) { return nil, dberr.New(dberr.Busy, "not now") })
	f.Fuzz(func(t *testing.T, in []byte) {
		if whole, bytewise := commands(in, len(in)), commands(in, 1); whole != bytewise {
			t.Fatalf("at once %s, byte by byte %s", whole, bytewise)
		}
		if bytes.Contains(bytes.ToLower(in), []byte("auth")) { // wrong passwords are deliberately slow
			t.Skip()
		}
		client := &recorded{in: bytes.NewReader(append([]byte("AUTH pencil\n"), in...))}
		s.listener.serve(s.listener.NewConn(client))
		for rest := client.out.Bytes(); len(rest) > 0; {
			reply, behind, err := resp.Cut(rest)
			if rest = behind; err != nil || bytes.HasPrefix(reply, []byte("-ERR internal error")) {
				t.Fatalf("%v in %q", err, client.out.Bytes())
			}
		}
	})
}

// The fast path of dispatch sends any command with a key at a fixed position to a shard, so the
// listener's own commands must not have one.
func TestNoOwnCommandIsTakenForAShards(t *testing.T) {
	for name := range localCommands {
		if spec := command.Lookup([]byte(name)); spec != nil && spec.Keys.First > 0 {
			t.Error(name)
		}
	}
}

func TestARoleLeavesMemoryToOthers(t *testing.T) {
	s := start(t, func(c *Config) { c.MaxMessage, c.LargeMemory = 256<<10, 2<<20 })
	echo, set := "ECHO "+strings.Repeat("e", 30<<10), multibulk("SET", "k", strings.Repeat("v", 200<<10))
	var greedy []*peer
	for reply := ""; !strings.HasPrefix(reply, "-OOM"); {
		p := s.as(t, "ada")
		greedy = append(greedy, p)
		p.want("MULTI", "+OK")
		for i := 0; i < 8 && !strings.HasPrefix(reply, "-OOM"); i++ {
			p.send(echo)
			reply = p.next()
		}
	}
	p := s.as(t, "ada")
	go p.Write(set[:len(set)-1])
	p.want("", "-OOM")
	p = s.connect(t)
	p.Write(set)
	p.want("", "+OK")

	for _, p := range greedy {
		p.want("RESET", "+RESET")
	}
	p = s.as(t, "ada")
	p.Write(set)
	p.want("AUTH pencil", "+OK", "+OK")
}

func TestTheScriptOfADigestCountsAsALongCommand(t *testing.T) {
	s := start(t, func(c *Config) { c.MaxMessage, c.LargeMemory = 1<<20, 1<<20 })
	load := func(size int) string {
		d, _ := s.listener.scripts.compileAndCache(&s.listener.scripts.loaded, []byte("return 1 --"+strings.Repeat("x", size)))
		return fmt.Sprintf("EVALSHA %x 0", d)
	}
	long, short := load(1<<20-100), load(40<<10)
	first, p := s.connect(t), s.connect(t)
	release := s.detain(first, long)
	p.want("INCR n;"+long+";INCR n", ":1", "-OOM", ":2")
	p.want("MULTI;"+long+";EXEC", "+OK", "+QUEUED", "-EXECABORT Transaction discarded because of: OOM")
	p.want(strings.Repeat(short+";", 5), ":1", ":1", ":1", ":1", ":1") // these run in shorter segments
	release()
	first.want("", ":1")
	p.want(long+";"+long, ":1", ":1")
	p.want(long+";POST /", "closed")
}

func TestALongListOfClientsCounts(t *testing.T) {
	s := start(t)
	name := strings.Repeat("n", maxName)
	for range 25 {
		s.connect(t).want("CLIENT SETNAME "+name+";CLIENT SETINFO lib-name "+name+";CLIENT SETINFO lib-ver "+name, "+OK", "+OK", "+OK")
	}
	p, all := s.connect(t), int(s.listener.Config.LargeMemory)
	p.want("CLIENT LIST;PING", "$", "+PONG")
	await(t, "its memory is back", func() bool { return s.listener.Reserve(all) })
	defer s.listener.Reserve(-all)
	p.want("CLIENT LIST;CLIENT LIST TYPE pubsub", "-OOM", "$0")
}

func TestManyDescriptionsCount(t *testing.T) {
	s := start(t)
	p, all, many := s.connect(t), int(s.listener.Config.LargeMemory), strings.Repeat(" client", 200)
	p.want("COMMAND INFO"+many+";COMMAND DOCS"+many+";PING", "*200", "*400", "+PONG")
	await(t, "its memory is back", func() bool { return s.listener.Reserve(all) })
	defer s.listener.Reserve(-all)
	p.want("COMMAND INFO"+many+";COMMAND DOCS"+many, "-OOM", "-OOM")
	p.want("MULTI;COMMAND INFO"+many+";EXEC", "+OK", "+QUEUED", "*1 -OOM")
	p.want("COMMAND;COMMAND DOCS", "*", "*")
}

// stuck is a socket that accepts no data.
type stuck struct {
	net.Conn
	closing func()
}

func (s stuck) Close() error {
	s.closing()
	return s.Conn.Close()
}

func TestRoomIsMadeWhileALongReplyIsSpooled(t *testing.T) {
	all, most := &spools{limit: 8 << 20}, int64(0)
	for range 2 {
		nc, _ := net.Pipe()
		defer nc.Close()
		newSpool(stuck{nc, sync.OnceFunc(func() { most = all.bytes.Load() })}, all).Write(make([]byte, 7<<20))
	}
	if all.dropped.Load() != 1 || most > 2<<20 {
		t.Errorf("%d were dropped, when the other had %d bytes", all.dropped.Load(), most)
	}
}
