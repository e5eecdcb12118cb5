package series

import (
	"strconv"

	"nodedb.internal/gateway-svc/internal/engine"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// The options of WITH (...).
const (
	sliceOption     = "slice"
	maxSeriesOption = "max_series"
	retentionOption = "retention"
)

// Define sets the default options.
func (Engine) Define(_ engine.Binder, c *catalog.Collection, _ *ast.CreateTable) error {
	c.Series = &catalog.SeriesOptions{Slice: catalog.DefaultSlice, MaxSeries: catalog.DefaultMaxSeries}
	return nil
}

// SetOption knows sliceOption, maxSeriesOption and retentionOption.
func (Engine) SetOption(b engine.Binder, c *catalog.Collection, o *ast.Option) (known bool, err error) {
	switch {
	case o.Namespace != "":
		return false, nil
	case o.Name == sliceOption:
		c.Series.Slice, err = engine.Seconds(b, o)
	case o.Name == maxSeriesOption:
		c.Series.MaxSeries, err = parseMaxSeries(b, o)
	case o.Name == retentionOption:
		c.Retention, err = retentionWith(c, o)
	default:
		return false, nil
	}
	return true, err
}

// retentionWith returns the collection's retention policy, or a new one, with the period that an option gives.
func retentionWith(c *catalog.Collection, o *ast.Option) (_ *catalog.RetentionPolicy, err error) {
	policy := catalog.RetentionPolicy{Name: catalog.DefaultRetentionPolicy}
	if c.Retention != nil {
		policy = *c.Retention
	}
	policy.DropAfter, err = catalog.ParseRetention(o.Text())
	return &policy, err
}

func parseMaxSeries(b engine.Binder, o *ast.Option) (int64, error) {
	n, err := strconv.ParseInt(o.Text(), 10, 64)
	if err != nil || n < 1 {
		return 0, b.Errorf(o.Pos(), dberr.InvalidParameterValue, "parameter \"%s\" must be between 1 and %d", o.Name, catalog.HighestMaxSeries)
	}
	return n, nil
}

// ReadDumpMarker gives the columns of a dumped collection their roles. The mark names the time
// column first, and then the tags.
func (Engine) ReadDumpMarker(c *catalog.Collection, columns []string) bool {
	role := catalog.TimeRole
	for _, name := range columns {
		c.ColumnNamed(name).SeriesRole, role = role, catalog.TagRole
	}
	return true
}

// Complete makes the first timestamptz column the time column, unless a mark has chosen one.
func (Engine) Complete(c *catalog.Collection) {
	for i := 0; i < len(c.Columns) && c.TimeColumn() == nil; i++ {
		if col := &c.Columns[i]; col.Type.Kind == value.Timestamptz && col.SeriesRole == catalog.FieldRole {
			col.SeriesRole = catalog.TimeRole
		}
	}
	if col := c.TimeColumn(); col != nil {
		col.NotNull = true
	}
}

// Alter plans SET (...) and RESET (...). The planner plans the other clauses as for a table, and the
// catalog's rules then refuse those that time series do not support.
func (Engine) Alter(b engine.Binder, c *catalog.Collection, a *ast.AlterAction) (actions []catalog.Action, handled bool, err error) {
	if a.Kind != ast.SetOptions && a.Kind != ast.ResetOptions {
		return nil, false, nil
	}
	for i := range a.Options {
		switch o := &a.Options[i]; {
		case o.Namespace == "" && o.Name == maxSeriesOption:
			limit := int64(catalog.DefaultMaxSeries)
			if a.Kind == ast.SetOptions {
				limit, err = parseMaxSeries(b, o)
			}
			actions = append(actions, catalog.Action{SetMaxSeries: limit})
		case o.Namespace == "" && o.Name == retentionOption:
			action := catalog.Action{DropRetention: a.Kind == ast.ResetOptions}
			if a.Kind == ast.SetOptions {
				action.SetRetention, err = retentionWith(c, o)
			}
			actions = append(actions, action)
		case o.Namespace == "" && o.Name == sliceOption:
			err = b.Errorf(o.Pos(), dberr.FeatureNotSupported, "the slice of time-series collection \"%s\" cannot be changed", c.Name)
		default:
			err = b.Errorf(-1, dberr.InvalidParameterValue, "unrecognized parameter \"%s\"", o.Name)
		}
		if err != nil {
			return nil, true, err
		}
	}
	return actions, true, nil
}
