package keyspace

import (
	"errors"
	"strings"
	"testing"
)

// fill sends a command with increasing numbers until its key reaches the size limit.
func (h *testHost) fill(format string) {
	h.t.Helper()
	for i := 1; i < 1000; i++ {
		if reply := h.do(format, i); strings.HasPrefix(reply, "-OOM") {
			return
		} else if reply[0] == '-' {
			h.t.Fatalf("%s: %s", format, reply)
		}
	}
	h.t.Fatalf("%s is never refused", format)
}

// begins checks that the reply to each command starts with want.
func (h *testHost) begins(want string, commands ...string) {
	h.t.Helper()
	for _, command := range commands {
		if got := h.do("%s", command); !strings.HasPrefix(got, want) {
			h.t.Errorf("%s: got %.100q, want %q", command, got, want)
		}
	}
}

// narrowStage returns a test host whose objects stop growing at 16 KiB.
func narrowStage(t *testing.T) *testHost {
	h := newTestHost(t, 1<<20)
	h.memory.largest = 16 << 10
	return h
}

var padding = strings.Repeat("p", 200)

func TestOnlyWhatGrowsIsRefusedOfAFullKey(t *testing.T) {
	h := narrowStage(t)
	h.fill("rpush l %d" + padding)
	h.fill("sadd s %d" + padding)
	h.fill("zadd z 1 %d" + padding)
	h.fill("hset h f%d " + padding)
	h.do("rpush few a")
	h.do("sadd some a")
	h.begins("-OOM the list has reached", "lpush l a", "linsert l before a b", "rpoplpush few l", "blmove few l left left 0")
	h.begins("-OOM the set has reached", "smove some s a")
	h.begins("-OOM the zset has reached", "zincrby z 1 a", "geoadd z 1 1 a")
	h.begins("-OOM the hash has reached", "hsetnx h a b", "hincrby h a 1")
	h.begins(":1", "llen few", "scard some", "zrangestore top z 0 0", "copy l twin", "smove s some 1"+padding)
	h.begins("*", "sort l alpha", "georadius z 1 1 1 m")
	h.begins("$", "rpoplpush l l")
	for _, command := range []string{"lpop l", "rpoplpush l few", "brpoplpush l few 0", "lmove l few left left", "blmove l few left left 0"} {
		h.fill("rpush l %d" + padding)
		h.begins("$", command)
	}
	h.begins("+OK", "rename z old", "set h x")

	// The limit also applies to a key that has to be loaded first.
	h.fill("rpush l %d" + padding)
	h.memory.largest /= 2
	h.end()
	h.begin()
	h.begins("-OOM the list has reached", "rpush l a")
}

func TestAFullStreamIsTrimmedByWhoAdds(t *testing.T) {
	h := narrowStage(t)
	h.fill("xadd x %d f " + padding)
	h.begins("-OOM the stream has reached", "xadd x minid 1 1000 f v", "xgroup create x g 0")
	length := h.do("xlen x")
	h.begins("-OOM", "xadd x maxlen 1 1 f v") // the ID is too low
	h.expect("xlen x", length)
	h.expect("xadd x minid 10 1000 f v", "$6 1000-0")
}

func TestWhatStoresNothingNeedsNoDisk(t *testing.T) {
	h := newTestHost(t, 1<<20)
	h.do("geoadd z 1 1 a")
	h.full = errors.New("the disk is full")
	h.begins("*1 $1 a", "sort z alpha", "georadius z 1 1 1 km", "georadiusbymember z a 1 km")
	h.begins("-OOM the disk is full", "sort z alpha store l", "georadius z 1 1 1 km store y", "zunionstore y 1 z")
}

func TestConsumersHaveALimitBeyondThatOfTheirStream(t *testing.T) {
	for _, format := range []string{
		"xgroup createconsumer x g c%d",
		"xreadgroup group g c%d streams x 0",
		"xclaim x g c%d 0 1",
		"xautoclaim x g c%d 0 0 count 1",
	} {
		for _, full := range []error{nil, errors.New("the disk is full")} {
			h := narrowStage(t)
			h.do("xgroup create x g 0 mkstream")
			if full == nil {
				h.fill("xadd x %d f " + padding)
			}
			h.do("xadd x 1 f v")
			h.do("xadd x 2 f v")
			h.full = full
			h.begins("*1 *2 $1 x *1 *2 $3 1-0", "xreadgroup group g new count 1 streams x >")
			h.fill(format)
			if most := 2 * h.memory.largest; full != nil && h.memory.Used() > most/4 || h.memory.Used() > most {
				t.Errorf("%s: the stream has grown to %d bytes", format, h.memory.Used())
			}
			h.begins("*", "xreadgroup group g new count 1 streams x >", "xclaim x g new 0 1", "xautoclaim x g new 0 0")
			h.begins(":", "xgroup delconsumer x g new", "xgroup delconsumer x g c1")
			h.begins("*", "xreadgroup group g next streams x 0")
		}
	}
}
