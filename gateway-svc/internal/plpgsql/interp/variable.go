package interp

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/plpgsql/syntax"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

// declaredType is the type of a variable, as it was resolved in an environment.
type declaredType struct {
	environment int
	t           *Type
}

// resolveType returns the declared type of a variable.
func (f *frame) resolveType(v *syntax.Var) (*Type, error) {
	if t := f.in.builtin[v.Slot].Load(); t != nil {
		return t, nil
	}
	if like := v.Type.Like; like != nil && v.Type.Field == "" {
		return f.declared[like.Slot], nil
	} else if like != nil {
		i, err := f.fieldIndex(syntax.Target{Var: like, Field: v.Type.Field})
		if err != nil {
			return nil, err
		}
		return f.m.fieldType(&f.Types[like.Slot].Fields[i]), nil
	}
	known, environment := &f.in.declared[v.Slot], f.m.host.Environment()
	if known.environment == environment {
		return known.t, nil
	}
	t, err := f.m.host.ResolveType(v.Type)
	if err != nil {
		return nil, err
	}
	if t.Category() == 'P' && t.Kind != value.Record && t.Ref == 0 {
		return nil, dberr.New(dberr.FeatureNotSupported, "variable \"%s\" has pseudo-type %s", v.Name, value.FormatType(t.Type))
	}
	if v.Type.Name != nil && t.Ref == 0 && t.Domain == 0 {
		f.in.builtin[v.Slot].Store(t)
	}
	*known = declaredType{environment, t}
	return t, nil
}

// declare gives a variable its type and the value NULL.
func (f *frame) declare(v *syntax.Var) error {
	t, err := f.resolveType(v)
	if err != nil {
		return err
	}
	f.declared[v.Slot], f.Types[v.Slot] = t, t
	return f.store(v.Slot, value.Value{})
}

// initialize declares a variable of a block and gives it its initial value.
func (f *frame) initialize(v *syntax.Var) error {
	if err := f.declare(v); err != nil {
		return err
	}
	t := f.declared[v.Slot]
	switch {
	case v.Cursor != nil:
		return f.store(v.Slot, value.NewString(value.Refcursor, v.Name))
	case v.Default != nil:
		initial, from, err := f.eval(v.Default)
		if err != nil {
			return err
		}
		return f.assign(syntax.Target{Var: v}, initial, from)
	case t.Domain != 0:
		_, err := f.cast(value.Value{}, t.Type, t)
		return err
	}
	return nil
}

// chargeInterval is the growth of the variables, in bytes, after which the budget is updated.
const chargeInterval = 4 << 10

// store sets a variable to a value of its type.
func (f *frame) store(slot int, v value.Value) error {
	growth := len(v.Str()) - len(f.Values[slot].Str())
	if f.Values[slot] = v; growth == 0 {
		return nil
	}
	f.held += growth
	return f.chargeVariables()
}

func (f *frame) chargeVariables() error {
	n := f.held - f.charged
	if -chargeInterval < n && n < chargeInterval {
		return nil
	}
	f.charged = f.held
	return f.m.C.Memory.Use(n, "routine variables")
}

// assign converts a value of type from and stores it in a variable or a field.
func (f *frame) assign(to syntax.Target, v value.Value, from *Type) (err error) {
	if holdsRows(from.Type) {
		if v, err = f.upToDate(v, from.Type); err != nil {
			return err
		}
		if f.catalogChanged {
			from = f.currentType(from)
		}
	}
	if to.Field != "" {
		return f.assignField(to, v, from)
	}
	slot := to.Var.Slot
	t := f.declared[slot]
	switch {
	case t.isAnyRecord():
		if !from.IsRow() && !v.IsNull() {
			return dberr.New(dberr.DatatypeMismatch, "cannot assign non-composite value to a record variable")
		}
		f.adoptRecordType(slot, v, from)
	case from.Type != t.Type || t.Domain != 0 || t.Kind == value.Record:
		if v, err = f.convert(v, from.Type, t); err != nil {
			return err
		}
	}
	if to.Var.NotNull && v.IsNull() {
		return dberr.New(dberr.NullValueNotAllowed, "null value cannot be assigned to variable \"%s\" declared NOT NULL", to.Var.Name)
	}
	return f.store(slot, v)
}

// adoptRecordType gives a record variable the type of the value that it is about to receive. It keeps
// an equal type, so that the statements that use the variable stay prepared.
func (f *frame) adoptRecordType(slot int, v value.Value, from *Type) {
	switch old := f.Types[slot]; {
	case v.IsNull():
		f.Types[slot] = recordType
	case from.Fields != nil:
		f.Types[slot] = from
	default:
		if fields, _ := value.UnpackRecord(v); old.Fields == nil || old.Ref != 0 || !slices.Equal(old.Fields, fields) {
			f.Types[slot] = RowType(fields)
		}
	}
}

// NotAssigned returns the error for a reference to a field of a record that has no value yet.
func NotAssigned(record string) *dberr.Error {
	return dberr.New(dberr.ObjectNotInPrerequisiteState, "record \"%s\" is not assigned yet", record).
		WithDetail("The tuple structure of a not-yet-assigned record is indeterminate.")
}

// FieldOf returns the position of a field in the variable with the given name and type.
func (t *Type) FieldOf(variable, field string) (int, error) {
	switch i := t.FieldIndex(field); {
	case t.isAnyRecord():
		return 0, NotAssigned(variable)
	case !t.IsRow():
		return 0, dberr.New(dberr.SyntaxError, "\"%s.%s\" is not a known variable", variable, field)
	case i < 0:
		return 0, dberr.New(dberr.UndefinedColumn, "record \"%s\" has no field \"%s\"", variable, field)
	default:
		return i, nil
	}
}

func (f *frame) fieldIndex(t syntax.Target) (int, error) {
	return f.Types[t.Var.Slot].FieldOf(t.Var.Name, t.Field)
}

func (f *frame) assignField(to syntax.Target, v value.Value, from *Type) error {
	i, err := f.fieldIndex(to)
	if err != nil {
		return err
	}
	slot := to.Var.Slot
	t := f.Types[slot]
	if v, err = f.convert(v, from.Type, f.m.fieldType(&t.Fields[i])); err != nil {
		return err
	}
	row := make([]value.Value, len(t.Fields))
	value.RecordValues(f.Values[slot], row)
	row[i] = v
	whole := value.NewComposite(t.Fields, row)
	if t.Domain != 0 {
		if whole, err = f.cast(whole, t.Type, t); err != nil {
			return err
		}
	}
	return f.store(slot, whole)
}

// assignRow stores a row of type t in a row variable, or in a list of targets. A nil row stands for
// NULL in all columns. The values must not change later.
func (f *frame) assignRow(targets []syntax.Target, t *Type, row []value.Value) error {
	if err := f.followCatalog(); err != nil {
		return err
	}
	if to := targets[0]; len(targets) == 1 && to.Field == "" && f.declared[to.Var.Slot].IsRow() {
		want := f.declared[to.Var.Slot]
		if want.isAnyRecord() {
			if row == nil {
				row = make([]value.Value, len(t.Fields))
			}
			return f.assign(to, value.NewComposite(t.Fields, row), t)
		}
		if err := f.checkTargetCount(len(want.Fields), row); err != nil {
			return err
		}
		v, err := f.buildRow(t.Fields, row, want)
		if err == nil {
			v, err = f.upToDate(v, want.Type)
		}
		if err == nil && want.Domain != 0 {
			v, err = f.cast(v, want.Type, want)
		}
		if err != nil {
			return err
		}
		return f.store(to.Var.Slot, v)
	}
	if err := f.checkTargetCount(len(targets), row); err != nil {
		return err
	}
	for i, to := range targets {
		v, from := value.Value{}, textType
		if i < len(row) {
			v, from = row[i], f.m.TypeOf(t.Fields[i].Type, 0)
		}
		if err := f.assign(to, v, from); err != nil {
			return err
		}
	}
	return nil
}
