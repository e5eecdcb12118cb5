package calendar

import "nodedb.internal/services/base/dberr"

// ErrIntervalRange returns the error for an interval that is out of range.
func ErrIntervalRange() error {
	return dberr.New(dberr.DatetimeFieldOverflow, "interval out of range")
}

// ErrTimestampRange returns the error for a timestamp that is out of range.
func ErrTimestampRange() error {
	return dberr.New(dberr.DatetimeFieldOverflow, "timestamp out of range")
}

// ErrDateRange returns the error for a date that is out of range.
func ErrDateRange() error { return dberr.New(dberr.DatetimeFieldOverflow, "date out of range") }
