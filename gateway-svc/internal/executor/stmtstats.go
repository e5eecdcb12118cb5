package executor

import (
	"context"
	"strconv"
	"strings"
	"time"

	"nodedb.internal/gateway-svc/internal/pgcatalog"
	"nodedb.internal/gateway-svc/internal/settings"
	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/gateway-svc/internal/stmtstats"
	"nodedb.internal/services/auth/grant"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
)

var _ rpcclient.StatsReporter = (*Gateway)(nil)

const (
	slowSetting = grant.SlowSetting
	loggedBytes = 4096 // maximum length of a logged statement
)

// recordStatement adds a finished statement to the statement statistics, and logs it if it was slow.
func (x *execution) recordStatement(text string, took time.Duration) {
	tag, s := x.res.Tag, x.req.Session
	if tag == "" && x.res.Err == nil {
		return // Nothing has run yet.
	}
	var rows int64
	if n := tag[strings.LastIndexByte(tag, ' ')+1:]; n != "" && n[0] <= '9' {
		rows, _ = strconv.ParseInt(n, 10, 64)
	}
	if x.res.Err == nil {
		x.g.statementStats.Count(s.User, text, len(x.req.Params) > 0 || x.req.Operation != nil, took, rows)
	}
	slow, logs := x.g.cfg.Slow, x.g.cfg.Slow > 0
	if own, ok := s.Settings[slowSetting]; ok {
		slow, logs = settings.Duration(own)
	}
	if !logs || took < slow {
		return
	}
	state := "00000"
	if x.res.Err != nil {
		state = dberr.CodeOf(x.res.Err).SQLState()
	}
	x.g.log.Warn("slow statement", "duration", took, "user", s.User, "pid", s.PID, "rows", rows, "sqlstate", state,
		"query_id", sql.Fingerprint(text), "statement", sql.Redact(text, loggedBytes))
}

// slowLogThreshold returns log_min_duration_statement as SHOW prints it.
func (v *sessionView) slowLogThreshold() string {
	if _, own := v.current[slowSetting]; own || v.x.g.cfg.Slow <= 0 {
		return v.getSetting(slowSetting)
	}
	return strconv.FormatInt(v.x.g.cfg.Slow.Milliseconds(), 10) + "ms"
}

// StatementStats returns this gateway's statement statistics.
func (g *Gateway) StatementStats(context.Context) (wire.StatementStatsList, error) {
	return g.statementStats.All(), nil
}

// ResetStatementStats deletes the statement statistics that match f.
func (g *Gateway) ResetStatementStats(_ context.Context, f *wire.StatsFilter) error {
	g.statementStats.Reset(f)
	return nil
}

// Statements returns the merged statement statistics of all gateways.
func (v *sessionView) Statements(ctx context.Context) (wire.StatementStatsList, error) {
	lists, err := askAll(ctx, v.x, catalog.RoleGateway, func(ctx context.Context, c rpcclient.Conn) (wire.StatementStatsList, error) {
		return rpcclient.NewStatsReporter(c).StatementStats(ctx)
	})
	return stmtstats.Merge(lists), err
}

// ResetStatements deletes the matching statement statistics on all gateways. Access is restricted
// by the privileges on the SQL function that calls it.
func (v *sessionView) ResetStatements(ctx context.Context, user, database uint32, query int64) error {
	f := pgcatalog.Chosen(v.snap, user, database, query)
	if f == nil {
		return nil
	}
	_, err := askAll(ctx, v.x, catalog.RoleGateway, func(ctx context.Context, c rpcclient.Conn) (any, error) {
		return nil, rpcclient.NewStatsReporter(c).ResetStatementStats(ctx, f)
	})
	return err
}
