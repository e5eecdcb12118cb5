package trigger

import (
	"bytes"
	"slices"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// The OIDs of the built-in trigger functions.
const (
	suppressRedundantUpdatesOID = 1291
	updateVectorOID             = 3752
	updateVectorByColumnOID     = 3753
	modDateTimeOID              = 23900
)

// builtins holds the trigger functions that are written in Go. The function tables of package expr
// only declare them. Each returns the row to write, or nil to skip it.
var builtins = map[catalog.ID]func(*expr.Ctx, *fn.TriggerData) ([]value.Value, error){
	suppressRedundantUpdatesOID: suppressRedundantUpdates,
	updateVectorOID:             updateVector,
	updateVectorByColumnOID:     updateVectorByColumn,
	modDateTimeOID:              modDateTime,
}

// BuiltinNamed returns the OID of the built-in trigger function with that name, or 0 if there is none.
func BuiltinNamed(name string) catalog.ID {
	for oid := range builtins {
		if expr.Lookup(expr.FuncID(oid)).Name == name {
			return oid
		}
	}
	return 0
}

// SameRow reports whether two rows of a table would be stored as the same bytes.
func SameRow(a, b []value.Value) bool {
	ids := []uint32{1}
	var x, y []byte
	for i := range a {
		x, y = value.AppendTuple(x[:0], ids, a[i:i+1]), value.AppendTuple(y[:0], ids, b[i:i+1])
		if !bytes.Equal(x, y) {
			return false
		}
	}
	return true
}

// suppressRedundantUpdates skips an update that does not change the row.
func suppressRedundantUpdates(_ *expr.Ctx, d *fn.TriggerData) ([]value.Value, error) {
	wrong := ""
	switch {
	case d.Op != "UPDATE":
		wrong = "on update"
	case d.When != string(catalog.BeforeTrigger):
		wrong = "before update"
	case d.Level != "ROW":
		wrong = "for each row"
	case SameRow(d.Old, d.New):
		return nil, nil
	default:
		return d.New, nil
	}
	return nil, dberr.New(dberr.TriggerProtocolViolated, "suppress_redundant_updates_trigger: must be called %s", wrong)
}

// modDateTime sets the column that its argument names to the start time of the transaction.
func modDateTime(c *expr.Ctx, d *fn.TriggerData) ([]value.Value, error) {
	switch {
	case d.Level != "ROW":
		return nil, dberr.New(dberr.TriggerProtocolViolated, "moddatetime: must be fired for row")
	case d.When != string(catalog.BeforeTrigger):
		return nil, dberr.New(dberr.TriggerProtocolViolated, "moddatetime: must be fired before event")
	case d.Op != "UPDATE":
		return nil, dberr.New(dberr.TriggerProtocolViolated, "moddatetime: cannot process %s events", d.Op)
	case len(d.Args) != 1:
		return nil, dberr.New(dberr.TriggerProtocolViolated, "moddatetime (%s): A single argument was expected", d.TableName)
	}
	at := columnNamed(d, d.Args[0])
	if at < 0 {
		return nil, dberr.New(dberr.TriggeredActionException, "\"%s\" has no attribute \"%s\"", d.TableName, d.Args[0])
	}
	to := d.Columns[at].Type
	if !isTimestamp(to) {
		return nil, dberr.New(dberr.TriggeredActionException, "attribute \"%s\" of \"%s\" must be type TIMESTAMP or TIMESTAMPTZ", d.Args[0], d.TableName)
	}
	now := value.NewInt(value.Timestamptz, c.TxnTime.Sub(epoch).Microseconds())
	cast, err := expr.Coerce(&expr.Const{Value: now, Typ: now.Type()}, to, expr.Assignment, 0)
	if err != nil {
		return nil, err
	}
	eval, err := expr.Compile(cast)
	if err != nil {
		return nil, err
	}
	row := slices.Clone(d.New)
	row[at], err = eval(c, nil, 0)
	return row, err
}

// epoch is the origin of SQL timestamps.
var epoch = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

func isTimestamp(t value.Type) bool { return t.Kind == value.Timestamp || t.Kind == value.Timestamptz }

// columnNamed returns the position of a column in the trigger's rows, or -1 if there is none.
func columnNamed(d *fn.TriggerData, name string) int {
	return slices.IndexFunc(d.Columns, func(c fn.SetColumn) bool { return c.Name == name })
}
