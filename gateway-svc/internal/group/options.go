package group

import (
	"strconv"
	"strings"
	"time"

	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// New returns the definition of a group with the default options.
func New(name, owner string, source catalog.ID) *catalog.Group {
	return &catalog.Group{Name: name, Owner: owner, Source: source, Partitions: 1, Lease: catalog.DefaultLease, Start: catalog.StartAtEarliest}
}

// SetOptions applies the options of CREATE or ALTER CONSUMER GROUP to g.
func SetOptions(g *catalog.Group, options []ast.Option) error {
	seen := map[string]bool{}
	for i := range options {
		o := &options[i]
		set, ofWebhook := setters[o.Name], strings.HasPrefix(o.Name, webhookPrefix)
		switch {
		case set == nil && !ofWebhook || o.Namespace != "":
			return dberr.New(dberr.InvalidParameterValue, "unrecognized parameter \"%s\"", o.Name)
		case seen[o.Name]:
			return dberr.New(dberr.InvalidParameterValue, "parameter \"%s\" specified more than once", o.Name)
		case ofWebhook:
			if err := setWebhookOption(g, o); err != nil {
				return err
			}
		case g.ID != 0 && o.Name != "lease":
			return dberr.New(dberr.FeatureNotSupported, "parameter \"%s\" of a consumer group cannot be changed", o.Name).
				WithHint("Use RESET to move the offsets, or create another group.")
		case !set(g, o.Text()):
			return dberr.New(dberr.InvalidParameterValue, "invalid value for parameter \"%s\": \"%s\"", o.Name, o.Text())
		}
		seen[o.Name] = true
	}
	if seen["start"] && seen["snapshot"] {
		return dberr.New(dberr.InvalidParameterValue, "parameters \"start\" and \"snapshot\" cannot be used together")
	}
	return g.Check()
}

// setters has a function for each option, which returns false if the value is malformed.
var setters = map[string]func(g *catalog.Group, text string) bool{
	"partitions": func(g *catalog.Group, text string) bool {
		n, err := strconv.Atoi(text)
		g.Partitions = n
		return err == nil
	},
	"start": func(g *catalog.Group, text string) bool {
		g.Start = catalog.GroupStart(strings.ToLower(text))
		return g.Start == catalog.StartAtEarliest || g.Start == catalog.StartAtLatest
	},
	"snapshot": func(g *catalog.Group, text string) bool {
		on, err := value.Parse(value.Of(value.Bool), text, nil)
		if text == "" || err == nil && on.Bool() {
			g.Start = catalog.StartWithSnapshot
		}
		return text == "" || err == nil
	},
	"lease": func(g *catalog.Group, text string) bool {
		v, err := value.Parse(value.Of(value.Interval), text, nil)
		if err != nil {
			return false
		}
		months, days, micros := value.IntervalParts(v)
		if g.Lease = time.Duration(micros) * time.Microsecond; months != 0 || days != 0 || micros < 0 || micros > catalog.MaxLease.Microseconds() {
			g.Lease = 0 // Check reports the range.
		}
		return true
	},
}
