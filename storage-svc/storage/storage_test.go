package storage

import (
	"errors"
	"testing"

	"nodedb.internal/services/base/lifecycle"
)

// A start that ends early closes the log before it is opened: nobody would close it again.
func TestALogIsNotOpenedBehindItsEnd(t *testing.T) {
	s := New(DefaultConfig())
	if err := s.closeLog(); err != nil {
		t.Fatal(err)
	}
	if err := s.openLog(); !errors.Is(err, lifecycle.ErrDraining) || s.wal != nil {
		t.Errorf("got %v, and a log: %v", err, s.wal != nil)
	}
}
