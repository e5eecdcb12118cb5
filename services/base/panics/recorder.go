package panics

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"nodedb.internal/services/base/dberr"
)

const (
	// findingTTL is how long a panic remains a finding.
	findingTTL = 24 * time.Hour
	// maxKinds limits the kinds of work that a Recorder remembers.
	maxKinds = 32
)

// Recorder remembers the latest panic of each kind of work that was passed to Log. Its zero value is
// ready, and it is safe for concurrent use.
type Recorder struct {
	mu     sync.Mutex // guards latest
	latest map[string]occurrence
}

type occurrence struct {
	text  string
	at    time.Time
	count int
}

// Wrap returns a logger that writes to log and reports panics to the Recorder. Loggers that are derived
// from it do the same, so a component needs only its logger to report a panic.
func (r *Recorder) Wrap(log *slog.Logger) *slog.Logger {
	return slog.New(recordingHandler{log.Handler(), r})
}

// Findings returns one error for each kind of work that has panicked recently.
func (r *Recorder) Findings() (findings []error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.latest, func(_ string, o occurrence) bool { return time.Since(o.at) > findingTTL })
	for _, message := range slices.Sorted(maps.Keys(r.latest)) {
		o := r.latest[message]
		findings = append(findings, dberr.New(dberr.Internal, "%s at %s (%d in total): %.300q", message, o.at.UTC().Format(time.RFC3339), o.count, o.text).
			WithHint("Only that work failed, and the process keeps running. This is a bug in NodeDB. Please report it with the stack trace from the log."))
	}
	return findings
}

func (r *Recorder) recordPanic(entry slog.Record, p *Panic) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.latest == nil {
		r.latest = map[string]occurrence{}
	}
	if previous, known := r.latest[entry.Message]; known || len(r.latest) < maxKinds {
		r.latest[entry.Message] = occurrence{p.Error(), entry.Time, previous.count + 1}
	}
}

type recordingHandler struct {
	next     slog.Handler
	recorder *Recorder
}

// Enabled accepts errors even if the next handler discards them.
func (h recordingHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return level >= slog.LevelError || h.next.Enabled(ctx, level)
}

// Handle records the entry's panic, if it has one, and passes the entry on.
func (h recordingHandler) Handle(ctx context.Context, entry slog.Record) error {
	if entry.Level < slog.LevelError {
		return h.next.Handle(ctx, entry)
	}
	for attr := range entry.Attrs {
		if p, ok := attr.Value.Any().(*Panic); ok {
			h.recorder.recordPanic(entry, p)
		}
	}
	if !h.next.Enabled(ctx, entry.Level) {
		return nil
	}
	return h.next.Handle(ctx, entry)
}

// WithAttrs implements slog.Handler.
func (h recordingHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return recordingHandler{h.next.WithAttrs(attrs), h.recorder}
}

// WithGroup implements slog.Handler.
func (h recordingHandler) WithGroup(name string) slog.Handler {
	return recordingHandler{h.next.WithGroup(name), h.recorder}
}
