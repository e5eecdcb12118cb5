package viewdef

import (
	"slices"
	"strings"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// Option returns the value of a view option in lower case, or "" if it is not set.
func Option(v *catalog.View, name string) string {
	for _, o := range v.Options {
		if val, ok := strings.CutPrefix(o, name+"="); ok {
			return strings.ToLower(val)
		}
	}
	return ""
}

// Writable reports whether a column of a table or view can be written. For column 0, it reports
// whether rows can be deleted.
func Writable(snap *catalog.Snapshot, c *catalog.Collection, column uint32) bool {
	for c != nil && c.IsView() && c.View.Fixed == "" {
		if column != 0 {
			if column = c.View.Base[column-1]; column == 0 {
				return false
			}
		}
		c = snap.Collection(c.View.Sources[0].ID)
	}
	return c != nil && c.Kind() == "table"
}

// Updatable reports whether at least one column of a view is updatable.
func Updatable(snap *catalog.Snapshot, c *catalog.Collection) bool {
	return slices.ContainsFunc(c.Columns, func(col catalog.Column) bool { return Writable(snap, c, col.ID) })
}

// RunsAs returns the role whose privileges apply to the relations that a view reads. That is the
// view's owner. For a security_invoker view it returns "", which stands for the role that runs the
// statement.
func RunsAs(snap *catalog.Snapshot, view *catalog.Collection) string {
	if invoker, _ := value.Parse(value.Of(value.Bool), Option(view.View, "security_invoker"), nil); invoker.IsTrue() {
		return ""
	}
	return Owner(snap, view)
}

// Owner returns the name of a relation's owner. A relation without an owner belongs to the first
// user.
func Owner(snap *catalog.Snapshot, c *catalog.Collection) string {
	if snap.User(c.Owner) != nil {
		return c.Owner
	}
	if first := snap.RoleByID(catalog.FirstUser); first != nil {
		return first.Name
	}
	return "?" // matches no role; "" would mean the current role
}
