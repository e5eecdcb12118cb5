// Package cron parses the schedule expressions of pg_cron and computes the times that they select.
//
// An expression is one of the following:
//
//   - Five fields for the minute, the hour, the day of the month, the month and the day of the week, as in
//     crontab(5). A field is a list of values, ranges and *, and the latter two can have a step. Months
//     and days of the week can be written as their first three letters. Sunday is 0 or 7. The day of the
//     month can be $ for the last day.
//   - One of @yearly, @annually, @monthly, @weekly, @daily, @midnight and @hourly.
//   - An interval from "1 second" to "59 seconds", which selects its multiples since the Unix epoch.
//
// If neither day field begins with *, a day needs to match only one of them.
//
// An Expression is immutable and safe for concurrent use.
package cron

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"nodedb.internal/services/base/dberr"
)

// maxLength limits the text of an expression, in bytes.
const maxLength = 1024

// Expression is a parsed schedule expression.
type Expression struct {
	// interval is zero unless the expression is an interval, which has no fields.
	interval time.Duration

	minutes, hours, days, months, weekdays set
	lastDay                                bool
	// eitherDay is set if a day needs to match only one of days and weekdays.
	eitherDay bool
	// fixedHours is set unless the hour field begins with *.
	fixedHours bool
}

// set has one bit for each value of a field.
type set uint64

func (s set) has(n int) bool { return s&(1<<n) != 0 }

// field describes one of the five fields.
type field struct {
	what        string
	first, last int
	names       []string // for the values from first on
}

var fields = [...]field{
	{what: "minute", last: 59},
	{what: "hour", last: 23},
	{what: "day of the month", first: 1, last: 31},
	{what: "month", first: 1, last: 12, names: strings.Fields("jan feb mar apr may jun jul aug sep oct nov dec")},
	{what: "day of the week", last: 7, names: strings.Fields("sun mon tue wed thu fri sat")},
}

var shorthands = map[string]string{
	"@yearly": "0 0 1 1 *", "@annually": "0 0 1 1 *", "@monthly": "0 0 1 * *", "@weekly": "0 0 * * 0",
	"@daily": "0 0 * * *", "@midnight": "0 0 * * *", "@hourly": "0 * * * *",
}

// Parse parses an expression. It fails with InvalidParameterValue.
func Parse(text string) (*Expression, error) {
	if len(text) > maxLength {
		return nil, dberr.New(dberr.InvalidParameterValue, "a schedule expression cannot be longer than %d bytes", maxLength)
	}
	invalid := dberr.New(dberr.InvalidParameterValue, "invalid schedule: %s", text).
		WithHint("Use the five fields of cron, such as '5 4 * * *', or an interval from '1 second' to '59 seconds'.")
	words := strings.Fields(strings.ToLower(text))
	if len(words) == 1 {
		words = strings.Fields(shorthands[words[0]])
	}
	if len(words) == 2 && (words[1] == "second" || words[1] == "seconds") {
		if n, ok := (&field{first: 1, last: 59}).parseValue(words[0]); ok {
			return &Expression{interval: time.Duration(n) * time.Second}, nil
		}
	}
	if len(words) != len(fields) {
		return nil, invalid
	}
	e := &Expression{fixedHours: words[1][0] != '*', eitherDay: words[2][0] != '*' && words[4][0] != '*'}
	for i, into := range []*set{&e.minutes, &e.hours, &e.days, &e.months, &e.weekdays} {
		for item := range strings.SplitSeq(words[i], ",") {
			values, ok := fields[i].parseItem(item)
			if into == &e.days && item == "$" {
				e.lastDay = true
			} else if !ok {
				return nil, invalid.WithDetail("\"%s\" is not a valid %s.", item, fields[i].what)
			}
			*into |= values
		}
	}
	if e.weekdays.has(7) {
		e.weekdays |= 1 << time.Sunday
	}
	return e, nil
}

// parseItem parses one element of a field's list.
func (f *field) parseItem(item string) (values set, ok bool) {
	span, stepText, hasStep := strings.Cut(item, "/")
	from, to, step := f.first, f.last, 1
	if span != "*" {
		fromText, toText, isRange := strings.Cut(span, "-")
		if from, ok = f.parseValue(fromText); !ok || hasStep && !isRange {
			return 0, false
		}
		if to = from; isRange {
			to, ok = f.parseValue(toText)
		}
		if f.last == 7 && to == 0 && from > 0 { // A range can end on Sunday.
			to = 7
		}
		if !ok || to < from {
			return 0, false
		}
	}
	if hasStep {
		if step, ok = (&field{first: 1, last: 1000}).parseValue(stepText); !ok {
			return 0, false
		}
	}
	for n := from; n <= to; n += step {
		values |= 1 << n
	}
	return values, true
}

func (f *field) parseValue(text string) (int, bool) {
	if i := slices.Index(f.names, text); i >= 0 {
		return f.first + i, true
	}
	n, err := strconv.ParseUint(text, 10, 16)
	return int(n), err == nil && f.first <= int(n) && int(n) <= f.last
}
