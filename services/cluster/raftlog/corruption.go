package raftlog

import (
	"fmt"

	"nodedb.internal/services/base/dberr"
)

// CorruptionError describes where the log is corrupt. Its code is dberr.DataCorrupted. It is never
// returned for a state that a crash can leave behind.
type CorruptionError struct {
	File   string
	Offset int64  // start of the corrupt unit, or -1 if the file is missing
	Group  uint64 // 0 if unknown
	Index  uint64 // 0 if unknown
	Reason string
}

// Error names the file, the offset, and the entry if it is known.
func (e *CorruptionError) Error() string {
	s := fmt.Sprintf("raft log is corrupt: %s", e.File)
	if e.Offset >= 0 {
		s += fmt.Sprintf(", offset %d", e.Offset)
	}
	if e.Group != 0 {
		s += fmt.Sprintf(", group %d", e.Group)
	}
	if e.Index != 0 {
		s += fmt.Sprintf(", index %d", e.Index)
	}
	return s + ": " + e.Reason
}

// As makes the error readable as a *dberr.Error.
func (e *CorruptionError) As(target any) bool {
	t, ok := target.(**dberr.Error)
	if !ok {
		return false
	}
	*t = &dberr.Error{Code: dberr.DataCorrupted, Message: e.Error(), Hint: dberr.DataCorrupted.Info().Advice}
	return true
}

// Is reports whether target is dberr.DataCorrupted.
func (e *CorruptionError) Is(target error) bool {
	return target == dberr.DataCorrupted
}
