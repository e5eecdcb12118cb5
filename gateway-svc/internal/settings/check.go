package settings

import (
	"strconv"
	"strings"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/charset"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/sql/value/timetext"
)

func invalidValueError(p *Param, v string) error {
	return dberr.New(dberr.InvalidParameterValue, "invalid value for parameter \"%s\": \"%s\"", p.Name, v)
}

// checkBoolean validates a Boolean as PostgreSQL does, including unique prefixes.
func checkBoolean(p *Param, v string) (string, error) {
	b, ok := Bool(v)
	switch {
	case !ok:
		return "", dberr.New(dberr.InvalidParameterValue, "parameter \"%s\" requires a Boolean value", p.Name)
	case b:
		return "on", nil
	}
	return "off", nil
}

// withoutOIDs accepts default_with_oids = off, which old dumps set at their start.
func withoutOIDs(p *Param, v string) (string, error) {
	v, err := checkBoolean(p, v)
	if v == "on" {
		return "", dberr.New(dberr.FeatureNotSupported, "tables declared WITH OIDS are not supported")
	}
	return v, err
}

// Bool parses a Boolean: on, yes, true, 1, their opposites, and unambiguous prefixes of these
// words.
func Bool(v string) (b, ok bool) {
	v = strings.ToLower(strings.TrimSpace(v))
	if v == "" {
		return false, false
	}
	for _, w := range [...]struct {
		word string
		min  int
		b    bool
	}{{"true", 1, true}, {"false", 1, false}, {"yes", 1, true}, {"no", 1, false}, {"on", 2, true}, {"off", 2, false},
		{"1", 1, true}, {"0", 1, false}} {
		if len(v) >= w.min && strings.HasPrefix(w.word, v) {
			return w.b, true
		}
	}
	return false, false
}

// oneOf returns a check for an enumeration. Each group lists synonyms separated by "|", the
// canonical one first.
func oneOf(groups ...string) func(*Param, string) (string, error) {
	return func(p *Param, v string) (string, error) {
		for _, g := range groups {
			words := strings.Split(g, "|")
			for _, w := range words {
				if strings.EqualFold(w, strings.TrimSpace(v)) {
					return words[0], nil
				}
			}
		}
		var names []string
		for _, g := range groups {
			w, _, _ := strings.Cut(g, "|")
			names = append(names, w)
		}
		return "", dberr.New(dberr.InvalidParameterValue, "invalid value for parameter \"%s\": \"%s\"", p.Name, v).
			WithHint("Available values: %s.", strings.Join(names, ", "))
	}
}

// checkExtraChecks accepts none, all, or a list of PL/pgSQL's additional checks.
func checkExtraChecks(p *Param, v string) (_ string, err error) {
	if word, err := oneOf("none", "all")(p, v); err == nil {
		return word, nil
	}
	names := strings.Split(v, ",")
	for i := 0; i < len(names) && err == nil; i++ {
		names[i], err = oneOf("shadowed_variables", "strict_multi_assignment", "too_many_rows")(p, names[i])
	}
	return strings.Join(names, ","), err
}

// checkIntegerRange returns a check for integers within the given bounds.
func checkIntegerRange(low, high int64) func(*Param, string) (string, error) {
	return func(p *Param, v string) (string, error) {
		n, err := strconv.ParseInt(strings.TrimSpace(v), 0, 64)
		if err != nil {
			f, ferr := strconv.ParseFloat(strings.TrimSpace(v), 64)
			if ferr != nil {
				return "", invalidValueError(p, v)
			}
			n = int64(f)
		}
		if n < low || n > high {
			return "", dberr.New(dberr.InvalidParameterValue, "%d is outside the valid range for parameter \"%s\" (%d .. %d)",
				n, p.Name, low, high)
		}
		return strconv.FormatInt(n, 10), nil
	}
}

var timeUnits = [...]struct {
	suffix string
	unit   time.Duration
}{{"us", time.Microsecond}, {"ms", time.Millisecond}, {"min", time.Minute}, {"s", time.Second}, {"h", time.Hour},
	{"d", 24 * time.Hour}}

// Duration parses a duration. A number without a unit is in milliseconds.
func Duration(v string) (time.Duration, bool) {
	v = strings.TrimSpace(v)
	unit := time.Millisecond
	for _, u := range timeUnits {
		if rest, ok := strings.CutSuffix(v, u.suffix); ok {
			v, unit = strings.TrimSpace(rest), u.unit
			break
		}
	}
	f, err := strconv.ParseFloat(v, 64)
	if err != nil || f < 0 || f > float64(1<<62)/float64(unit) {
		return 0, false
	}
	return time.Duration(f * float64(unit)), true
}

// checkDurationSetting validates a duration and returns it in PostgreSQL's shortest form.
func checkDurationSetting(p *Param, v string) (string, error) {
	return checkDuration(p, v, (1<<31-1)*time.Millisecond)
}

// durationUpTo is duration with a lower maximum.
func durationUpTo(limit time.Duration) func(*Param, string) (string, error) {
	return func(p *Param, v string) (string, error) { return checkDuration(p, v, limit) }
}

func checkDuration(p *Param, v string, limit time.Duration) (string, error) {
	d, ok := Duration(v)
	if !ok {
		return "", dberr.New(dberr.InvalidParameterValue, "invalid value for parameter \"%s\": \"%s\"", p.Name, v).
			WithHint(`Valid units for this parameter are "us", "ms", "s", "min", "h", and "d".`)
	}
	if d > 0 && d < time.Millisecond {
		d = time.Millisecond
	}
	d = d.Round(time.Millisecond)
	if d > limit {
		return "", dberr.New(dberr.InvalidParameterValue, "%d ms is outside the valid range for parameter \"%s\" (0 .. %d)",
			d.Milliseconds(), p.Name, limit.Milliseconds())
	}
	return formatDuration(d), nil
}

// durationOrNever is like duration, but also accepts -1.
func durationOrNever(p *Param, v string) (string, error) {
	if strings.TrimSpace(v) == "-1" {
		return "-1", nil
	}
	return checkDurationSetting(p, v)
}

// formatDuration formats a duration in the largest unit that divides it.
func formatDuration(d time.Duration) string {
	if d == 0 {
		return "0"
	}
	for _, u := range [...]struct {
		unit time.Duration
		name string
	}{{24 * time.Hour, "d"}, {time.Hour, "h"}, {time.Minute, "min"}, {time.Second, "s"}} {
		if d%u.unit == 0 {
			return strconv.FormatInt(int64(d/u.unit), 10) + u.name
		}
	}
	return strconv.FormatInt(d.Milliseconds(), 10) + "ms"
}

// checkMemorySetting validates a size, by default in kB, and returns it in its shortest form.
func checkMemorySetting(p *Param, v string) (string, error) { return checkMemory(p, v, 64) }

// memoryFrom is memory with another minimum.
func memoryFrom(minKB int64) func(*Param, string) (string, error) {
	return func(p *Param, v string) (string, error) { return checkMemory(p, v, minKB) }
}

func checkMemory(p *Param, v string, minKB int64) (string, error) {
	kb, ok := Memory(v)
	if !ok {
		return "", dberr.New(dberr.InvalidParameterValue, "invalid value for parameter \"%s\": \"%s\"", p.Name, v).
			WithHint(`Valid units for this parameter are "B", "kB", "MB", "GB", and "TB".`)
	}
	if kb < minKB || kb > 1<<31-1 {
		return "", dberr.New(dberr.InvalidParameterValue, "%d kB is outside the valid range for parameter \"%s\" (%d .. 2147483647)",
			kb, p.Name, minKB)
	}
	if kb == 0 {
		return "0", nil
	}
	for _, u := range [...]struct {
		unit int64
		name string
	}{{1 << 30, "TB"}, {1 << 20, "GB"}, {1 << 10, "MB"}} {
		if kb%u.unit == 0 {
			return strconv.FormatInt(kb/u.unit, 10) + u.name, nil
		}
	}
	return strconv.FormatInt(kb, 10) + "kB", nil
}

// Memory parses a size and returns it in kB. A number without a unit is in kB.
func Memory(v string) (kb int64, ok bool) {
	v = strings.TrimSpace(v)
	unit := float64(1)
	for _, u := range [...]struct {
		suffix string
		kb     float64
	}{{"kB", 1}, {"MB", 1 << 10}, {"GB", 1 << 20}, {"TB", 1 << 30}, {"B", 1.0 / 1024}} {
		if rest, found := strings.CutSuffix(v, u.suffix); found {
			v, unit = strings.TrimSpace(rest), u.kb
			break
		}
	}
	f, err := strconv.ParseFloat(v, 64)
	if err != nil || f < 0 || f*unit > 1<<50 {
		return 0, false
	}
	return int64(f * unit), true
}

func checkTimeZone(_ *Param, v string) (string, error) {
	loc, err := value.ParseZoneSetting(v)
	if err != nil {
		return "", err
	}
	name := loc.String()
	if name == "" || name == "Local" {
		return v, nil
	}
	if sign := name[0]; sign == '+' || sign == '-' {
		// An offset is shown in POSIX form, which counts west of UTC.
		west := "+"
		if sign == '+' {
			west = "-"
		}
		return "<" + name + ">" + west + name[1:], nil
	}
	return name, nil
}

func dateStyle(now, v string) (string, error) {
	style, order, err := value.ParseDateStyle(now, timetext.DateISO, timetext.OrderMDY)
	if err == nil {
		style, order, err = value.ParseDateStyle(v, style, order)
	}
	if err != nil {
		return "", err
	}
	return style.String() + ", " + order.String(), nil
}

func checkEncoding(p *Param, v string) (string, error) {
	e, err := charset.Lookup(v)
	switch {
	case err != nil:
		return "", err
	case e == nil:
		return "", invalidValueError(p, v)
	}
	return e.Name(), nil
}

// onlyOn validates a Boolean parameter that cannot be switched off.
func onlyOn(p *Param, v string) (string, error) {
	s, err := checkBoolean(p, v)
	if err == nil && s != "on" {
		return "", dberr.New(dberr.FeatureNotSupported, "parameter \"%s\" cannot be switched off", p.Name)
	}
	return s, err
}

// checkIsolation validates an isolation level.
func checkIsolation(p *Param, v string) (string, error) {
	return oneOf("read committed", "read uncommitted", "repeatable read", "serializable")(p, v)
}

// replaceUnprintable replaces bytes that are not printable ASCII, as PostgreSQL does for application_name.
func replaceUnprintable(_ *Param, v string) (string, error) {
	b := []byte(v)
	for i, c := range b {
		if c < 0x20 || c > 0x7e {
			b[i] = '?'
		}
	}
	return string(b), nil
}
