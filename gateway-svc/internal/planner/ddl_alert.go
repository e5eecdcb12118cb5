package planner

import (
	"cmp"
	"slices"
	"time"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

const defaultAlertInterval = 10 * time.Second

// planCreateAlert plans the view of a new alert. The executor then creates its topic and its webhooks.
func planCreateAlert(b *binder, p *physical.Prepared, q *ast.CreateAlert) (err error) {
	p.Command, p.Changes = "CREATE ALERT", []*catalog.Change{}
	c := &catalog.Collection{Name: q.Name.Name, Owner: b.User, Engine: catalog.Viewed}
	if c.Schema, err = b.schemaForNewRelation(&q.Name, ast.Permanent); err != nil {
		return err
	}
	switch exists := b.relationExists(c.Schema, c.Name); {
	case exists && q.IfNotExists:
		addNotice(p, dberr.DuplicateTable, "relation \"%s\" already exists, skipping", c.Name)
		return nil
	case exists:
		return b.errorf(-1, dberr.DuplicateTable, "relation \"%s\" already exists", c.Name)
	}
	if err := defineAlert(b, c, catalog.Alert{Every: defaultAlertInterval}, &q.AlertClauses); err != nil {
		return err
	}
	p.Changes = []*catalog.Change{{CreateCollection: &catalog.CreateCollection{Collection: *c}}}
	return nil
}

// planAlterAlert plans the forms of ALTER ALERT that pause, resume or redefine an alert.
func planAlterAlert(b *binder, p *physical.Prepared, q *ast.AlterAlert) error {
	p.Command, p.DefinesTask = "ALTER ALERT", true
	old, err := b.findAlterTarget(p, &q.Name, q.IfExists)
	if old == nil || err != nil {
		return err
	}
	if wrong := checkKind(old, ast.Alert); wrong != nil {
		return wrong
	}
	if q.Webhooks != nil {
		return b.unsupportedError(-1, "ALTER ALERT cannot add a webhook").
			WithHint("Use CREATE CONSUMER GROUP or ALTER CONSUMER GROUP on the alert's topic.")
	}
	settings, next := *old.View.Alert, *old
	if q.Pause || q.Resume {
		settings.Paused = q.Pause
	}
	if err := defineAlert(b, &next, settings, &q.AlertClauses); err != nil {
		return err
	}
	if !slices.EqualFunc(old.Columns, next.Columns, func(a, b catalog.Column) bool { return a.Name == b.Name && a.Type == b.Type }) {
		return b.errorf(-1, dberr.InvalidTableDefinition, "cannot change the labels of alert \"%s\"", old.Name).
			WithHint("Keep the names and types of GROUP BY, or drop the alert and create it again.")
	}
	b.addAlterActions(p, old, []catalog.Action{{SetView: &catalog.SetView{View: next.View}}})
	return nil
}

// defineAlert sets the view of c to an alert with the settings a, as the clauses change them.
func defineAlert(b *binder, c *catalog.Collection, a catalog.Alert, q *ast.AlertClauses) error {
	if err := cmp.Or(parseAlertInterval(q.For, &a.For), parseAlertInterval(q.Every, &a.Every)); err != nil {
		return err
	}
	if q.Channels != nil {
		a.Channels = slices.Compact(slices.Sorted(slices.Values(q.Channels)))
	}
	if q.Rule != nil {
		query, err := alertQuery(b, q.Rule)
		if err != nil {
			return err
		}
		c.Columns, a.Condition = nil, q.Rule.Text
		if err := b.defineView(c, query, nil); err != nil {
			return err
		}
	}
	if catalog.IsTemp(c.Schema) || b.usesTemp(c.View) {
		return b.unsupportedError(-1, "an alert cannot be temporary or use a temporary table")
	}
	c.View = new(*c.View)
	c.View.Alert = &a
	return a.Check()
}

// parseAlertInterval stores the length of an interval in d, unless text is empty. A month has 30 days.
func parseAlertInterval(text string, d *time.Duration) error {
	if text == "" {
		return nil
	}
	v, err := value.Parse(value.Of(value.Interval), text, nil)
	if err != nil {
		return err
	}
	months, days, usec := value.IntervalParts(v)
	const day, limit = float64(24 * time.Hour), float64(1 << 62)
	*d = time.Duration(min(max((30*float64(months)+float64(days))*day+1000*float64(usec), -limit), limit))
	return nil
}

// alertQuery returns the query of a rule:
//
//	SELECT labels, to_jsonb(value) FROM table WHERE filter AND window GROUP BY labels HAVING condition
func alertQuery(b *binder, r *ast.AlertRule) (*ast.Select, error) {
	q := &ast.Select{At: -1, From: []ast.TableExpr{&ast.Table{At: r.Table.At, Name: r.Table}}, Where: r.Where, Having: r.When}
	for i := range r.GroupBy {
		ordinal := &ast.Literal{At: -1, Kind: ast.IntLiteral, Int: int32(i + 1)}
		q.GroupBy = append(q.GroupBy, ast.GroupItem{At: -1, Kind: ast.GroupExpr, Exprs: []ast.Expr{ordinal}})
	}
	var compared ast.Expr = &ast.Cast{At: -1, X: &ast.Literal{At: -1}, Type: &ast.TypeName{At: -1, Schema: "pg_catalog", Name: "jsonb"}}
	if r.Value != nil {
		compared = &ast.Func{At: -1, Schema: "pg_catalog", Name: "to_jsonb", Args: []ast.Expr{r.Value}}
	}
	q.Targets = append(slices.Clip(r.GroupBy), ast.Target{At: -1, X: compared, Name: "value"})
	if r.Over == "" {
		return q, nil
	}
	window, err := alertWindow(b, r)
	if r.Where != nil {
		window = append(window, r.Where)
	}
	q.Where = &ast.And{At: -1, Args: window}
	return q, err
}

// alertWindow returns the conditions that select the rows of the interval before now(). Without the
// upper bound, a row with a wrong time in the future would stay in the window until that time.
func alertWindow(b *binder, r *ast.AlertRule) ([]ast.Expr, error) {
	var length time.Duration
	if err := parseAlertInterval(r.Over, &length); err != nil {
		return nil, err
	}
	if length <= 0 {
		return nil, dberr.New(dberr.InvalidParameterValue, "OVER of an alert must be a positive interval")
	}
	column, err := alertTimeColumn(b, r)
	now := func() ast.Expr { return &ast.Func{At: -1, Schema: "pg_catalog", Name: "now"} }
	operation := func(l ast.Expr, op string, r ast.Expr) ast.Expr {
		return &ast.Binary{At: -1, OpName: ast.OpName{Op: op}, L: l, R: r}
	}
	over := &ast.Cast{At: -1, X: &ast.Literal{At: -1, Kind: ast.StringLiteral, Text: r.Over}, Type: &ast.TypeName{At: -1, Schema: "pg_catalog", Name: "interval"}}
	return []ast.Expr{
		operation(&ast.ColumnRef{At: -1, Parts: []string{column}}, ">", operation(now(), "-", over)),
		operation(&ast.ColumnRef{At: -1, Parts: []string{column}}, "<=", now()),
	}, err
}

// alertTimeColumn returns the name of the column to which OVER applies.
func alertTimeColumn(b *binder, r *ast.AlertRule) (string, error) {
	if r.Using != "" {
		return r.Using, nil
	}
	c, err := b.findObject(&r.Table)
	if err != nil {
		return "", err
	}
	if c.Series != nil {
		return c.TimeColumn().Name, nil
	}
	var names []string
	for i := range c.Columns {
		if col := &c.Columns[i]; col.State == catalog.Public && (col.Type.Kind == value.Timestamp || col.Type.Kind == value.Timestamptz) {
			names = append(names, col.Name)
		}
	}
	if len(names) != 1 {
		return "", b.errorf(-1, dberr.InvalidObjectDefinition, "OVER needs one timestamp column, but \"%s\" has %d", c.Name, len(names)).
			WithHint("Name the column, as in OVER '5 minutes' USING created_at.")
	}
	return names[0], nil
}
