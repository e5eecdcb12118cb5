package settings

import (
	"regexp"
	"sort"
	"strings"

	"nodedb.internal/services/base/dberr"
)

// Param describes one configuration parameter.
type Param struct {
	Name    string // PostgreSQL's spelling
	Default string
	// Short is the description in SHOW ALL.
	Short string
	// check validates a value and returns its canonical form.
	check func(p *Param, v string) (string, error)
	// amend replaces check for a parameter whose new value may specify only the parts of the current
	// value that change.
	amend func(now, v string) (string, error)
	// show formats the value for SHOW. If it is nil, the value is shown unchanged.
	show func(v string) string
	// fixed is set if the parameter cannot be changed in a session. It is the end of the error
	// message.
	fixed string
	// list is set if the parameter takes several values, separated by commas.
	list bool
}

var byName = func() map[string]*Param {
	m := make(map[string]*Param, len(params))
	for i := range params {
		m[strings.ToLower(params[i].Name)] = &params[i]
	}
	return m
}()

// Lookup finds a parameter by its case-insensitive name. It returns nil if there is none.
func Lookup(name string) *Param { return byName[strings.ToLower(name)] }

// All returns all parameters, sorted by name.
func All() []*Param {
	all := make([]*Param, 0, len(params))
	for i := range params {
		all = append(all, &params[i])
	}
	sort.Slice(all, func(i, j int) bool { return strings.ToLower(all[i].Name) < strings.ToLower(all[j].Name) })
	return all
}

// List reports whether SET accepts a comma-separated list of values for the parameter.
func (p *Param) List() bool { return p.list }

// Custom reports whether name is a custom parameter, which contains a dot and accepts any value.
func Custom(name string) bool { return strings.IndexByte(name, '.') > 0 }

// customName matches identifiers that are separated by dots.
var customName = regexp.MustCompile(`^[A-Za-z_[:^ascii:]][\w$[:^ascii:]]*(\.[A-Za-z_[:^ascii:]][\w$[:^ascii:]]*)+$`)

// Unknown returns the error for an unrecognized parameter name.
func Unknown(name string) error {
	return dberr.New(dberr.UndefinedObject, "unrecognized configuration parameter \"%s\"", name)
}

// Check validates v as the new value of a parameter whose current value is now, and returns its
// canonical form.
func Check(name, now, v string) (string, error) {
	p := Lookup(name)
	if p == nil {
		switch {
		case !Custom(name):
			return "", Unknown(name)
		case !customName.MatchString(name):
			return "", dberr.New(dberr.InvalidName, "invalid configuration parameter name \"%s\"", name).
				WithDetail("Custom parameter names must be two or more simple identifiers separated by dots.")
		}
		return v, nil
	}
	if p.fixed != "" {
		return "", dberr.New(dberr.CantChangeRuntimeParam, "parameter \"%s\" %s", p.Name, p.fixed)
	}
	switch {
	case p.amend != nil:
		return p.amend(now, v)
	case p.check == nil:
		return v, nil
	}
	return p.check(p, v)
}

// Changeable reports whether a session can change or reset the parameter. RESET ALL skips the
// others.
func (p *Param) Changeable() bool { return p.fixed == "" }

// Show returns a value as SHOW prints it.
func (p *Param) Show(v string) string {
	if p.show != nil {
		return p.show(v)
	}
	return v
}

// View gives access to the parameters of one session. Session holds the values that differ from the
// defaults, by lower-case name.
type View struct {
	Session map[string]string
	// Cluster holds the cluster-wide settings, which are the defaults for sessions.
	Cluster map[string]string
}

// Get returns a parameter's value, or false if there is no such parameter. name must be in lower
// case.
func (v View) Get(name string) (string, bool) {
	// A frontend resets every name with a dot to "", because it takes these for custom parameters.
	if s, ok := v.Session[name]; ok && (s != "" || !Custom(name) || byName[name] == nil) {
		return s, true
	}
	p := byName[name]
	if p == nil {
		return "", false
	}
	if s, ok := v.Cluster[name]; ok {
		return s, true
	}
	return p.Default, true
}

// Show returns a parameter's value as SHOW prints it. name is case-insensitive.
func (v View) Show(name string) (string, bool) {
	lower := strings.ToLower(name)
	s, ok := v.Get(lower)
	if p := byName[lower]; ok && p != nil {
		return p.Show(s), true
	}
	return s, ok
}
