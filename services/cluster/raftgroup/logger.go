package raftgroup

import (
	"context"
	"io"
	"log/slog"

	"github.com/hashicorp/go-hclog"
)

// raftLogger forwards raft's log messages, each one level lower than raft chose. Elections are
// routine, and this package reports the causes of raft's warnings itself when they matter.
func raftLogger(to *slog.Logger) hclog.Logger {
	level := hclog.Error
	switch ctx := context.Background(); {
	case to.Enabled(ctx, slog.LevelDebug):
		level = hclog.Info
	case to.Enabled(ctx, slog.LevelInfo):
		level = hclog.Warn
	}
	l := hclog.NewInterceptLogger(&hclog.LoggerOptions{Level: hclog.Off, Output: io.Discard})
	l.RegisterSink(logSink{to, level})
	return l
}

// logSink implements hclog.SinkAdapter.
type logSink struct {
	to    *slog.Logger
	level hclog.Level
}

// Accept implements hclog.SinkAdapter.
func (s logSink) Accept(_ string, level hclog.Level, msg string, args ...any) {
	if level < s.level {
		return
	}
	to := slog.LevelDebug
	switch level {
	case hclog.Warn:
		to = slog.LevelInfo
	case hclog.Error:
		to = slog.LevelWarn
	}
	s.to.Log(context.Background(), to, "raft: "+msg, args...)
}
