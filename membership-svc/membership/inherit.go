package membership

import (
	"slices"
	"strings"
	"time"

	"nodedb.internal/membership-svc/internal/auditlog"
	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/services/auth/audit"
	"nodedb.internal/services/auth/grant"
	"nodedb.internal/services/schema/catalog"
)

// lacksRights reports whether the cluster was created by a release without privileges and has not
// been upgraded yet.
func lacksRights(st *metagroup.State) bool { return st.Cluster != nil && !st.Cluster.HasPrivileges }

// upgradeToPrivileges returns the records that introduce privileges in such a cluster, and the names of the
// users who keep full access.
func upgradeToPrivileges(st *metagroup.State, now time.Time) (records []metagroup.Record, heirs []string) {
	users := st.Catalog.Users()
	for _, u := range st.Catalog.Committed().Users() { // Include users that an open transaction is dropping.
		if st.Catalog.User(u.Name) == nil {
			users = append(users, u)
		}
	}
	records, heirs = grant.Inheritance(users)
	if st.Catalog.RoleByID(catalog.FirstUser) == nil { // Earlier releases could drop the first user. The oldest superuser gets its ID.
		all := st.Catalog.Users()
		slices.SortFunc(all, func(a, b *catalog.User) int { return int(a.ID) - int(b.ID) })
		if i := slices.IndexFunc(all, func(u *catalog.User) bool { return u.Superuser }); i >= 0 {
			first := *all[i]
			first.ID = catalog.FirstUser
			records = append(records, catalog.Users.Put(&first))
		}
	}
	if len(heirs) > 0 {
		var e audit.Event
		for _, name := range heirs {
			e.Actions = append(e.Actions, "create membership of "+name+" in "+catalog.OwnAllObjectsName)
		}
		records = append(records, auditlog.Append(st, now, e)...)
	}
	cluster := *st.Cluster
	cluster.HasPrivileges = true
	return append(records, metagroup.Identity.Put(&cluster)), heirs
}

func (s *Service) logUpgradedUsers(heirs []string) {
	if len(heirs) > 0 {
		s.log.Warn("users from an earlier version can still read, change and drop everything, because they are members of this role",
			"role", catalog.OwnAllObjectsName, "users", strings.Join(heirs, ", "),
			"next", "GRANT each user the privileges they need, then REVOKE "+catalog.OwnAllObjectsName+" FROM that user")
	}
}
