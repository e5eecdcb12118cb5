package doors

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"
)

// inLines has the requests of the line protocol listener, which never sends a long response.
var inLines = &requestSet{who: "/api/v2/me", read: "/query q=CREATE+DATABASE+public", sleep: "/write"}

// dialILP returns a client whose texts are a path, a space and a body. Parameters fill the text as
// in fmt.Sprintf. A write answers with its number of lines, and never ends if it has no body.
func dialILP(ctx context.Context, addr, user, password string) (*conn, error) {
	transport := &http.Transport{MaxConnsPerHost: 1}
	c := &conn{close: transport.CloseIdleConnections, query: func(ctx context.Context, text string, params ...any) (answer, error) {
		if len(params) > 0 {
			text = fmt.Sprintf(text, params...)
		}
		path, lines, _ := strings.Cut(text, " ")
		method, body := http.MethodPost, io.Reader(strings.NewReader(lines))
		switch text {
		case inLines.who:
			method = http.MethodGet
		case inLines.sleep:
			body = &endlessBody{}
		}
		req, err := http.NewRequestWithContext(ctx, method, "http://"+addr+path, body)
		if err != nil {
			return answer{}, err
		}
		req.SetBasicAuth(user, password)
		resp, err := transport.RoundTrip(req)
		if err != nil {
			return answer{}, err
		}
		defer resp.Body.Close()
		defer io.Copy(io.Discard, resp.Body)
		if resp.StatusCode == http.StatusNoContent {
			return answer{Rows: [][]any{{1 + strings.Count(lines, "\n")}}}, nil
		}
		return readILP(resp)
	}}
	if _, err := c.query(ctx, inLines.who); err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}

func readILP(resp *http.Response) (answer, error) {
	var reply struct{ Name, SQLState, Message string }
	switch err := json.NewDecoder(resp.Body).Decode(&reply); {
	case err != nil:
		return answer{}, fmt.Errorf("%s: %w", resp.Status, err)
	case resp.StatusCode == http.StatusOK:
		return answer{Rows: [][]any{{reply.Name}}}, nil
	case (strings.HasPrefix(reply.SQLState, "53") || strings.HasPrefix(reply.SQLState, "57")) &&
		(resp.StatusCode != http.StatusServiceUnavailable || resp.Header.Get("Retry-After") == ""):
		return answer{}, fmt.Errorf("the temporary failure %+v comes as %s, %v", reply, resp.Status, resp.Header)
	}
	return answer{}, refusal{SQLState: reply.SQLState, Message: reply.Message}
}

// endlessBody yields blank lines just fast enough that the listener keeps waiting for more.
type endlessBody struct{ pending bytes.Reader }

// Read pauses for a second after every 64 KiB.
func (b *endlessBody) Read(p []byte) (int, error) {
	if b.pending.Len() == 0 {
		time.Sleep(time.Second)
		b.pending.Reset(bytes.Repeat([]byte{'\n'}, 64<<10))
	}
	return b.pending.Read(p)
}
