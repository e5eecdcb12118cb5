package doors

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"syscall"

	"nodedb.internal/services/redis/resp"
	"nodedb.internal/services/testkit/redisdiff"
)

// dialRESP returns a client whose texts are Redis commands: unquoted words, followed by the
// parameters. A reply is one value.
func dialRESP(ctx context.Context, addr, user, password string) (*conn, error) {
	c, err := redisdiff.Dial(addr)
	if err != nil {
		return nil, err
	}
	hangUp := func() { c.Close() }
	query := func(ctx context.Context, text string, params ...any) (answer, error) {
		defer context.AfterFunc(ctx, hangUp)()
		args := strings.Fields(text)
		for _, p := range params {
			args = append(args, fmt.Sprint(p))
		}
		reply, err := c.Do(false, [][]string{args})
		if errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE) {
			return answer{}, refusal{SQLState: "57P01", Message: "sent away without a word, as by Redis"}
		} else if err != nil {
			return answer{}, err
		}
		return readRESP(reply, user)
	}
	if _, err := query(ctx, "AUTH", user, password); err != nil {
		hangUp()
		return nil, err
	}
	return &conn{close: hangUp, query: query}, nil
}

func readRESP(reply []byte, user string) (answer, error) {
	t, _, err := resp.Next(reply)
	text := string(t.Text)
	switch t.Kind {
	case '-':
		return answer{}, refusalOfRESP(text, user)
	case ':':
		text = strconv.FormatInt(t.N, 10)
	}
	return answer{Rows: [][]any{{text}}}, err
}

// refusalOfRESP translates a Redis error reply into the equivalent error of the other protocols.
func refusalOfRESP(text, user string) error {
	word, message, _ := strings.Cut(text, " ")
	switch {
	case text == "WRONGPASS invalid username-password pair or user is disabled.":
		return refusal{SQLState: "28P01", Message: fmt.Sprintf("password authentication failed for user %q", user)}
	case text == "ERR max number of clients reached", strings.HasPrefix(text, "ERR too many connections"):
		return refusal{SQLState: "53300", Message: message}
	}
	if state, ok := map[string]string{"NOAUTH": "28000", "NOPERM": "42501", "LOADING": "57P03"}[word]; ok {
		return refusal{SQLState: state, Message: message}
	}
	return errors.New(text)
}
