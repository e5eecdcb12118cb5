package socket

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"
)

// A stream behaves like any connection. Both large writes and raw writes arrive completely,
// deadlines apply, and closing either end is detected.
func TestStream(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	for _, portion := range []int{16 << 20, 60_000} {
		client, err := net.Dial("tcp", ln.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		accepted, err := ln.Accept()
		if err != nil {
			t.Fatal(err)
		}
		s := Stream(accepted)
		if n, err := s.Read(nil); n != 0 || err != nil {
			t.Errorf("read of nothing: got %d, %v", n, err)
		}
		s.SetReadDeadline(time.Now())
		if _, err := s.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("read after the deadline: got %v", err)
		}
		s.SetReadDeadline(time.Time{})

		large := bytes.Repeat([]byte("0123456789"), 2<<20)
		wrote := make(chan error, 1)
		go func() {
			var err error
			for rest := large; len(rest) > 0 && err == nil; {
				n := min(len(rest), portion)
				_, err = s.Write(rest[:n])
				rest = rest[n:]
			}
			wrote <- err
		}()
		got := make([]byte, len(large))
		if _, err := io.ReadFull(client, got); err != nil || !bytes.Equal(got, large) {
			t.Errorf("a large write came differently: %v", err)
		}
		if err := <-wrote; err != nil {
			t.Error(err)
		}
		client.Write([]byte("bye"))
		client.Close()
		if b, err := io.ReadAll(s); string(b) != "bye" || err != nil {
			t.Errorf("to the end: got %q, %v", b, err)
		}
		s.Close()
		s.Close()
		if _, err := s.Read(make([]byte, 1)); !errors.Is(err, net.ErrClosed) {
			t.Errorf("read after close: got %v", err)
		}
		if _, err := s.Write([]byte("x")); !errors.Is(err, net.ErrClosed) {
			t.Errorf("write after close: got %v", err)
		}
	}
}
