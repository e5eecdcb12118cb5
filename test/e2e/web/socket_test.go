package web

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/coder/websocket"
)

type socket struct {
	t *testing.T
	*websocket.Conn
}

func (s *server) dial() *socket {
	r := s.request(s.t.Context(), "GET ws", "")
	c, _, err := websocket.Dial(s.t.Context(), r.URL.String(), &websocket.DialOptions{HTTPHeader: r.Header})
	must(s.t, err)
	s.t.Cleanup(func() { c.CloseNow() })
	return &socket{s.t, c}
}

// send sends a request that is written as "method params". If the method is "raw", params is sent
// as the whole message.
func (s *socket) send(line string) {
	method, text, _ := strings.Cut(line, " ")
	if method != "raw" {
		text = fmt.Sprintf(`{"jsonrpc":"2.0","id":1,"method":%q,"params":%s}`, method, cmp.Or(text, "{}"))
	}
	must(s.t, s.Write(s.t.Context(), websocket.MessageText, []byte(text)))
}

func (s *socket) next() string {
	s.t.Helper()
	_, text, err := s.Read(s.t.Context())
	must(s.t, err)
	var m struct {
		Method         string
		Params, Result json.RawMessage
		Error          *struct {
			Code int
			Data json.RawMessage
		}
	}
	must(s.t, json.Unmarshal(text, &m))
	if m.Error != nil {
		return fmt.Sprint(m.Error.Code, " ", answer{text: string(m.Error.Data)}.brief())
	}
	return m.Method + string(m.Params) + string(m.Result)
}

func (s *socket) call(line string) string {
	s.send(line)
	return s.next()
}

// expect sends a request, unless line is empty, and checks that the next message contains part.
func (s *socket) expect(line, part string) {
	s.t.Helper()
	if line != "" {
		s.send(line)
	}
	if got := s.next(); !strings.Contains(got, part) {
		s.t.Fatalf("%s: got %s, want %s", line, got, part)
	}
}

func (s *socket) expectEnd(sqlstate string, status websocket.StatusCode) {
	s.t.Helper()
	s.expect("", sqlstate)
	if _, _, err := s.Read(s.t.Context()); websocket.CloseStatus(err) != status {
		s.t.Errorf("got %v, want %v", err, status)
	}
}

func TestNotificationsComeBetweenTransactions(t *testing.T) {
	s := start(t, t.TempDir())
	ws := s.dial()
	ws.expect(`listen {"channel":"A\"b"}`, "idle")
	s.sql(`NOTIFY "A""b", 'one'`)
	ws.expect("", `notification{"channel":"A\"b","payload":"one"`)
	ws.expect("begin", "open")
	s.dial().expect(`notify {"channel":"A\"b","payload":"two"}`, "idle")
	ws.expect("commit", "idle")
	ws.expect("", `"payload":"two"`)
	ws.expect(`unlisten {"channel":"A\"b"}`, "idle")
	s.sql(`NOTIFY "A""b"`)
	ws.expect("ping", "idle")
}

const endless = "SELECT pg_sleep(1000)"

func TestHowSocketsEnd(t *testing.T) {
	s := start(t, t.TempDir(), "--http-max-message=64KiB")
	s.sql("CREATE TABLE t (id int PRIMARY KEY)")

	ws := s.dial()
	ws.send("query " + queryOf(endless))
	s.awaitRunning(endless, "1")
	s.await("the cancel", func() bool {
		ws.send(`raw {"jsonrpc":"2.0","method":"cancel"}`)
		return s.sql("SELECT 1 FROM pg_stat_activity WHERE state = 'active' AND query = '"+endless+"'") == "[]"
	})
	ws.expect("", "57014")
	s.sql("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE query = '" + endless + "'")
	ws.expectEnd("57P01", websocket.StatusServiceRestart)

	ws = s.dial()
	ws.expect("query "+queryOf("BEGIN; INSERT INTO t VALUES (1)"), "open")
	ws.send("query " + queryOf(endless))
	ws.CloseNow()
	s.sql("INSERT INTO t VALUES (1)")

	ws = s.dial()
	ws.expect("query "+queryOf("SET idle_in_transaction_session_timeout = 1; BEGIN"), "open")
	ws.expectEnd("25P03", websocket.StatusPolicyViolation)

	ws = s.dial()
	ws.send("raw " + strings.Repeat(" ", 65<<10))
	ws.expectEnd("54000", websocket.StatusMessageTooBig)

	ws = s.dial()
	ws.expect("ping", "idle")
	go s.stop()
	ws.expectEnd("57P01", websocket.StatusServiceRestart)
}
