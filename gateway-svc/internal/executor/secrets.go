package executor

import (
	"context"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// withSecrets returns all records of the statement's catalog snapshot, for a superuser. Records
// that contain secrets are fetched from the membership service in their current state, because a
// separate gateway process has no secrets.
func (x *execution) withSecrets(ctx context.Context) ([]catalog.Record, error) {
	all := catalog.Changes(nil, x.view.snap)
	if x.g.deps.Secrets == nil {
		return all, nil
	}
	whole, err := x.g.deps.Secrets(ctx, x.view.User())
	if err != nil {
		return nil, err
	}
	whole = whole.Committed()
	for i, r := range all {
		if !r.Secret() {
			continue
		}
		if all[i] = whole.Now(&r); all[i].Value == nil || all[i].ID() != r.ID() {
			return nil, dberr.New(dberr.SerializationFailure, "could not serialize access: %s %q was dropped meanwhile", r.Kind, r.Key)
		}
	}
	return all, nil
}
