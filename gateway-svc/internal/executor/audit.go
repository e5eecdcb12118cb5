package executor

import (
	"cmp"
	"context"
	"crypto/rand"
	"slices"
	"strconv"
	"strings"
	"time"

	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/auth/audit"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/lock"
)

// setAudit runs AUDIT.
func (x *execution) setAudit(ctx context.Context, s *ast.Audit) error {
	if err := cmp.Or(x.requireSuperuser("change what is audited"), x.requireWritable("AUDIT")); err != nil {
		return err
	}
	level := catalog.AuditLevel(s.Level)
	if s.Level == "none" {
		level = catalog.AuditNone
	}
	c := &catalog.Change{PutSetting: &catalog.PutSetting{Name: audit.DataSetting, Value: string(level)}}
	switch {
	case s.Level == "":
		c.PutSetting = &catalog.PutSetting{Name: audit.KeepSetting, Value: strconv.FormatInt(s.Keep, 10)}
	case s.Table != nil:
		t, err := x.view.resolveTable(ctx, *s.Table)
		if err != nil {
			return err
		}
		if t.IsSequence() {
			return dberr.New(dberr.WrongObjectType, "\"%s\" is not a table", t.Name)
		}
		if err := t.CheckFeature(catalog.FeatureAudit); err != nil && level != catalog.AuditNone {
			return err
		}
		c = &catalog.Change{AuditTable: &catalog.AuditTable{Collection: t.ID, Level: level}}
	}
	if err := x.applyCatalogChanges(ctx, c); err != nil {
		return err
	}
	return x.setTag("AUDIT")
}

func auditColumns(s *ast.ShowAudit) []rpcclient.Column {
	if s.Chain {
		return textColumns("number", "first", "text", "previous", "hash")
	}
	return textColumns("number", "time", "user", "session_user", "address", "outcome", "actions", "statement")
}

// showAudit runs SHOW AUDIT LOG and SHOW AUDIT CHAIN. Both list the oldest entry first.
func (x *execution) showAudit(ctx context.Context, s *ast.ShowAudit) (err error) {
	if err := x.requireSuperuser("read the audit log"); err != nil {
		return err
	}
	var entries []*audit.Entry
	if s.Limit != 0 {
		if entries, err = x.g.deps.SecurityAdmin.AuditLog(ctx, int(min(max(s.Limit, 0), audit.MaxKeep))); err != nil {
			return err
		}
	}
	var rows [][]string
	var outcomes audit.Outcomes
	for _, entry := range entries {
		number := strconv.FormatUint(entry.Number, 10)
		if s.Chain {
			rows = append(rows, []string{number, strconv.FormatUint(entry.First, 10), entry.Text, entry.Previous, entry.Hash})
			continue
		}
		e := entry.Event()
		if outcome := outcomes.Of(e); outcome != "" {
			rows = append(rows, []string{
				number, e.Time.Format(time.RFC3339Nano), e.User, e.SessionUser, e.Address, string(outcome), strings.Join(e.Actions, "; "), e.Statement,
			})
		}
	}
	slices.Reverse(rows)
	return x.sendRows(auditColumns(s), rows, "SHOW")
}

// auditText returns the statement text for the audit log. Constants are removed, because they may be
// passwords, keys or user data.
func (x *execution) auditText() string { return sql.Normalize(x.text, audit.MaxStatement) }

// auditedTables returns the names of the tables whose use requires an audit log entry.
func (x *execution) auditedTables(tables []plan.Table, writes bool) (names []string) {
	all, _ := x.view.snap.Setting(audit.DataSetting)
	for _, t := range tables {
		c := x.view.snap.Collection(t.ID)
		if c != nil && !c.IsSequence() && !x.view.internal && (c.Audit.Covers(writes) || catalog.AuditLevel(all).Covers(writes)) {
			names = append(names, c.Kind()+" "+c.Schema+"."+c.Name)
		}
	}
	return names
}

// auditedPlan records what the audit log contains about the writing plan that a statement is running.
type auditedPlan struct {
	trail    *auditTrail
	step     int
	cascades []catalog.ID
}

// logUse writes a durable audit log entry before a statement uses audited tables. It does nothing
// if tables is nil. For a statement that writes, the caller must call logEnd afterwards.
func (x *execution) logUse(ctx context.Context, command string, tables []string, writes bool) error {
	if tables == nil {
		return nil
	}
	by := x.catalogClient()
	e := audit.Event{User: by.User, SessionUser: by.SessionUser, Address: by.Address, Statement: x.auditText(), Reads: !writes}
	for _, name := range tables {
		e.Actions = append(e.Actions, strings.ToLower(command)+" "+name)
	}
	l := x.logged
	if writes {
		if l.trail == nil {
			l.trail, l.step = x.nextStep()
		}
		e.Txn, e.Step = l.trail.id, l.step
	}
	if err := x.g.deps.SecurityAdmin.Audit(ctx, e); err != nil {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		return dberr.Wrap(err, dberr.CannotConnectNow, "the statement was not run because the audit log cannot be written")
	}
	x.logged = l
	return nil
}

// logEnd records in the audit log that the plan has ended with err, and returns err.
func (x *execution) logEnd(ctx context.Context, err error) error {
	l := x.logged
	x.logged = auditedPlan{}
	switch {
	case l.trail == nil:
	case x.block == nil && !x.refused:
		l.trail.recordCommitOutcome(ctx, err)
	case x.block != nil && err != nil:
		err = cmp.Or(l.trail.recordOutcomeAfter(ctx, l.step-1, audit.RolledBack), err) // A retry must not commit under this entry.
	}
	return err
}

// keyTables gives a statement access to the tables that it reaches through foreign keys, which its
// plan does not list.
type keyTables struct{ *execution }

// UseTable locks a table, and audits that a referential action is about to delete or change its
// rows.
func (k keyTables) UseTable(ctx context.Context, id catalog.ID, m lock.Mode) error {
	x := k.execution
	defer func(as string) { x.view.as = as }(x.view.as)
	x.view.as = "" // Log the user who runs the statement, not the owner that the action runs as.
	if err := x.UseTable(ctx, id, m); err != nil || m != lock.RowExclusive || slices.Contains(x.logged.cascades, id) {
		return err
	}
	tables := x.auditedTables([]plan.Table{{ID: id}}, true)
	if tables != nil {
		x.logged.cascades = append(x.logged.cascades, id)
	}
	return x.logUse(ctx, "cascade to", tables, true)
}

// auditTrail identifies a transaction that has data access entries in the audit log. Its methods do
// nothing on a nil receiver.
type auditTrail struct {
	id    string
	g     *Gateway
	steps int // guarded by the mu of the transaction block
}

// nextStep returns the trail of the statement's transaction and the statement's step number in it.
func (x *execution) nextStep() (*auditTrail, int) {
	b := x.block
	if b == nil {
		b = &block{}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.trail == nil {
		b.trail = &auditTrail{id: rand.Text(), g: x.g}
	}
	b.trail.steps++
	return b.trail, b.trail.steps
}

func (t *auditTrail) currentStep() int {
	if t == nil {
		return 0
	}
	return t.steps
}

// recordCommitOutcome records the outcome of a commit in the audit log, if the outcome is known.
func (t *auditTrail) recordCommitOutcome(ctx context.Context, err error) {
	switch code := dberr.CodeOf(err); {
	case err == nil:
		_ = t.recordOutcomeAfter(ctx, 0, audit.Done) // On failure, the outcome stays open in the log.
	case ctx.Err() == nil && code != dberr.Internal && code.Safety() != dberr.Unknown:
		_ = t.recordOutcomeAfter(ctx, 0, audit.RolledBack)
	}
}

// auditOutcomeTimeout is how long a client waits for the outcome of its transaction to be written to the
// audit log.
const auditOutcomeTimeout = 3 * time.Second

// recordOutcomeAfter records the outcome of all steps after the given one in the audit log.
func (t *auditTrail) recordOutcomeAfter(ctx context.Context, behind int, how audit.Outcome) error {
	if t == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), auditOutcomeTimeout)
	defer cancel()
	err := t.g.deps.SecurityAdmin.Audit(ctx, audit.Event{Txn: t.id, Step: behind, Ends: how})
	if err != nil {
		t.g.log.Warn("cannot record a transaction's outcome in the audit log", "txn", t.id, "outcome", how, "error", err)
		return dberr.Wrap(err, dberr.CannotConnectNow, "the audit log cannot be written")
	}
	return nil
}
