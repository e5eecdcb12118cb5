// Package timetext parses and formats dates, times and intervals in all of PostgreSQL's styles. It
// works on broken-down times, which package value converts to and from Values.
package timetext

import "time"

// Reading holds the session settings that affect parsing.
type Reading struct {
	Order DateOrder
	Zone  *time.Location // used if the input names no zone
	Now   time.Time      // if zero, 'now', 'today' and similar words are rejected
}

// DateStyle is the output format of dates.
type DateStyle uint8

// The date styles.
const (
	DateISO DateStyle = iota
	DateSQL
	DatePostgres
	DateGerman
)

// DateOrder is the order of day, month and year in an ambiguous date such as 1/2/2003.
type DateOrder uint8

// The date orders.
const (
	OrderMDY DateOrder = iota
	OrderDMY
	OrderYMD
)

// IntervalStyle is the output format of intervals.
type IntervalStyle uint8

// The interval styles.
const (
	IntervalPostgres IntervalStyle = iota
	IntervalPostgresVerbose
	IntervalSQLStandard
	IntervalISO8601
)

// String returns the style as it appears in the DateStyle setting.
func (s DateStyle) String() string { return [...]string{"ISO", "SQL", "Postgres", "German"}[s] }

// String returns the order as it appears in the DateStyle setting.
func (o DateOrder) String() string { return [...]string{"MDY", "DMY", "YMD"}[o] }

// String returns the value of the setting IntervalStyle.
func (s IntervalStyle) String() string {
	return [...]string{"postgres", "postgres_verbose", "sql_standard", "iso_8601"}[s]
}

// These bits identify the fields of an interval. A typmod stores them above the precision.
const (
	IntervalMonth  = 1 << 1
	IntervalYear   = 1 << 2
	IntervalDay    = 1 << 3
	IntervalHour   = 1 << 10
	IntervalMinute = 1 << 11
	IntervalSecond = 1 << 12

	IntervalFullRange     = 0x7fff
	IntervalFullPrecision = 0xffff
)
