package badinput

import (
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strings"
	"testing"

	"nodedb.internal/services/testkit/seed"
)

// The server survives random bytes.
func TestRandomBytes(t *testing.T) {
	s := start(t)
	rng := rand.New(rand.NewPCG(seed.Of(t, 1), 2))
	for i := range 300 {
		b := make([]byte, 1+rng.IntN(3000))
		for j := range b {
			b[j] = byte(rng.Uint32())
		}
		if i%3 == 0 { // a valid length, so that the message is read
			binary.BigEndian.PutUint32(append(b, 0, 0, 0, 0), uint32(len(b)))
		}
		c, err := net.Dial("tcp", s.addr())
		if err != nil {
			t.Fatal(err)
		}
		c.Write(b)
		c.(*net.TCPConn).CloseWrite()
		io.Copy(io.Discard, c)
		c.Close()
	}
	// Repeat the test after a login.
	for range 60 {
		c := s.raw()
		b := make([]byte, 1+rng.IntN(3000))
		for j := range b {
			b[j] = byte(rng.Uint32())
		}
		b[0] = "QPBDECHSdcfpX"[rng.IntN(13)]
		binary.BigEndian.PutUint32(append(b, 0, 0, 0, 0, 0)[1:], uint32(4+rng.IntN(len(b))))
		c.Write(b)
		c.(*net.TCPConn).CloseWrite()
		io.Copy(io.Discard, c)
		c.Close()
	}
	s.alive()
}

const startup = "\x00\x03\x00\x00user\x00nodedb\x00database\x00nodedb\x00\x00"

// The server closes the connection after any malformed startup message.
func TestDamagedStart(t *testing.T) {
	s := start(t)
	for name, b := range map[string][]byte{
		"1 GB claimed":         messageWithLength(0, 1<<30, startup),
		"4 GB claimed":         messageWithLength(0, 0xffffffff, startup),
		"length 0":             messageWithLength(0, 0, ""),
		"length 3":             messageWithLength(0, 3, "abc"),
		"length 4":             messageWithLength(0, 4, ""),
		"no such version":      message(0, "\x00\x09\x00\x00user\x00nodedb\x00\x00"),
		"no terminators":       message(0, "\x00\x03\x00\x00usernodedb"),
		"odd parameters":       message(0, "\x00\x03\x00\x00user\x00\x00"),
		"no user":              message(0, "\x00\x03\x00\x00database\x00nodedb\x00\x00"),
		"user of 11 kB":        message(0, "\x00\x03\x00\x00user\x00"+strings.Repeat("u", 11000)+"\x00\x00"),
		"user not UTF-8":       message(0, "\x00\x03\x00\x00user\x00\xff\xfe\x00\x00"),
		"query before login":   message('Q', "SELECT 1\x00"),
		"password of 1 GB":     append(message(0, startup), messageWithLength('p', 1<<30, "SCRAM-SHA-256\x00")...),
		"no such mechanism":    append(message(0, startup), message('p', "MD5\x00\x00\x00\x00\x00")...),
		"first message damage": append(message(0, startup), message('p', "SCRAM-SHA-256\x00\x7f\xff\xff\xffn,,n=,r=")...),
		"first message -1":     append(message(0, startup), message('p', "SCRAM-SHA-256\x00\xff\xff\xff\xff")...),
		"query for password":   append(message(0, startup), message('Q', "SELECT 1\x00")...),
		"cancel of nobody":     message(0, "\x04\xd2\x16\x2e\x00\x00\x00\x01\x00\x00\x00\x02"),
		"cancel, long key":     message(0, "\x04\xd2\x16\x2e"+strings.Repeat("k", 5000)),
		"TLS hello without":    []byte("\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03"),
		"HTTP":                 []byte("GET / HTTP/1.1\r\nHost: x\r\n\r\n"),
	} {
		t.Run(name, func(t *testing.T) {
			c := s.dial()
			if _, err := c.Write(b); err != nil {
				return // the connection is already closed
			}
			if name == "TLS hello without" || name == "first message damage" { // the server may wait for more
				c.(*net.TCPConn).CloseWrite()
			}
			if _, err := io.Copy(io.Discard, c); err != nil && strings.Contains(err.Error(), "timeout") {
				t.Error("the connection stays open")
			}
		})
	}
	s.alive()
}

// A malformed message in a session causes a protocol violation, which may close the connection, or
// an ordinary statement error.
func TestDamagedMessages(t *testing.T) {
	s := start(t)
	sync := string(message('S', ""))
	parse := func(text string) string { return string(message('P', "\x00"+text+"\x00\x00\x00")) }
	for name, c := range map[string]struct {
		send string
		want string // acceptable SQLSTATEs; if empty, no error is required
	}{
		"1 GB query":                 {string(messageWithLength('Q', 1<<30, "SELECT 1")), "08P01 54000"},
		"4 GB query":                 {string(messageWithLength('Q', 0xffffffff, "SELECT 1")), "08P01 54000"},
		"1 GB of parse":              {string(messageWithLength('P', 1<<30, "x")), "08P01 54000"},
		"1 GB of bind":               {string(messageWithLength('B', 1<<30, "x")), "08P01 54000"},
		"1 GB of sync":               {string(messageWithLength('S', 1<<30, "x")), "08P01 54000"},
		"length 0":                   {string(messageWithLength('Q', 0, "")), "08P01"},
		"length 3":                   {string(messageWithLength('Q', 3, "")), "08P01"},
		"unknown type":               {string(message('~', "abc")), "08P01"},
		"type 0":                     {"\x00\x00\x00\x00\x08abcd", "08P01"},
		"query without end":          {string(message('Q', "SELECT 1")), "08P01"},
		"query with bytes behind":    {string(message('Q', "SELECT 1\x00SELECT 2")), "08P01"},
		"query of nothing":           {string(message('Q', "")), "08P01"},
		"query not UTF-8":            {string(message('Q', "SELECT '\xff\xfe'\x00")), "22021"},
		"half a rune":                {string(message('Q', "SELECT 'a\xe2\x82\x00")), "22021"},
		"surrogate":                  {string(message('Q', "SELECT '\xed\xa0\x80'\x00")), "22021"},
		"overlong":                   {string(message('Q', "SELECT '\xc0\xaf'\x00")), "22021"},
		"not UTF-8 in a name":        {string(message('Q', "SELECT \"\xff\"\x00")), "22021"},
		"not UTF-8 in a statement":   {parse("SELECT '\xff'") + sync, "22021"},
		"password now":               {string(message('p', "secret\x00")), "08P01"},
		"copy data from nowhere":     {string(message('d', "1\t2\n")) + sync, ""},
		"copy done from nowhere":     {string(message('c', "")) + sync, ""},
		"function call":              {string(message('F', "\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00")), "0A000 08P01"},
		"parse of types":             {string(message('P', "\x00SELECT 1\x00\xff\xff\x00\x00")) + sync, "08P01"},
		"parse with unknown type":    {string(message('P', "\x00SELECT $1\x00\x00\x01\x7f\xff\xff\xff")) + sync, "42704 22P02 42P18 08P01"},
		"bind of nothing known":      {string(message('B', "\x00nope\x00\x00\x00\x00\x00\x00\x00")) + sync, "26000"},
		"bind of formats":            {parse("SELECT 1") + string(message('B', "\x00\x00\xff\xff\x00\x01")) + sync, "08P01"},
		"bind of values":             {parse("SELECT $1::text") + string(message('B', "\x00\x00\x00\x00\xff\xff\x00\x00\x00\x01a")) + sync, "08P01"},
		"value of 2 GB":              {parse("SELECT $1::text") + string(message('B', "\x00\x00\x00\x00\x00\x01\x7f\xff\xff\xffa")) + sync, "08P01"},
		"value of -2 bytes":          {parse("SELECT $1::text") + string(message('B', "\x00\x00\x00\x00\x00\x01\xff\xff\xff\xfea")) + sync, "08P01"},
		"value not UTF-8":            {parse("SELECT $1::text") + string(message('B', "\x00\x00\x00\x00\x00\x01\x00\x00\x00\x02\xff\xfe\x00\x00")) + sync, "22021"},
		"value with NUL":             {parse("SELECT $1::text") + string(message('B', "\x00\x00\x00\x00\x00\x01\x00\x00\x00\x02a\x00\x00\x00")) + sync, "22021"},
		"binary int of 3 bytes":      {parse("SELECT $1::int") + string(message('B', "\x00\x00\x00\x01\x00\x01\x00\x01\x00\x00\x00\x03abc\x00\x00")) + sync, "22P03 08P01"},
		"binary array of 2^31":       {parse("SELECT $1::int[]") + string(message('B', "\x00\x00\x00\x01\x00\x01\x00\x01\x00\x00\x00\x14\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x17\x7f\xff\xff\xff\x00\x00\x00\x01\x00\x00")) + sync, "22P03 54000 08P01"},
		"binary array of 2^31 dims":  {parse("SELECT $1::int[]") + string(message('B', "\x00\x00\x00\x01\x00\x01\x00\x01\x00\x00\x00\x0c\x7f\xff\xff\xff\x00\x00\x00\x00\x00\x00\x00\x17\x00\x00")) + sync, "22P03 54000 08P01"},
		"binary numeric of 65535":    {parse("SELECT $1::numeric") + string(message('B', "\x00\x00\x00\x01\x00\x01\x00\x01\x00\x00\x00\x08\xff\xff\x7f\xff\x00\x00\x00\x00\x00\x00")) + sync, "22P03 08P01"},
		"binary jsonb of version 9":  {parse("SELECT $1::jsonb") + string(message('B', "\x00\x00\x00\x01\x00\x01\x00\x01\x00\x00\x00\x03\x09{}\x00\x00")) + sync, "22P03 08P01 XX000"},
		"format 7":                   {parse("SELECT $1::text") + string(message('B', "\x00\x00\x00\x01\x00\x07\x00\x01\x00\x00\x00\x01a\x00\x00")) + sync, "22023 08P01"},
		"execute of nothing known":   {string(message('E', "nope\x00\x00\x00\x00\x00")) + sync, "34000"},
		"execute without end":        {string(message('E', "nope")) + sync, "08P01"},
		"describe of nothing known":  {string(message('D', "Snope\x00")) + sync, "26000"},
		"describe of a third kind":   {string(message('D', "Xnope\x00")) + sync, "08P01"},
		"close of a third kind":      {string(message('C', "Xnope\x00")) + sync, "08P01"},
		"name of 1 MB":               {string(message('P', strings.Repeat("n", 1<<20)+"\x00SELECT 1\x00\x00\x00")) + sync, ""},
		"many statements of no name": {strings.Repeat(parse("SELECT 1"), 20_000) + sync, ""},
		"terminate with a body":      {string(message('X', "bye")), ""},
	} {
		t.Run(name, func(t *testing.T) {
			conn := s.raw()
			go func() {
				conn.Write([]byte(c.send))
				// If the server ignored the message, closing our side ends the wait.
				conn.(*net.TCPConn).CloseWrite()
			}()
			got, closed, err := readResponse(conn)
			switch {
			case err != nil:
				t.Error(err)
			case c.want == "":
				if got == "XX000" {
					t.Errorf("an internal error (closed: %v)", closed)
				}
			case got == "" || !strings.Contains(c.want, got):
				t.Errorf("got %q (closed: %v), want %s", got, closed, c.want)
			}
		})
	}
	s.alive()
}

// Prepared statements and portals that are never closed must either hit a per-session limit or use
// little memory.
func TestManyPreparedStatements(t *testing.T) {
	s := start(t)
	conn := s.raw()
	go func() {
		var b []byte
		for i := range 50_000 {
			name := fmt.Sprintf("s%d", i)
			b = append(b, message('P', name+"\x00SELECT "+fmt.Sprint(i)+"\x00\x00\x00")...)
			b = append(b, message('B', name+"\x00"+name+"\x00\x00\x00\x00\x00\x00\x00")...)
			if len(b) > 1<<16 {
				if _, err := conn.Write(b); err != nil {
					return
				}
				b = b[:0]
			}
		}
		conn.Write(append(b, message('S', "")...))
	}()
	got, closed, err := readResponse(conn)
	t.Logf("state %q, closed %v", got, closed)
	if err != nil || got == "XX000" {
		t.Errorf("got %q, %v", got, err)
	}
	s.alive()
}
