package script

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
)

// value is nil, a bool, a float64, a string, a *table, a *function, or null.
type value = any

// null is cjson.null, the only userdata.
type null struct{}

// function is either a library function, with native set, or a Lua closure.
type function struct {
	name   string
	native func(call)

	proto *proto
	cells []*cell // for a native function, the values that it keeps alive
	mark  uint32  // see machine.measure
}

// cell is a local variable that closures share.
type cell struct{ v value }

func typeName(v value) string {
	switch v.(type) {
	case nil:
		return "nil"
	case bool:
		return "boolean"
	case float64:
		return "number"
	case string:
		return "string"
	case *table:
		return "table"
	case *function:
		return "function"
	}
	return "userdata"
}

func truthy(v value) bool {
	b, ok := v.(bool)
	return b || !ok && v != nil
}

// smallNumbers holds preallocated values, so that counters and indexes do not allocate.
var smallNumbers = func() (all [1024]value) {
	for i := range all {
		all[i] = float64(i)
	}
	return all
}()

func integerValue(i int) value {
	if uint(i) < uint(len(smallNumbers)) {
		return smallNumbers[i]
	}
	return float64(i)
}

func numberValue(f float64) value {
	if f >= 1 && f < float64(len(smallNumbers)) && f == float64(int(f)) {
		return smallNumbers[int(f)]
	}
	return f
}

// truncateToInt converts f as C's cast does on amd64, so that replies do not depend on the processor.
func truncateToInt(f float64) int64 {
	if f >= -(1<<63) && f < 1<<63 {
		return int64(f)
	}
	return math.MinInt64
}

// truncateToUint converts f as C's cast to an unsigned 64-bit integer does.
func truncateToUint(f float64) uint64 {
	if f >= 1<<63 && f < 1<<64 {
		return uint64(f)
	}
	return uint64(truncateToInt(f))
}

func isFinite(f float64) bool { return !math.IsNaN(f) && !math.IsInf(f, 0) }

// appendNumber formats f like C's %.*g.
func appendNumber(dst []byte, f float64, digits int) []byte {
	switch {
	case digits >= 14 && f != 0 && math.Abs(f) < 1e14 && f == math.Trunc(f):
		return strconv.AppendInt(dst, int64(f), 10)
	case isFinite(f):
		return strconv.AppendFloat(dst, f, 'g', digits, 64)
	case math.Signbit(f):
		dst = append(dst, '-')
	}
	if math.IsNaN(f) {
		return append(dst, "nan"...)
	}
	return append(dst, "inf"...)
}

const spaces = " \t\n\v\f\r"

// parseNumber accepts the same syntax as C's strtod.
func parseNumber(s string) (float64, bool) {
	s = strings.Trim(s, spaces)
	if strings.Contains(s, "_") {
		return 0, false
	}
	if strings.ContainsAny(s[:min(len(s), 3)], "xX") && !strings.ContainsAny(s, "pP") {
		s += "p0"
	}
	f, err := strconv.ParseFloat(s, 64)
	return f, err == nil || errors.Is(err, strconv.ErrRange)
}

func (m *machine) asNumber(v value) (float64, bool) {
	switch v := v.(type) {
	case float64:
		return v, true
	case string:
		m.spendSteps(len(v))
		return parseNumber(v)
	}
	return 0, false
}

func asString(v value) (string, bool) {
	switch v := v.(type) {
	case string:
		return v, true
	case float64:
		var buf [32]byte
		return string(appendNumber(buf[:0], v, 14)), true
	}
	return "", false
}

// rawToString converts a value to a string as tostring does, but ignores metamethods.
func rawToString(v value) string {
	switch v := v.(type) {
	case nil:
		return "nil"
	case bool:
		return strconv.FormatBool(v)
	case null:
		return "userdata: (nil)"
	case *table, *function:
		return fmt.Sprintf("%s: %p", typeName(v), v)
	}
	s, _ := asString(v)
	return s
}

// untilZero truncates s at its first zero byte, as C string functions do.
func untilZero(s string) string {
	s, _, _ = strings.Cut(s, "\x00")
	return s
}
