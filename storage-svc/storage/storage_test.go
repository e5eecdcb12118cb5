package storage

import (
	"errors"
	"testing"

	"nodedb.internal/services/base/lifecycle"
)

// If startup is interrupted, the log may be closed before it was opened. It must not be opened
// afterwards, because nothing would close it.
func TestALogIsNotOpenedBehindItsEnd(t *testing.T) {
	s := New(DefaultConfig())
	if err := s.closeLog(); err != nil {
		t.Fatal(err)
	}
	if err := s.openLog(); !errors.Is(err, lifecycle.ErrDraining) || s.wal != nil {
		t.Errorf("got %v, and a log: %v", err, s.wal != nil)
	}
}
