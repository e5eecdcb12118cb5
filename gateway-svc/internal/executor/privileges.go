package executor

import (
	"context"

	"nodedb.internal/gateway-svc/internal/pgcatalog"
	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/schema/catalog"
)

var _ pgcatalog.PrivilegeSource = (*sessionView)(nil)

// Privileges returns the privileges of all roles in the statement's catalog snapshot.
func (v *sessionView) Privileges() *security.Snapshot { return v.x.privileges() }

// Verifiers returns the SCRAM verifiers of all roles. A gateway that does not have them fetches the
// committed ones from the membership service, which returns them only for superusers.
func (v *sessionView) Verifiers(ctx context.Context) (map[catalog.ID]string, error) {
	from := v.snap
	if secrets := v.x.g.deps.Secrets; secrets != nil {
		whole, err := secrets(ctx, v.User())
		if err != nil {
			return nil, err
		}
		from = whole.Committed()
	}
	all := map[catalog.ID]string{}
	for _, u := range from.Users() {
		if u.SCRAM != catalog.Withheld {
			all[u.ID] = u.SCRAM
		}
	}
	return all, nil
}
