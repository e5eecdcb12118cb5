package pgwire

import (
	"encoding/binary"
	"io"
	"strings"
	"testing"
	"time"

	"nodedb.internal/frontend-svc/internal/listener"
)

// withoutLastByte returns a message whose body has size bytes, except for the last byte.
func withoutLastByte(typ byte, size int) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{typ}, uint32(4+size)), strings.Repeat(" ", size-1)...)
}

func TestStalledMessageEndsItsConnection(t *testing.T) {
	r := start(t, nil, func(c *listener.Config) { c.MessageTimeout = 100 * time.Millisecond })
	idle, copying := r.script(t), r.script(t)
	query(t, copying, "COPY IN")
	copying.Read(t, 0, "CopyIn")
	copying.NC.Write(withoutLastByte('d', 100))

	for name, sent := range map[string][]byte{
		"half a header": {'Q', 0},
		"short message": withoutLastByte('Q', 100),
		"long message":  withoutLastByte('Q', 1<<20),
	} {
		s := r.script(t)
		s.NC.Write(sent)
		if got := s.Read(t, 0, "end"); !strings.Contains(got, "did not arrive in time") {
			t.Errorf("%s: got %q", name, got)
		}
		s.NC.Close()
	}

	// A client between messages is not affected, and neither is a COPY with a slow producer.
	query(t, idle, "TAG alive")
	if got := idle.Read(t, 1, ""); !strings.Contains(got, "alive") {
		t.Errorf("idle client: got %q", got)
	}
	copying.NC.Write([]byte{'\n', 'c', 0, 0, 0, 4})
	if got := copying.Read(t, 1, ""); !strings.Contains(got, "Complete") {
		t.Errorf("slow COPY: got %q", got)
	}
}

func TestSingleBytesDoNotKeepAMessageAlive(t *testing.T) {
	r := start(t, nil, func(c *listener.Config) { c.MessageTimeout = 100 * time.Millisecond })
	s := r.script(t)
	s.NC.Write(withoutLastByte('Q', 1<<20)[:100])
	go func() {
		for range time.Tick(5 * time.Millisecond) {
			if _, err := s.NC.Write([]byte{' '}); err != nil {
				return
			}
		}
	}()
	if got := s.Read(t, 0, "end"); !strings.Contains(got, "did not arrive in time") {
		t.Errorf("got %q", got)
	}
	s.NC.Close()
}

func TestOneRoleCannotTakeAllMessageMemory(t *testing.T) {
	const size = 1 << 20
	r := start(t, nil, func(c *listener.Config) { c.MaxMessage, c.LargeMemory, c.MessageTimeout = size, 5*size, 0 })
	sendAsAlice := func() *script {
		s := dialScript(t, r, "alice", "alice's", nil)
		s.Read(t, 1, "")
		s.NC.Write(withoutLastByte('Q', size))
		return s
	}
	// Four messages fit the role's share. Whichever is counted last is refused.
	refusals := make(chan string, 5)
	for range 5 {
		s := sendAsAlice()
		go func() {
			reply, _ := io.ReadAll(s.NC)
			refusals <- string(reply)
		}()
	}
	if got := <-refusals; !strings.Contains(got, "53200") {
		t.Errorf("beyond the role's share: got %q", got)
	}
	if _, err := r.connect(t).Exec(bounded(t), "TAG "+strings.Repeat("x", size/4)); err != nil {
		t.Errorf("another role: %v", err)
	}
}

func TestClientReadsWhyItsMessageIsTooLong(t *testing.T) {
	r := start(t, nil, func(c *listener.Config) { c.MaxMessage = 16 << 20 })
	s := r.script(t)
	if _, err := s.NC.Write(withoutLastByte('Q', 24<<20)); err != nil {
		t.Fatal(err)
	}
	if got := s.Read(t, 0, "end"); !strings.Contains(got, "54000") {
		t.Errorf("got %q", got)
	}
}
