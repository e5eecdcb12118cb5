package auditlog

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"nodedb.internal/services/schema/catalog"
)

// describeActions describes what the records in course do to catalog s. It mentions objects by name and
// omits their values, which may be secrets.
func describeActions(s *catalog.Snapshot, course []catalog.Record) (all []string) {
	b, last := catalog.Edit(s), map[string]int{}
	for i, r := range course {
		b.Put(r)
		last[r.Place()] = i
	}
	n := &names{before: s, after: b.Snapshot(s.Version)}
	at := map[string]int{} // index into all, by object name
	for i, r := range course {
		if last[r.Place()] != i || r.Kind == catalog.RecordLocks.Name() || r.Kind == catalog.Drafts.Name() {
			continue
		}
		was, is := n.nameOfRecord(s.Now(&r)), n.nameOfRecord(r)
		name, action := is, "alter "+is
		switch {
		case was == "" && is == "":
			continue
		case r.Kind == catalog.ACLs.Name(): // An object has default privileges even without a record.
			name = max(was, is)
			action = "alter " + name
		case r.Kind == catalog.Settings.Name():
			action = "alter " + is
		case was == "":
			action = "create " + is
		case is == "":
			name, action = was, "drop "+was
		case was != is:
			action = "rename " + was + " to " + is
		}
		if j, twice := at[name]; twice {
			all[j] = "replace " + name
		} else {
			at[name], all = len(all), append(all, action)
		}
	}
	slices.Sort(all)
	return all
}

// names resolves IDs to names, using the catalogs from before and after a change.
type names struct {
	before, after *catalog.Snapshot
	roles         map[catalog.ID]string
	objects       map[catalog.Object]string
}

// nameOfRecord returns a readable name for the value of a record, or "" if the value is absent or hidden from
// users.
func (n *names) nameOfRecord(r catalog.Record) string {
	switch v := r.Value.(type) {
	case nil:
		return ""
	case *catalog.Collection:
		if v.Life != catalog.InUse && v.Life != catalog.Rewriting {
			return ""
		}
		return v.Kind() + " " + v.Schema + "." + v.Name
	case *catalog.Type:
		return "type " + v.Schema + "." + v.Name
	case *catalog.Schedule:
		return "schedule " + v.Label()
	case *catalog.Stream:
		return "change stream " + v.Schema + "." + v.Name
	case *catalog.ChangeLog:
		return ""
	case *catalog.User:
		return "role " + v.Name
	case *catalog.Membership:
		return "membership of " + n.roleName(v.Member) + " in " + n.roleName(v.Role)
	case *catalog.ACL:
		return "privileges on " + n.objectName(v.Object)
	case *catalog.Setting:
		if strings.HasPrefix(v.Name, "audit_") {
			return fmt.Sprintf("setting %s to %q", v.Name, v.Value)
		}
	}
	return r.Place()
}

func (n *names) roleName(id catalog.ID) string {
	if n.roles == nil {
		n.roles = map[catalog.ID]string{}
		for _, s := range []*catalog.Snapshot{n.before, n.after} {
			for u := range s.EachRole {
				n.roles[u.ID] = u.Name
			}
		}
	}
	return cmp.Or(n.roles[id], "role "+id.Key())
}

func (n *names) objectName(o catalog.Object) string {
	if n.objects == nil {
		n.objects = map[catalog.Object]string{catalog.Database: "the database"}
		for _, s := range []*catalog.Snapshot{n.before, n.after} {
			for _, c := range s.Collections() {
				n.objects[c.Object()] = n.nameOfRecord(catalog.Record{Value: c})
			}
			for _, x := range s.Schemas() {
				n.objects[x.Object()] = "schema " + x.Name
			}
			for _, t := range catalog.Types.All(s) {
				n.objects[t.Object()] = n.nameOfRecord(catalog.Record{Value: t})
			}
		}
	}
	name := cmp.Or(n.objects[catalog.Object{Kind: o.Kind, ID: o.ID}], o.Key())
	if o.Column != 0 {
		return fmt.Sprintf("column %d of %s", o.Column, name)
	}
	return name
}
