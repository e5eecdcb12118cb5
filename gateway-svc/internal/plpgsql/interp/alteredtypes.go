package interp

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/plpgsql/syntax"
	"nodedb.internal/services/sql/value"
)

// A routine can alter a composite type or a table while its variables hold rows of that type.
// Statements are always planned for the current definition, so this file converts those rows to it.

// followCatalog brings the variables up to date with the current catalog.
func (f *frame) followCatalog() error {
	environment := f.m.host.Environment()
	if environment == f.environment {
		return nil
	}
	if changes := f.m.host.CatalogChanges(); changes != f.catalogChanges {
		f.catalogChanged = true
		if err := f.conformVariables(); err != nil {
			return err
		}
		f.catalogChanges = changes
	}
	f.environment = environment
	return nil
}

func holdsRows(t value.Type) bool { return t.Kind == value.Record || t.Elem == value.Record }

func (f *frame) conformVariables() error {
	for slot, t := range f.Types {
		if t == nil || !holdsRows(t.Type) || f.isTriggerRow(slot) {
			continue
		}
		v, err := f.conform(f.Values[slot], t.Type)
		if err == nil {
			err = f.store(slot, v)
		}
		if err != nil {
			return err
		}
		f.Types[slot], f.declared[slot] = f.currentType(t), f.currentType(f.declared[slot])
	}
	return nil
}

// isTriggerRow reports whether a slot holds NEW or OLD, which keep the columns that the trigger's
// statement writes.
func (f *frame) isTriggerRow(slot int) bool {
	vars := f.in.Program.Trigger
	return f.Trigger != nil && (slot == vars[syntax.New].Slot || slot == vars[syntax.Old].Slot)
}

// currentType returns a composite type with its current fields, and any other type unchanged.
func (f *frame) currentType(t *Type) *Type {
	if !t.IsRow() || t.Ref == 0 {
		return t
	}
	now := f.m.TypeOf(t.Type, t.Domain)
	if len(now.Fields) == 0 || slices.Equal(now.Fields, t.Fields) { // A dropped type has no fields.
		return t
	}
	return now
}

// upToDate is conform for a value that is about to be stored. The value may be older than a change of
// the catalog, as the rows of a loop are, and its expression may also have made such a change.
func (f *frame) upToDate(v value.Value, t value.Type) (value.Value, error) {
	if err := f.followCatalog(); err != nil || !f.catalogChanged {
		return v, err
	}
	return f.conform(v, t)
}

// conform converts all rows inside a value of type t to the current definitions of their types.
func (f *frame) conform(v value.Value, t value.Type) (_ value.Value, err error) {
	if v.IsNull() || !holdsRows(t) {
		return v, nil
	}
	if t.Kind == value.Array {
		elems := value.ArrayElems(v, nil)
		for i := range elems {
			if elems[i], err = f.conform(elems[i], t.ElemType()); err != nil {
				return v, err
			}
		}
		return value.NewArrayDims(t.ElemType(), elems, value.ArrayDims(v))
	}
	fields, values := value.UnpackRecord(v)
	for i := range values {
		if values[i], err = f.conform(values[i], fields[i].Type); err != nil {
			return v, err
		}
	}
	now := f.m.TypeOf(t, 0)
	if len(now.Fields) == 0 {
		return value.NewComposite(fields, values), nil
	}
	out := make([]value.Value, len(now.Fields))
	for i := range now.Fields {
		if from := earlierField(fields, now, i); from >= 0 {
			if out[i], err = f.convert(values[from], fields[from].Type, f.m.TypeOf(now.Fields[i].Type, 0)); err != nil {
				return v, err
			}
		}
	}
	return value.NewComposite(now.Fields, out), nil
}

// earlierField returns the position in old of field i of a type, or -1 if the field is new. A field
// with a new name counts as renamed if it has the position and the type of a field that has vanished.
func earlierField(old []value.Field, now *Type, i int) int {
	field := now.Fields[i]
	if at := RowType(old).FieldIndex(field.Name); at >= 0 {
		return at
	}
	if len(old) == len(now.Fields) && now.FieldIndex(old[i].Name) < 0 && old[i].Type.Bare() == field.Type.Bare() {
		return i
	}
	return -1
}

// checkResultType fails if the routine has altered the row type that its caller expects.
func (f *frame) checkResultType() error {
	want := f.in.Result
	if want == nil || !want.IsRow() || f.Trigger != nil {
		return nil
	}
	if err := f.followCatalog(); err != nil || !f.catalogChanged {
		return err
	}
	return checkStructure(f.currentType(want).Fields, want.Fields, recordMismatch)
}
