package value

import (
	"strconv"
	"strings"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value/calendar"
	"nodedb.internal/services/sql/value/internal/ascii"
	"nodedb.internal/services/sql/value/timetext"
)

// NewEnv builds an Env from a session's settings, keyed by lowercase name: timezone, datestyle,
// intervalstyle, extra_float_digits and bytea_output. Other settings are ignored, and missing ones
// get PostgreSQL's defaults.
func NewEnv(settings map[string]string) (*Env, error) {
	env := &Env{ExtraFloatDigits: 1, Zone: time.UTC}
	if z, ok := settings["timezone"]; ok {
		loc, err := ParseZoneSetting(z)
		if err != nil {
			return nil, err
		}
		env.Zone, env.ZoneName = loc, z
	}
	if s, ok := settings["datestyle"]; ok {
		var err error
		if env.DateStyle, env.DateOrder, err = ParseDateStyle(s, timetext.DateISO, timetext.OrderMDY); err != nil {
			return nil, err
		}
	}
	if s, ok := settings["intervalstyle"]; ok {
		style, known := intervalStyles[strings.ToLower(s)]
		if !known {
			return nil, errSetting("IntervalStyle", s)
		}
		env.IntervalStyle = style
	}
	if s, ok := settings["extra_float_digits"]; ok {
		n, err := strconv.Atoi(s)
		if err != nil || n < -15 || n > 3 {
			return nil, errSetting("extra_float_digits", s)
		}
		env.ExtraFloatDigits = n
	}
	switch s := strings.ToLower(settings["bytea_output"]); s {
	case "", "hex":
	case "escape":
		env.ByteaEscape = true
	default:
		return nil, errSetting("bytea_output", s)
	}
	return env, nil
}

func errSetting(name, val string) error {
	return dberr.New(dberr.InvalidParameterValue, "invalid value for parameter \"%s\": \"%s\"", name, val)
}

var intervalStyles = map[string]timetext.IntervalStyle{
	"postgres": timetext.IntervalPostgres, "postgres_verbose": timetext.IntervalPostgresVerbose,
	"sql_standard": timetext.IntervalSQLStandard, "iso_8601": timetext.IntervalISO8601,
}

// ParseZoneSetting reads the value of the setting TimeZone: a zone's name, hours
// east of UTC, or INTERVAL '+02:00'.
func ParseZoneSetting(s string) (*time.Location, error) {
	t := strings.Trim(s, ascii.Blanks)
	if len(t) > 8 && strings.EqualFold(t[:8], "interval") {
		v, err := Parse(Of(Interval), strings.Trim(t[8:], " '"), nil)
		if err != nil {
			return nil, err
		}
		months, days, usec := IntervalParts(v)
		if months != 0 || days != 0 || usec%calendar.UsecPerSec != 0 || usec >= calendar.UsecPerDay || usec <= -calendar.UsecPerDay {
			return nil, errSetting("TimeZone", s)
		}
		return calendar.FixedZone(int(usec / calendar.UsecPerSec)), nil
	}
	if hours, err := strconv.ParseFloat(t, 64); err == nil && hours > -168 && hours < 168 {
		return calendar.FixedZone(int(hours * 3600)), nil
	}
	// LoadZone also accepts the form in which a session reports a fixed offset, such as <+02>-02.
	loc, err := calendar.LoadZone(t)
	if err != nil {
		return nil, errSetting("TimeZone", s)
	}
	return loc, nil
}

// ParseDateStyle parses the DateStyle setting, which names a style, an order or both. A part that
// is not named keeps the value passed in, except that German implies DMY.
func ParseDateStyle(s string, style timetext.DateStyle, order timetext.DateOrder) (timetext.DateStyle, timetext.DateOrder, error) {
	if strings.Trim(s, ascii.Blanks) == "" {
		return style, order, nil
	}
	var styled, ordered, conflict bool
	is := func(x timetext.DateStyle) { conflict, style, styled = conflict || styled && x != style, x, true }
	in := func(x timetext.DateOrder) { conflict, order, ordered = conflict || ordered && x != order, x, true }
	for word := range strings.SplitSeq(s, ",") {
		switch w := strings.ToLower(strings.Trim(word, ascii.Blanks)); {
		case w == "iso":
			is(timetext.DateISO)
		case w == "sql":
			is(timetext.DateSQL)
		case strings.HasPrefix(w, "postgres"):
			is(timetext.DatePostgres)
		case w == "german":
			if is(timetext.DateGerman); !ordered {
				order = timetext.OrderDMY
			}
		case w == "ymd":
			in(timetext.OrderYMD)
		case w == "dmy" || strings.HasPrefix(w, "euro"):
			in(timetext.OrderDMY)
		case w == "mdy" || strings.HasPrefix(w, "us") || strings.HasPrefix(w, "noneuro"):
			in(timetext.OrderMDY)
		case w == "default":
			if !styled {
				style = timetext.DateISO
			}
			if !ordered {
				order = timetext.OrderMDY
			}
		default:
			return 0, 0, errSetting("DateStyle", s)
		}
	}
	if conflict {
		return 0, 0, errSetting("DateStyle", s)
	}
	return style, order, nil
}
