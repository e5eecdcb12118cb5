// Package pgscript drives the PostgreSQL wire protocol message by message, for scripted tests.
//
// A script has one message per line: Query "sql", Parse name "sql" oid..., Bind portal statement
// value... [in=1] [out=1], Describe S|P name, Execute portal limit, Close S|P name, Sync, Flush,
// CopyData "data", CopyDone, CopyFail "why", Terminate, Function, Raw hex. A value is NULL, a word,
// or a Go-quoted string. Responses are also printed one per line.
package pgscript

import (
	"encoding/hex"
	"fmt"
	"net"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/xdg-go/scram"
)

// New returns a Conn that wraps nc. Nothing must have been sent on nc yet.
func New(nc net.Conn) *Conn { return &Conn{NC: nc, F: pgproto3.NewFrontend(nc, nc)} }

// Start sends a startup message and authenticates with SCRAM or trust. After SCRAM, the caller
// still has to read AuthenticationOk and the messages that follow it. With trust authentication,
// Start has already consumed AuthenticationOk.
func (s *Conn) Start(t testing.TB, params map[string]string, password string) {
	t.Helper()
	s.F.Send(&pgproto3.StartupMessage{ProtocolVersion: pgproto3.ProtocolVersion30, Parameters: params})
	s.Flush(t)
	s.Exchange(t, password)
}

// Conn is a connection to a server, driven message by message.
type Conn struct {
	NC net.Conn
	F  *pgproto3.Frontend
}

// Flush sends the messages that are queued in F.
func (s *Conn) Flush(t testing.TB) {
	t.Helper()
	if err := s.F.Flush(); err != nil {
		t.Fatal(err)
	}
}

// Exchange performs the SCRAM exchange until it completes or the server ends it. It returns the
// other messages that the server sent in the meantime, and the server's challenge.
func (s *Conn) Exchange(t testing.TB, pass string) (said, challenge string) {
	t.Helper()
	client, err := scram.SHA256.NewClientUnprepped("", pass, "")
	if err != nil {
		t.Fatal(err)
	}
	conversation := client.NewConversation()
	for {
		m, err := s.F.Receive()
		if err != nil {
			return said + "end\n", challenge
		}
		switch m := m.(type) {
		case *pgproto3.AuthenticationSASL:
			first, _ := conversation.Step("")
			s.F.Send(&pgproto3.SASLInitialResponse{AuthMechanism: "SCRAM-SHA-256", Data: []byte(first)})
		case *pgproto3.AuthenticationSASLContinue:
			challenge = string(m.Data)
			next, err := conversation.Step(challenge)
			if err != nil {
				t.Fatal(err)
			}
			s.F.Send(&pgproto3.SASLResponse{Data: []byte(next)})
		case *pgproto3.AuthenticationSASLFinal:
			if _, err := conversation.Step(string(m.Data)); err != nil {
				t.Fatal(err)
			}
			return said, challenge
		case *pgproto3.AuthenticationOk:
			return said + Show(m) + "\n", challenge
		case *pgproto3.ErrorResponse:
			return said + Show(m) + "\n", challenge
		default:
			said += Show(m) + "\n"
		}
		s.Flush(t)
	}
}

// Send sends the messages in input and returns the responses. If until is not empty, it reads up to
// the first message of that type. Otherwise it reads want ReadyForQuery messages, where -1 means
// one for each Query, Sync and Function message sent.
func (s *Conn) Send(t testing.TB, input, until string, want int) string {
	ready := 0
	for _, line := range strings.Split(strings.TrimSpace(input), "\n") {
		if line = strings.TrimSpace(line); line == "" {
			continue
		}
		w := splitWords(t, line)
		switch w[0] {
		case "Query", "Sync", "Function":
			ready++
		}
		if w[0] == "Raw" {
			s.Flush(t)
			b, err := hex.DecodeString(strings.Join(w[1:], ""))
			if err != nil {
				t.Fatal(err)
			}
			if _, err := s.NC.Write(b); err != nil {
				t.Fatal(err)
			}
			continue
		}
		s.F.Send(parseMessage(t, w))
	}
	s.Flush(t)
	if want >= 0 {
		ready = want
	}
	return s.Read(t, ready, until)
}

// Read returns the formatted messages up to the ready-th ReadyForQuery, or up to the first message
// of type until.
func (s *Conn) Read(t testing.TB, ready int, until string) string {
	var b strings.Builder
	for until != "" || ready > 0 {
		m, err := s.F.Receive()
		if err != nil {
			if ne, ok := err.(net.Error); ok && ne.Timeout() {
				return b.String() + "nothing more came\n"
			}
			b.WriteString("end\n")
			break
		}
		text := Show(m)
		b.WriteString(text + "\n")
		kind, _, _ := strings.Cut(text, " ")
		if kind == "Ready" {
			ready--
		}
		if kind == until {
			break
		}
	}
	return b.String()
}

// splitWords splits a line at spaces. A word may be a Go-quoted string.
func splitWords(t testing.TB, line string) []string {
	var all []string
	for line = strings.TrimSpace(line); line != ""; line = strings.TrimSpace(line) {
		if line[0] == '"' {
			q, err := strconv.QuotedPrefix(line)
			if err != nil {
				t.Fatalf("%s: %v", line, err)
			}
			w, _ := strconv.Unquote(q)
			all, line = append(all, w), line[len(q):]
			continue
		}
		w, rest, _ := strings.Cut(line, " ")
		all, line = append(all, w), rest
	}
	return all
}

func parseMessage(t testing.TB, w []string) pgproto3.FrontendMessage {
	arg := func(i int) string {
		if i < len(w) {
			return w[i]
		}
		return ""
	}
	switch w[0] {
	case "Query":
		return &pgproto3.Query{String: arg(1)}
	case "Parse":
		m := &pgproto3.Parse{Name: arg(1), Query: arg(2)}
		for _, o := range w[3:] {
			n, _ := strconv.Atoi(o)
			m.ParameterOIDs = append(m.ParameterOIDs, uint32(n))
		}
		return m
	case "Bind":
		m := &pgproto3.Bind{DestinationPortal: arg(1), PreparedStatement: arg(2)}
		for _, v := range w[min(3, len(w)):] {
			if list, ok := strings.CutPrefix(v, "in="); ok {
				m.ParameterFormatCodes = parseFormatCodes(list)
			} else if list, ok := strings.CutPrefix(v, "out="); ok {
				m.ResultFormatCodes = parseFormatCodes(list)
			} else if v == "NULL" {
				m.Parameters = append(m.Parameters, nil)
			} else {
				m.Parameters = append(m.Parameters, []byte(v))
			}
		}
		return m
	case "Describe":
		return &pgproto3.Describe{ObjectType: arg(1)[0], Name: arg(2)}
	case "Execute":
		n, _ := strconv.Atoi(arg(2))
		return &pgproto3.Execute{Portal: arg(1), MaxRows: uint32(n)}
	case "Close":
		return &pgproto3.Close{ObjectType: arg(1)[0], Name: arg(2)}
	case "Sync":
		return &pgproto3.Sync{}
	case "Flush":
		return &pgproto3.Flush{}
	case "CopyData":
		return &pgproto3.CopyData{Data: []byte(arg(1))}
	case "CopyDone":
		return &pgproto3.CopyDone{}
	case "CopyFail":
		return &pgproto3.CopyFail{Message: arg(1)}
	case "Terminate":
		return &pgproto3.Terminate{}
	case "Function":
		return &pgproto3.FunctionCall{}
	}
	t.Fatalf("unknown message %s", w[0])
	return nil
}

func parseFormatCodes(list string) []int16 {
	var all []int16
	for _, s := range strings.Split(list, ",") {
		n, _ := strconv.Atoi(s)
		all = append(all, int16(n))
	}
	return all
}

// Show formats a message from the server as one line.
func Show(m pgproto3.BackendMessage) string {
	switch m := m.(type) {
	case *pgproto3.ReadyForQuery:
		return fmt.Sprintf("Ready %c", m.TxStatus)
	case *pgproto3.ParameterStatus:
		return fmt.Sprintf("Setting %s=%s", m.Name, m.Value)
	case *pgproto3.BackendKeyData:
		return fmt.Sprintf("Key of %d bytes", len(m.SecretKey))
	case *pgproto3.AuthenticationOk:
		return "AuthenticationOk"
	case *pgproto3.RowDescription:
		var cols []string
		for _, f := range m.Fields {
			cols = append(cols, fmt.Sprintf("%s:%d/%d", f.Name, f.DataTypeOID, f.Format))
		}
		return "RowDescription " + strings.Join(cols, " ")
	case *pgproto3.ParameterDescription:
		return fmt.Sprint("ParameterDescription ", m.ParameterOIDs)
	case *pgproto3.DataRow:
		var vals []string
		for _, v := range m.Values {
			if v == nil {
				vals = append(vals, "NULL")
			} else {
				vals = append(vals, fmt.Sprintf("%q", v))
			}
		}
		return "Row " + strings.Join(vals, " ")
	case *pgproto3.CommandComplete:
		return fmt.Sprintf("Complete %s", m.CommandTag)
	case *pgproto3.ErrorResponse:
		return "Error " + fieldsOf(m)
	case *pgproto3.NoticeResponse:
		return "Notice " + fieldsOf((*pgproto3.ErrorResponse)(m))
	case *pgproto3.CopyInResponse:
		return fmt.Sprintf("CopyIn %d columns", len(m.ColumnFormatCodes))
	case *pgproto3.CopyOutResponse:
		return fmt.Sprintf("CopyOut %d columns", len(m.ColumnFormatCodes))
	case *pgproto3.CopyData:
		return fmt.Sprintf("CopyData %q", m.Data)
	case *pgproto3.NegotiateProtocolVersion:
		return fmt.Sprintf("Negotiate %d.%d %q", m.NewestMinorProtocol>>16, m.NewestMinorProtocol&0xffff, m.UnrecognizedOptions)
	}
	return strings.TrimPrefix(fmt.Sprintf("%T", m), "*pgproto3.")
}

func fieldsOf(m *pgproto3.ErrorResponse) string {
	s := fmt.Sprintf("%s %s %s", m.Severity, m.Code, m.Message)
	if m.Detail != "" {
		s += " detail=" + m.Detail
	}
	if m.Hint != "" {
		s += " hint=" + m.Hint
	}
	if m.Position > 0 {
		s += fmt.Sprintf(" position=%d", m.Position)
	}
	if m.Where != "" {
		s += fmt.Sprintf(" context=%q", m.Where)
	}
	return s
}
