package calendar

import "nodedb.internal/services/base/dberr"

// ErrIntervalRange is the error of an interval that overflows.
func ErrIntervalRange() error {
	return dberr.New(dberr.DatetimeFieldOverflow, "interval out of range")
}

// ErrTimestampRange is the error of a timestamp that overflows.
func ErrTimestampRange() error {
	return dberr.New(dberr.DatetimeFieldOverflow, "timestamp out of range")
}

// ErrDateRange is the error of a date that overflows.
func ErrDateRange() error { return dberr.New(dberr.DatetimeFieldOverflow, "date out of range") }
