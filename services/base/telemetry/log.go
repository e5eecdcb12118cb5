package telemetry

import (
	"fmt"
	"io"
	"log/slog"
	"strings"
)

// LogConfig holds the log level and format.
type LogConfig struct {
	Level  string // debug, info, warn, error
	Format string // text, json
}

// Validate returns an error if the log level or format is unknown.
func (c LogConfig) Validate() error {
	_, err := c.newHandler(io.Discard)
	return err
}

// NewLogger returns a logger that writes to w.
func NewLogger(w io.Writer, c LogConfig) (*slog.Logger, error) {
	h, err := c.newHandler(w)
	if err != nil {
		return nil, err
	}
	return slog.New(h), nil
}

func (c LogConfig) newHandler(w io.Writer) (slog.Handler, error) {
	var level slog.Level
	switch strings.ToLower(c.Level) {
	case "debug":
		level = slog.LevelDebug
	case "", "info":
		level = slog.LevelInfo
	case "warn", "warning":
		level = slog.LevelWarn
	case "error":
		level = slog.LevelError
	default:
		return nil, fmt.Errorf("log level %q: want debug, info, warn or error", c.Level)
	}
	opts := &slog.HandlerOptions{Level: level}
	switch strings.ToLower(c.Format) {
	case "", "text":
		return slog.NewTextHandler(w, opts), nil
	case "json":
		return slog.NewJSONHandler(w, opts), nil
	}
	return nil, fmt.Errorf("log format %q: want text or json", c.Format)
}
