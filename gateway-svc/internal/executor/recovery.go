package executor

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"nodedb.internal/gateway-svc/internal/txn"
	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

var (
	repairColumns     = textColumns("node", "subject", "problem", "action")
	quarantineColumns = textColumns("number", "time", "subject", "problem", "value")
)

// checkCatalog runs CHECK CATALOG.
func (x *execution) checkCatalog(ctx context.Context) error {
	if err := x.requireSuperuser("check the catalog"); err != nil {
		return err
	}
	found, err := x.g.deps.SecurityAdmin.CheckAll(ctx)
	if err != nil {
		return err
	}
	var rows [][]string
	for _, r := range found {
		rows = append(rows, []string{r.Node, r.Subject, r.Problem, string(r.Action)})
	}
	return x.sendRows(repairColumns, rows, "CHECK")
}

// showQuarantine runs SHOW QUARANTINE.
func (x *execution) showQuarantine(ctx context.Context) error {
	if err := x.requireSuperuser("read the quarantine"); err != nil {
		return err
	}
	all, err := x.g.deps.SecurityAdmin.Quarantine(ctx)
	if err != nil {
		return err
	}
	var rows [][]string
	for _, q := range all {
		rows = append(rows, []string{strconv.FormatUint(q.Number, 10), q.Time.Format(time.RFC3339Nano), q.Subject, q.Problem, string(q.Value)})
	}
	return x.sendRows(quarantineColumns, rows, "SHOW")
}

// confirmSince waits for all processes to acknowledge the catalog if any access has been removed
// since before. It always waits after a REVOKE, so that the user can repeat the command until every
// process has confirmed it.
func (x *execution) confirmSince(ctx context.Context, before *catalog.Snapshot, changes []*catalog.Change) {
	if slices.ContainsFunc(changes, isRevoke) || security.Narrows(before.Committed(), x.g.deps.Catalog.Current().Committed()) {
		x.awaitCatalogPropagation(ctx)
	}
}

func isRevoke(c *catalog.Change) bool {
	r := c.Rights
	return r != nil && (r.Grant != nil && r.Grant.Revoke || r.GrantRoles != nil && r.GrantRoles.Revoke)
}

// commitRemovesAccess reports whether committing the transaction removes any access.
func (x *execution) commitRemovesAccess(t *txn.Txn) bool {
	now := x.g.deps.Catalog.Current()
	return t.Drafted() && security.Narrows(now.Committed(), now.SeenBy(t.DraftID()))
}

// confirmDraft is like confirm, for a transaction that has committed.
func (x *execution) confirmDraft(ctx context.Context, id catalog.DraftID) {
	if catalog.Drafts.Get(x.g.deps.Catalog.Current(), id.Key()) != nil {
		x.warnUnconfirmed("any process")
	} else {
		x.awaitCatalogPropagation(ctx)
	}
}

// awaitCatalogPropagation waits until all processes have this gateway's catalog version, and warns about those that
// do not.
func (x *execution) awaitCatalogPropagation(ctx context.Context) {
	if x.g.deps.SecurityAdmin == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, cleanupTimeout)
	defer cancel()
	switch late, err := x.g.deps.SecurityAdmin.Confirm(ctx, x.g.deps.Catalog.Current().Version); {
	case err != nil:
		x.warnUnconfirmed("any other process")
	case len(late) > 0:
		x.warnUnconfirmed(strings.Join(late, ", "))
	}
}

func (x *execution) warnUnconfirmed(who string) {
	x.g.log.Warn("a privilege change was not confirmed", "by", who)
	x.warn(dberr.Warning, fmt.Sprintf("the privilege change is committed, but not confirmed by %s: a process uses the old privileges until it receives the change", who))
}
