package client

import (
	"fmt"
	"strings"
	"testing"
)

func TestParseURL(t *testing.T) {
	for text, want := range map[string]string{
		"nodedb://ada:p%40ss@":                             "[127.0.0.1:6433] ada p@ss  map[] 0 plain",
		"nodedb://ada@[::1]:1/db?timezone=UTC&max_conns=2": "[[::1]:1] ada  db map[timezone:UTC] 2 plain",
		"nodedb://ada@localhost?also=db.example:2":         "[localhost:6433 db.example:2] ada   map[] 0 encrypted",
		"nodedb://ada@db.example?tls=off":                  "[db.example:6433] ada   map[] 0 plain",
	} {
		c, err := ParseURL(text)
		mode := map[bool]string{true: "plain", false: "encrypted"}[c.TLS == nil]
		if got := fmt.Sprintln(c.Addrs, c.User, c.Password, c.Database, c.Settings, c.MaxConns, mode); got != want+"\n" {
			t.Errorf("%s: got %q, %v, want %q", text, got, err, want)
		}
	}
	for _, text := range []string{"postgres://a:secret@b", "nodedb://a:secret@b:x", "nodedb://b?tls=maybe", "nodedb://b?max_conns=0"} {
		if _, err := ParseURL(text); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got %v", text, err)
		}
	}
}
