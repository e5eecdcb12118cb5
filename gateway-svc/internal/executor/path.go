package executor

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/planner"
	"nodedb.internal/gateway-svc/internal/settings"
	"nodedb.internal/services/schema/catalog"
)

// NamedPath returns the schemas listed in search_path, including those that do not exist. It omits
// the schemas that the current user may not use.
func (v *sessionView) NamedPath() []string {
	if v.internal { // No object of a user may hide a built-in one.
		return []string{"pg_catalog", v.tempName()}
	}
	path := []string{}
	v.eachNamed(func(name string) {
		if name == planner.TempAlias {
			name = v.tempName()
		}
		if !slices.Contains(path, name) && !v.isOtherTempSchema(name) && v.mayUse(name) {
			path = append(path, name)
		}
	})
	return path
}

func (v *sessionView) eachNamed(f func(schema string)) {
	settings.EachName(v.getSetting("search_path"), func(name string) {
		if name == "$user" {
			name = v.User()
		}
		f(name)
	})
}

// unusableSchemas returns, as one string, the schemas that NamedPath omits because the user lacks the
// USAGE privilege.
func (v *sessionView) unusableSchemas() (names string) {
	if role := v.x.currentRole(); role != nil && role.Superuser {
		return ""
	}
	v.eachNamed(func(name string) {
		if !v.mayUse(name) {
			names += name + "\x00"
		}
	})
	return names
}

// SearchPath returns the schemas that are searched. If search_path does not name the temporary
// schema, that schema comes first, even before pg_catalog.
func (v *sessionView) SearchPath() []string {
	if v.path == nil {
		v.path = v.NamedPath()
	}
	switch temp := v.TempSchema(); {
	case temp == "" || slices.Contains(v.path, temp):
		return v.path
	case slices.Contains(v.path, "pg_catalog"):
		return append([]string{temp}, v.path...)
	default:
		return append([]string{temp, "pg_catalog"}, v.path...)
	}
}

// schemasToSearch returns the schemas in which a name is looked up. The qualifier may be empty.
func (v *sessionView) schemasToSearch(qualifier string) []string {
	switch {
	case qualifier == "":
		return v.SearchPath()
	case qualifier == planner.TempAlias:
		qualifier = v.tempName()
	case v.isOtherTempSchema(qualifier), qualifier == catalog.EventSchema:
		return nil
	}
	return []string{qualifier}
}

// isOtherTempSchema reports whether schema is the temporary schema of another session.
func (v *sessionView) isOtherTempSchema(schema string) bool {
	return catalog.IsTemp(schema) && schema != v.tempName()
}

// collections returns the collections in use, except the temporary tables of other sessions.
func (v *sessionView) collections() []*catalog.Collection {
	return slices.DeleteFunc(v.snap.Collections(), func(c *catalog.Collection) bool { return v.isOtherTempSchema(c.Schema) })
}

// TempSchema returns the name of the session's temporary schema, or "" if the session has none.
func (v *sessionView) TempSchema() string {
	if s := v.snap.TempSchema(v.x.req.Session.ID); s != nil {
		return s.Name
	}
	return ""
}

func (v *sessionView) tempName() string { return catalog.TempName(v.x.req.Session.ID) }

// setSearchPath passes the session's search path and temporary schema to the planner.
func (v *sessionView) setSearchPath(c *planner.Context) {
	c.SearchPath = v.SearchPath()
	c.Implied = len(c.SearchPath) - len(v.path)
	c.PathOf = v.searchPathOf
	c.Temp = catalog.Schema{Name: v.tempName(), PID: v.BackendPID()}
	c.Restricted, c.Internal = v.restricted, v.internal
}
