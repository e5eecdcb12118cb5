package api

import (
	"context"
	"slices"
	"time"

	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// Guarded is the API as exposed to other services. It does not trust the gateway's authorization,
// which may be based on a stale catalog. It checks the statement's required privileges again, that
// one of them covers the operation, and that the plan includes the applicable row security
// policies.
type Guarded struct {
	*API
	Registries *security.Registries
}

// Execute executes req if the requesting role is authorized.
func (g Guarded) Execute(ctx context.Context, req *wire.ExecuteRequest, sink func(*value.Batch) error) (*wire.ExecuteReply, error) {
	if err := g.authorizeRequest(ctx, req); err != nil {
		return nil, err
	}
	return g.API.Execute(ctx, req, sink)
}

// catalogTimeout is how long a request waits for the local catalog to include a grant that its
// gateway has already seen.
const catalogTimeout = 2 * time.Second

func (g Guarded) authorizeRequest(ctx context.Context, req *wire.ExecuteRequest) error {
	by, op := &req.By, req.Op
	if b, ok := op.(*plan.Bundle); ok && !by.Job && len(b.Ops) > 0 {
		return g.admitBundle(ctx, by, b)
	}
	switch a := op.About(); {
	case by.Job && rpcclient.MayRunJobs(ctx):
		return nil
	case by.Job || a.Class == plan.Maintains:
		return dberr.New(dberr.InsufficientPrivilege, "only the membership service may request operation %d", op.Kind())
	case by.User == "" && (a.Open || a.Class == plan.Ends || a.Class == plan.AwaitsOutcome):
		return nil
	default:
		return g.authorizeWithCatalogWait(ctx, by, &a)
	}
}

// admitBundle authorizes each operation of a bundle. Unique-key entries and locks on parent rows
// count as constraint maintenance for the new rows.
func (g Guarded) admitBundle(ctx context.Context, by *wire.Principal, b *plan.Bundle) error {
	for _, op := range b.Ops {
		part, a := *by, op.About()
		part.Enforcement = by.Enforcement || op.Kind() == plan.KindClaim || a.Class == plan.Locks
		if err := g.authorizeWithCatalogWait(ctx, &part, &a); err != nil {
			return err
		}
	}
	return nil
}

func (g Guarded) authorizeWithCatalogWait(ctx context.Context, by *wire.Principal, a *plan.About) error {
	if by.User == "" {
		return dberr.New(dberr.InsufficientPrivilege, "permission denied: the request names no role")
	}
	snap := g.catalog.Current()
	err := g.authorize(snap, by, a)
	if err == nil || snap.Version >= by.Catalog {
		return err
	}
	soon, cancel := context.WithTimeout(ctx, catalogTimeout)
	defer cancel()
	if snap, err = g.catalog.AtLeast(soon, by.Catalog); err != nil {
		return dberr.Wrap(err, dberr.SchemaChanged, "could not serialize access: the storage node has not received the latest privileges")
	}
	return g.authorize(snap, by, a)
}

func (g Guarded) authorize(all *catalog.Snapshot, by *wire.Principal, a *plan.About) error {
	snap := all.SeenBy(by.Draft)
	rights := g.Registries.For(snap)
	role := rights.Role(by.User)
	login := role
	if by.Login != "" {
		if login = rights.Role(by.Login); role != nil && !by.TemporaryRole && !login.MemberOf(role.ID) {
			return dberr.New(dberr.InsufficientPrivilege, "permission denied: the session may no longer use role \"%s\"", by.User)
		}
	}
	if by.Definer != 0 {
		if r := snap.Routine(by.Definer); r == nil || !r.SecurityDefiner || r.Owner != by.User {
			return dberr.New(dberr.SchemaChanged, "could not serialize access: a SECURITY DEFINER routine was altered or dropped")
		}
	}
	if err := rights.DeniedUser(login); err != nil && !by.Enforcement {
		return err
	}
	unmet := rights.FirstMissing(snap, role, by.RequiredPrivileges)
	switch {
	case unmet != nil:
	case (role == nil || !role.Superuser) && a.RequiresAll&^wholeTablePrivileges(by.RequiredPrivileges, a.Table) != 0:
		unmet = &plan.RequiredPrivilege{Table: a.Table, Privileges: a.RequiresAll}
	case a.Open || by.Enforcement && a.RequiresAny != 0:
		return nil
	case (role == nil || !role.Superuser) && !slices.ContainsFunc(by.RequiredPrivileges, func(n plan.RequiredPrivilege) bool { return n.Permits(a) }):
		unmet = &plan.RequiredPrivilege{Table: a.Table, Privileges: catalog.SelectPrivilege}
	case rights.FirstPolicyMismatch(snap, role, by.RequiredPrivileges) == nil:
		return nil
	}
	switch {
	case by.Draft != (catalog.DraftID{}) && snap.Viewer() == "":
		return catalog.ErrDraftAborted
	case unmet == nil:
		return dberr.New(dberr.SchemaChanged, "could not serialize access: the applicable row-level security policies have changed")
	}
	if c := snap.Collection(unmet.Table.ID); !a.Open && unmet.Table.ID != 0 && (c == nil || c.Version > unmet.Table.Version) { // Its grants may have been dropped with it.
		return dberr.New(dberr.SchemaChanged, "could not serialize access: a table was altered or dropped")
	}
	return security.Refusal(snap, unmet)
}

// wholeTablePrivileges returns the privileges that the statement requires individually and on the whole table.
func wholeTablePrivileges(needs []plan.RequiredPrivilege, t plan.Table) (all catalog.Privileges) {
	for _, n := range needs {
		if n.Table.ID == t.ID && n.As == "" && n.Columns == nil && !n.AnyColumn && n.Privileges&(n.Privileges-1) == 0 {
			all |= n.Privileges
		}
	}
	return all
}
