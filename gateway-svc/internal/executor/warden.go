package executor

import (
	"context"

	"nodedb.internal/gateway-svc/internal/pgcatalog"
	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/schema/catalog"
)

var _ pgcatalog.Warden = (*sessionView)(nil)

// Rights returns who may do what, as the statement sees it.
func (v *sessionView) Rights() *security.Rights { return v.x.rights() }

// Verifiers returns those of all passwords. A gateway that has none gets the committed ones from
// membership, which gives them to superusers.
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
