package panics

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"nodedb.internal/services/base/dberr"
)

func dereferenceNil() error {
	var p *error
	return *p
}

func TestCatchReturnsAnInternalError(t *testing.T) {
	err := Catch(dereferenceNil)
	if !Is(err) || dberr.CodeOf(err) != dberr.Internal || !strings.Contains(err.Error(), "panics.dereferenceNil, line") {
		t.Errorf("got %v, want an internal error that names the function", err)
	}
	if remote := dberr.New(dberr.Internal, "%s", dberr.From(err).Message); !Is(fmt.Errorf("shard 1: %w", remote)) {
		t.Error("a panic is not recognized by its code and message alone")
	}
	if ordinary := errors.New("ordinary"); Is(ordinary) || Catch(func() error { return ordinary }) != ordinary {
		t.Error("an ordinary error is taken for a panic")
	}
}

func TestWaitGroupPassesAPanicOn(t *testing.T) {
	finished := false
	err := Catch(func() error {
		var g WaitGroup
		g.Go(func() { _ = dereferenceNil() })
		g.Go(func() { finished = true })
		g.Wait()
		return nil
	})
	if !finished || !Is(err) || !strings.Contains(err.Error(), "dereferenceNil") {
		t.Errorf("got %v with finished=%v, want the original panic after all goroutines have ended", err, finished)
	}
}

func TestLoggedPanicsAreFindingsForADay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		var r Recorder
		err := Catch(dereferenceNil)
		log := r.Wrap(slog.New(slog.NewTextHandler(&out, nil))).With("service", "test")
		Log(log, "a job", err)
		Log(log, "a statement", err) // The first call has logged this panic already.
		Log(log, "a statement", errors.New("ordinary"))
		Log(r.Wrap(slog.New(slog.DiscardHandler)), "a job", Catch(dereferenceNil))
		if got := out.String(); strings.Count(got, "\n") != 1 || !strings.Contains(got, "goroutine ") {
			t.Errorf("got log %q, want one entry with a stack trace", got)
		}
		if got := r.Findings(); len(got) != 1 || !strings.Contains(got[0].Error(), "(2 in total)") {
			t.Errorf("got findings %v, want one that counts two panics", got)
		}
		time.Sleep(findingTTL + time.Second)
		if got := r.Findings(); len(got) != 0 {
			t.Errorf("got findings %v after a day, want none", got)
		}
	})
}
