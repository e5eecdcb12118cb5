package compose

import (
	"context"
	"io"
	"net/http"
	"strings"

	"github.com/coder/websocket"
	"github.com/redis/go-redis/v9"

	"nodedb.internal/client"
)

// checkPorts tests the ports that compose.yaml publishes in addition to the PostgreSQL port.
func (p *project) checkPorts() {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.t.Context(), waitTimeout)
	defer cancel()
	check := func(what string, err error) {
		p.t.Helper()
		if err != nil {
			p.t.Fatalf("%s: %v", what, err)
		}
	}
	at := "://nodedb:" + p.password + "@127.0.0.1"

	for path, want := range map[string]string{"/": "<title>NodeDB", "/v1/cluster": `"membership-3"`, "/v1/collections/t/7": `"id":7`} {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http"+at+":6480"+path, nil)
		check(path, err)
		res, err := http.DefaultClient.Do(req)
		check(path, err)
		body, err := io.ReadAll(res.Body)
		res.Body.Close()
		if err != nil || res.StatusCode != http.StatusOK || !strings.Contains(string(body), want) {
			p.t.Errorf("GET %s: %s, %v, want %s in\n%s", path, res.Status, err, want, body)
		}
	}

	socket, _, err := websocket.Dial(ctx, "ws"+at+":6480/v1/ws", nil)
	check("WebSocket", err)
	defer socket.CloseNow()
	hear := func(want string) {
		p.t.Helper()
		if _, message, err := socket.Read(ctx); err != nil || !strings.Contains(string(message), want) {
			p.t.Fatalf("WebSocket: %s, %v, want %s", message, err, want)
		}
	}
	check("listen", socket.Write(ctx, websocket.MessageText, []byte(`{"jsonrpc":"2.0","id":1,"method":"listen","params":{"channel":"c"}}`)))
	hear(`"result"`)

	db, err := client.Open("nodedb" + at + ":6433")
	check("the native client", err)
	defer db.Close()
	_, err = db.Query(ctx, "NOTIFY c, 'native'")
	check("NOTIFY", err)
	hear(`"payload":"native"`)

	keys := redis.NewClient(&redis.Options{Addr: "127.0.0.1:6381", Password: p.password, ReadTimeout: waitTimeout})
	defer keys.Close()
	check("a client of Redis", keys.Set(ctx, "k", "v", 0).Err())

	line, err := http.NewRequestWithContext(ctx, http.MethodPost, "http"+at+":8086/write", strings.NewReader("cpu,host=a usage=1"))
	check("a line", err)
	written, err := http.DefaultClient.Do(line)
	check("a line", err)
	written.Body.Close()
	if written.StatusCode != http.StatusNoContent {
		p.t.Errorf("POST /write: %s", written.Status)
	}
}
