package pgwire

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"sort"
	"strings"
	"unicode/utf8"

	"github.com/jackc/pgx/v5/pgproto3"

	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/frontend-svc/internal/session"
	"nodedb.internal/services/base/dberr"
)

// These codes take the place of the protocol version in a startup packet.
const (
	codeCancel = 80877102
	codeSSL    = 80877103
	codeGSS    = 80877104

	version30 = 3 << 16
	version32 = 3<<16 | 2

	// maxStart is PostgreSQL's MAX_STARTUP_PACKET_LENGTH.
	maxStart = 10_000
	alpn     = "postgresql"
)

// startMessage is a parsed StartupMessage.
type startMessage struct {
	version uint32
	params  map[string]string
	unknown []string // unrecognized protocol options
}

// readStartup handles encryption requests and returns the startup message that follows them. After a
// cancel request it returns listener.ErrCloseSilently, which closes the connection.
func (c *conn) readStartup() (*startMessage, error) {
	if err := c.Sniff(); err != nil {
		return nil, err
	}
	ssl, gss := c.TLS != nil, false
	if ssl && c.TLS.NegotiatedProtocol != alpn {
		return nil, dberr.New(dberr.ProtocolViolation, "received direct SSL connection request without ALPN protocol negotiation extension")
	}
	for {
		var first [4]byte
		if _, err := io.ReadFull(c, first[:]); err != nil {
			return nil, listener.ErrCloseSilently
		}
		n := binary.BigEndian.Uint32(first[:])
		if n < 8 || n > maxStart {
			return nil, dberr.New(dberr.ProtocolViolation, "invalid length of startup packet")
		}
		body := make([]byte, n-4)
		if _, err := io.ReadFull(c, body); err != nil {
			return nil, listener.ErrCloseSilently
		}
		switch code := binary.BigEndian.Uint32(body); {
		case code == codeCancel:
			c.srv.cancelRequest(body)
			return nil, listener.ErrCloseSilently
		case code == codeSSL && !ssl:
			ssl = true
			if c.srv.Certificate == nil {
				if err := c.answerEncryptionRequest('N'); err != nil {
					return nil, err
				}
				continue
			}
			if err := c.answerEncryptionRequest('S'); err != nil {
				return nil, err
			}
			if err := c.Encrypt(); err != nil {
				return nil, err
			}
		case code == codeGSS && !gss:
			gss = true
			if err := c.answerEncryptionRequest('N'); err != nil {
				return nil, err
			}
		case code>>16 != 3:
			return nil, dberr.New(dberr.FeatureNotSupported, "unsupported frontend protocol %d.%d: server supports 3.0 to 3.2",
				code>>16, code&0xffff)
		default:
			return parseStart(code, body[4:])
		}
	}
}

// answerEncryptionRequest sends the single byte that answers an encryption request.
func (c *conn) answerEncryptionRequest(b byte) error {
	if _, err := c.Write([]byte{b}); err != nil {
		return listener.ErrCloseSilently
	}
	return nil
}

func parseStart(version uint32, b []byte) (*startMessage, error) {
	m := &startMessage{version: version, params: map[string]string{}}
	errLayout := dberr.New(dberr.ProtocolViolation, "invalid startup packet layout: expected terminator as last byte")
	for {
		name, rest, ok := bytes.Cut(b, []byte{0})
		if !ok {
			return nil, errLayout
		}
		if len(name) == 0 {
			if len(rest) > 0 {
				return nil, errLayout
			}
			break
		}
		v, rest, ok := bytes.Cut(rest, []byte{0})
		if !ok {
			return nil, errLayout
		}
		b = rest
		if bytes.HasPrefix(name, []byte("_pq_.")) {
			m.unknown = append(m.unknown, string(name))
			continue
		}
		if !utf8.Valid(name) || !utf8.Valid(v) {
			return nil, dberr.New(dberr.CharacterNotInRepertoire, "the startup packet is not UTF-8")
		}
		m.params[string(name)] = string(v)
	}
	return m, nil
}

// startSession performs the handshake, authenticates the client and creates its session.
func (c *conn) startSession() error {
	m, err := c.readStartup()
	if err != nil {
		return err
	}
	user := m.params["user"]
	database := m.params["database"]
	if database == "" {
		database = user
	}
	switch {
	case user == "":
		return dberr.New(dberr.InvalidAuthorization, "no PostgreSQL user name specified in startup packet")
	case !isOff(m.params["replication"]):
		return dberr.New(dberr.FeatureNotSupported, "replication connections are not supported")
	}
	if err := c.Admit(); err != nil {
		return err
	}
	if m.version > version32 || len(m.unknown) > 0 {
		c.w.send(&pgproto3.NegotiateProtocolVersion{
			NewestMinorProtocol: min(m.version, version32), UnrecognizedOptions: m.unknown,
		})
	}
	known, err := c.authenticate(user)
	if err != nil {
		return err
	}
	if database != c.srv.Config.Database {
		return dberr.New(dberr.InvalidCatalogName, "database %q does not exist", database)
	}
	if err := c.Register(known); err != nil {
		return err
	}
	c.s = c.NewSessionWith(session.Client{Wake: c.Interrupt, Interrupt: c.interruptCopy})
	c.id = c.s.ID()
	c.w.charset = c.s.Charset
	c.srv.registerCancelKey(c, m.version >= version32)
	c.out.c = c
	if err := c.applyStartupSettings(m.params); err != nil {
		return err
	}
	c.Started()
	c.w.send(&pgproto3.AuthenticationOk{})
	c.sendParameterStatus()
	c.w.send(&pgproto3.BackendKeyData{ProcessID: uint32(c.PID), SecretKey: c.key})
	c.readyForQuery()
	return c.w.flush()
}

// isOff reports whether a boolean parameter is absent or false.
func isOff(v string) bool {
	switch strings.ToLower(v) {
	case "", "false", "off", "no", "0":
		return true
	}
	return false
}

// applyStartupSettings applies the settings in a startup message.
func (c *conn) applyStartupSettings(params map[string]string) error {
	set := map[string]string{}
	options, err := parseOptions(params["options"])
	if err != nil {
		return err
	}
	for _, o := range options {
		set[strings.ToLower(o[0])] = o[1]
	}
	for name, v := range params {
		switch name {
		case "user", "database", "options", "replication":
		default:
			set[strings.ToLower(name)] = v
		}
	}
	names := make([]string, 0, len(set))
	for name := range set {
		names = append(names, name)
	}
	sort.Strings(names)
	for _, name := range names {
		ctx, cancel := context.WithTimeout(c.ctx, c.srv.Config.StartTimeout)
		err := c.s.Set(ctx, name, set[name], &c.out)
		cancel()
		if err != nil {
			return err
		}
	}
	c.s.Started()
	return nil
}

// parseOptions parses the command line that libpq sends as "options". Words are separated by white
// space, and a backslash escapes the next byte. Settings have the form -c name=value or
// --name=value.
func parseOptions(s string) ([][2]string, error) {
	var words []string
	var word []byte
	in := false
	for i := 0; i < len(s); i++ {
		switch ch := s[i]; {
		case ch == '\\' && i+1 < len(s):
			i++
			word, in = append(word, s[i]), true
		case ch == ' ' || ch == '\t' || ch == '\n' || ch == '\r':
			if in {
				words, word, in = append(words, string(word)), nil, false
			}
		default:
			word, in = append(word, ch), true
		}
	}
	if in {
		words = append(words, string(word))
	}
	var all [][2]string
	for i := 0; i < len(words); i++ {
		w := words[i]
		switch {
		case w == "-c" && i+1 < len(words):
			i++
			w = words[i]
		case strings.HasPrefix(w, "-c"):
			w = w[2:]
		case strings.HasPrefix(w, "--"):
			w = w[2:]
		default:
			return nil, dberr.New(dberr.SyntaxError, "invalid command-line argument for server process: %s", w)
		}
		name, v, ok := strings.Cut(w, "=")
		if !ok || name == "" {
			return nil, dberr.New(dberr.SyntaxError, "-c %s requires a value", w)
		}
		all = append(all, [2]string{strings.ReplaceAll(name, "-", "_"), v})
	}
	return all, nil
}
