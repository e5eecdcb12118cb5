package raftgroup

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"testing"
)

func TestRaftMessagesComeOneLevelLower(t *testing.T) {
	for level, want := range map[slog.Level]struct{ has, lacks string }{
		slog.LevelDebug: {"level=DEBUG msg=\"raft: entering leader state\"", "level=INFO msg=\"raft: entering"},
		slog.LevelInfo:  {"", "entering leader state"},
	} {
		var out bytes.Buffer
		l := openLog(t, t.TempDir())
		g, err := Start(Config{ID: 9, Node: "n1", Log: l.Group(9), FSM: &counter{},
			Logger: slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: level}))})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := g.WaitLeading(context.Background()); err != nil {
			t.Fatal(err)
		}
		shutdown(t, g)
		l.Close()
		if got := out.String(); !strings.Contains(got, want.has) || strings.Contains(got, want.lacks) {
			t.Errorf("level %v: got\n%s\nwant %q in it and %q not", level, got, want.has, want.lacks)
		}
	}
}
