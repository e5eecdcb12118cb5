package engine

import (
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// Definer validates DDL. Rules that the membership service must enforce as well are in package catalog.
type Definer interface {
	// Define is called for CREATE COLLECTION ... TYPE, before the declared columns are added to c.
	Define(b Binder, c *catalog.Collection, q *ast.CreateTable) error
	// SetOption applies one option of CREATE ... WITH (...) to c, and reports whether it knows it.
	SetOption(b Binder, c *catalog.Collection, o *ast.Option) (known bool, err error)
	// ReadDumpMarker is called for a CREATE TABLE with the engine's catalog.Collection.DumpMarker,
	// and receives the columns that the mark's check names. It returns false if they are simply the
	// primary key.
	ReadDumpMarker(c *catalog.Collection, columns []string) (handled bool)
	// Complete is called when the columns and options of a new collection are known.
	Complete(c *catalog.Collection)
	// Alter plans one clause of ALTER TABLE. Unless handled is true, the planner plans it as for a table.
	Alter(b Binder, c *catalog.Collection, a *ast.AlterAction) (actions []catalog.Action, handled bool, err error)
}

// Binder is the planner as an engine sees it while a statement is bound.
type Binder interface {
	// Errorf returns an error that points to a byte offset in the statement, or nowhere if it is -1.
	Errorf(offset int, code dberr.Code, format string, args ...any) *dberr.Error
	// RepeatedKey reports whether an ADD PRIMARY KEY only repeats the key that c already has, as dumps
	// do. If so it returns the actions that give the key the new name.
	RepeatedKey(c *catalog.Collection, k *ast.Constraint) (actions []catalog.Action, repeated bool)
}

// Seconds returns the value of an option that is a positive interval or number of seconds.
func Seconds(b Binder, o *ast.Option) (int64, error) {
	l, ok := o.Value.(*ast.Literal)
	if !ok {
		return 0, b.Errorf(o.Pos(), dberr.InvalidParameterValue, "invalid value for parameter \"%s\"", o.Name)
	}
	if l.Kind == ast.IntLiteral && l.Int > 0 {
		return int64(l.Int), nil
	}
	v, err := value.Parse(value.Of(value.Interval), l.Text, nil)
	if err != nil {
		return 0, b.Errorf(o.Pos(), dberr.InvalidParameterValue, "invalid value for parameter \"%s\": \"%s\"", o.Name, l.Text)
	}
	months, days, usec := value.IntervalParts(v)
	secs := (int64(months)*30+int64(days))*86400 + usec/1e6
	if secs <= 0 {
		return 0, b.Errorf(o.Pos(), dberr.InvalidParameterValue, "parameter \"%s\" must be positive", o.Name)
	}
	return secs, nil
}
