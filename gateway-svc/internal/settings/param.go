package settings

import (
	"regexp"
	"sort"
	"strings"

	"nodedb.internal/services/base/dberr"
)

// Param is one parameter.
type Param struct {
	Name    string // PostgreSQL's spelling
	Default string
	// Short is what SHOW ALL says of it.
	Short string
	// check returns the value in its canonical form.
	check func(p *Param, v string) (string, error)
	// amend is check for a value that may name only what changes of the present one.
	amend func(now, v string) (string, error)
	// show returns the value as SHOW prints it; nil: as it is.
	show func(v string) string
	// fixed: it cannot be changed, or only at the server's start.
	fixed string
	// list: several values are joined by commas.
	list bool
}

var byName = func() map[string]*Param {
	m := make(map[string]*Param, len(params))
	for i := range params {
		m[strings.ToLower(params[i].Name)] = &params[i]
	}
	return m
}()

// Lookup finds a parameter by name, whatever its case; nil if there is none.
func Lookup(name string) *Param { return byName[strings.ToLower(name)] }

// All returns all parameters by name.
func All() []*Param {
	all := make([]*Param, 0, len(params))
	for i := range params {
		all = append(all, &params[i])
	}
	sort.Slice(all, func(i, j int) bool { return strings.ToLower(all[i].Name) < strings.ToLower(all[j].Name) })
	return all
}

// List reports whether SET takes several values, separated by commas.
func (p *Param) List() bool { return p.list }

// Custom reports whether name is one of a client's own: with a dot in it. Any
// value goes.
func Custom(name string) bool { return strings.IndexByte(name, '.') > 0 }

// customName matches identifiers that are separated by dots.
var customName = regexp.MustCompile(`^[A-Za-z_[:^ascii:]][\w$[:^ascii:]]*(\.[A-Za-z_[:^ascii:]][\w$[:^ascii:]]*)+$`)

// Unknown is the error for a name that is no parameter.
func Unknown(name string) error {
	return dberr.New(dberr.UndefinedObject, "unrecognized configuration parameter \"%s\"", name)
}

// Check returns the canonical form of a value that the parameter is to have instead of now.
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

// Changeable reports whether RESET may touch the parameter; RESET ALL leaves the
// others as they are.
func (p *Param) Changeable() bool { return p.fixed == "" }

// Show returns a value as SHOW prints it.
func (p *Param) Show(v string) string {
	if p.show != nil {
		return p.show(v)
	}
	return v
}

// View is the parameters of one session: what differs from the defaults, by
// lower-case name, over what the server says.
type View struct {
	Session map[string]string
	// Cluster are settings of the cluster; they are defaults of the session's.
	Cluster map[string]string
}

// Get returns a parameter's value; false if there is no such parameter. name is
// in lower case.
func (v View) Get(name string) (string, bool) {
	if s, ok := v.Session[name]; ok {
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

// Show returns what SHOW prints; the name's case does not matter.
func (v View) Show(name string) (string, bool) {
	lower := strings.ToLower(name)
	s, ok := v.Get(lower)
	if p := byName[lower]; ok && p != nil {
		return p.Show(s), true
	}
	return s, ok
}
