package settings

import (
	"strconv"
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/index"
)

// indexParams returns the parameters that the index kinds declare.
func indexParams() (all []Param) {
	for _, s := range index.Settings() {
		p := Param{Name: s.Name, Default: s.Default, Short: s.Description}
		switch {
		case s.Values != nil:
			p.check = oneOf(s.Values...)
		case s.Integer:
			p.check = checkIntegerRange(int64(s.Min), int64(s.Max))
		default:
			p.check = checkRealRange(s.Min, s.Max)
		}
		all = append(all, p)
	}
	return all
}

// checkRealRange returns a check for real numbers within the given bounds.
func checkRealRange(low, high float64) func(*Param, string) (string, error) {
	return func(p *Param, v string) (string, error) {
		f, err := strconv.ParseFloat(strings.TrimSpace(v), 64)
		if err != nil || f != f {
			return "", invalidValueError(p, v)
		}
		if f < low || f > high {
			return "", dberr.New(dberr.InvalidParameterValue, "%g is outside the valid range for parameter \"%s\" (%g .. %g)", f, p.Name, low, high)
		}
		return strconv.FormatFloat(f, 'g', -1, 64), nil
	}
}
