// Package timetext reads and writes dates, times and intervals in all of PostgreSQL's styles. It
// works on broken-down times; package value makes Values of them.
package timetext

import "time"

// Reading is what the meaning of a text depends on.
type Reading struct {
	Order DateOrder
	Zone  *time.Location // of texts that name none
	Now   time.Time      // zero: 'now', 'today' and their kin are refused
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

// DateOrder says which of 1/2/2003 is the month.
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

// String returns the setting's value, with the order.
func (s DateStyle) String() string { return [...]string{"ISO", "SQL", "Postgres", "German"}[s] }

// String returns the word of the setting DateStyle.
func (o DateOrder) String() string { return [...]string{"MDY", "DMY", "YMD"}[o] }

// String returns the value of the setting IntervalStyle.
func (s IntervalStyle) String() string {
	return [...]string{"postgres", "postgres_verbose", "sql_standard", "iso_8601"}[s]
}

// The bits of an interval's typmod, above its precision.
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
