package interp

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/plpgsql/syntax"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// Call runs a routine that does not return a set. args has a value for each input parameter.
func (m *Machine) Call(in *Instance, args []value.Value) (value.Value, error) {
	if err := m.checkDepth(); err != nil {
		return value.Value{}, err
	}
	params := m.C.Params
	f := m.push(in)
	defer m.pop(f, params)
	err := f.runBody(args)
	return f.result, err
}

// CallSet runs a set-returning function. The rows have one column of type in.Result, and the caller
// must release them.
func (m *Machine) CallSet(in *Instance, args []value.Value) (*Rows, error) {
	if err := m.checkDepth(); err != nil {
		return nil, err
	}
	params := m.C.Params
	f := m.push(in)
	defer m.pop(f, params)
	f.set = &Rows{Type: RowType([]value.Field{{Type: in.Result.Type}}), memory: m.C.Memory}
	if err := f.runBody(args); err != nil {
		f.set.Release()
		return nil, err
	}
	return f.set, nil
}

// CallTrigger runs a trigger function. It returns the row that a BEFORE or INSTEAD OF trigger for a
// row has returned, or nil.
func (m *Machine) CallTrigger(in *Instance, t *fn.TriggerData) ([]value.Value, error) {
	if err := m.checkDepth(); err != nil {
		return nil, err
	}
	params := m.C.Params
	f := m.push(in)
	defer m.pop(f, params)
	f.Trigger = t
	if err := f.setTriggerVariables(t); err != nil {
		return nil, err
	}
	if err := f.runBody(nil); err != nil || f.result.IsNull() {
		return nil, err
	}
	row := make([]value.Value, len(t.Columns))
	value.RecordValues(f.result, row)
	return row, nil
}

var (
	oidType       = &Type{Type: value.Of(value.OID)}
	textArrayType = &Type{Type: value.ArrayOf(value.Text)}
)

func (f *frame) setTriggerVariables(t *fn.TriggerData) (err error) {
	set := func(which syntax.TriggerVar, typ *Type, v value.Value) {
		slot := f.in.Program.Trigger[which].Slot
		f.declared[slot], f.Types[slot], f.Values[slot] = typ, typ, v
		f.held += len(v.Str())
	}
	for which, row := range [...][]value.Value{syntax.New: t.New, syntax.Old: t.Old} {
		var v value.Value
		if row != nil {
			v = value.NewComposite(f.in.Result.Fields, row)
		}
		set(syntax.TriggerVar(which), f.in.Result, v)
	}
	set(syntax.TgName, nameType, fn.Name(t.Name))
	set(syntax.TgWhen, textType, value.NewText(t.When))
	set(syntax.TgLevel, textType, value.NewText(t.Level))
	set(syntax.TgOp, textType, value.NewText(t.Op))
	set(syntax.TgRelID, oidType, value.NewInt(value.OID, int64(t.Table)))
	set(syntax.TgRelName, nameType, fn.Name(t.TableName))
	set(syntax.TgTableName, nameType, fn.Name(t.TableName))
	set(syntax.TgTableSchema, nameType, fn.Name(t.TableSchema))
	set(syntax.TgNargs, int4Type, fn.Int4(len(t.Args)))
	var argv value.Value
	if len(t.Args) > 0 {
		args := make([]value.Value, len(t.Args))
		for i, a := range t.Args {
			args[i] = value.NewText(a)
		}
		argv, err = value.NewArrayDims(textType.Type, args, []value.Dim{{Len: int32(len(args)), Lower: 0}})
	}
	set(syntax.TgArgv, textArrayType, argv)
	return err
}

// runBody stores the arguments, runs the routine and leaves its result in f.result or f.set.
func (f *frame) runBody(args []value.Value) error {
	in := f.in
	f.during = "while storing call arguments into local variables"
	if err := f.setParams(args); err != nil {
		return f.trace(err)
	}
	f.during = ""
	how, err := f.runBlock(in.Body)
	if err == nil {
		err = f.checkResultType()
	}
	if err != nil {
		return f.trace(err)
	}
	f.at = nil
	switch sig := &in.Signature; {
	case sig.ReturnsSet, in.IsSQL:
	case sig.Void:
		f.result = value.NewString(value.Void, "")
	case f.hasOutputs():
		f.result, err = f.outputs()
	case how == returned || sig.Procedure:
	case sig.Trigger:
		err = dberr.New(dberr.NoReturnStatement, "control reached end of trigger procedure without RETURN")
	default:
		err = dberr.New(dberr.NoReturnStatement, "control reached end of function without RETURN")
	}
	if err != nil {
		return f.trace(err)
	}
	return nil
}

func (f *frame) setParams(args []value.Value) error {
	in := f.in
	for slot, t := range in.Params {
		f.declared[slot], f.Types[slot] = t, t
		if !in.Signature.Params[slot].In {
			continue
		}
		if t.isAnyRecord() {
			f.adoptRecordType(slot, args[0], t)
		}
		if err := f.store(slot, args[0]); err != nil {
			return err
		}
		args = args[1:]
	}
	if v := in.Program.Result; v != nil {
		f.declared[v.Slot], f.Types[v.Slot] = in.Result, in.Result
	}
	if v := in.Found; v != nil {
		f.declared[v.Slot], f.Types[v.Slot] = boolType, boolType
		f.setFound(false)
	}
	return f.chargeVariables()
}

func (f *frame) setFound(found bool) { f.Values[f.in.Found.Slot] = value.NewBool(found) }

func (f *frame) hasOutputs() bool {
	return slices.ContainsFunc(f.in.Signature.Params, func(p syntax.Param) bool { return p.Out })
}

// outputs returns the values of the output parameters as the routine's result.
func (f *frame) outputs() (value.Value, error) {
	var fields []value.Field
	var values []value.Value
	for slot, p := range f.in.Signature.Params {
		if p.Out {
			fields, values = append(fields, value.Field{Name: p.Name, Type: f.Types[slot].Type}), append(values, f.Values[slot])
		}
	}
	if len(values) == 1 && !f.in.Signature.Procedure {
		return f.convert(values[0], fields[0].Type, f.in.Result)
	}
	return f.buildRow(fields, values, f.in.Result)
}

const recordMismatch = "returned record type does not match expected record type"

var errNotComposite = dberr.New(dberr.DatatypeMismatch, "cannot return non-composite value from function returning composite type")

func (f *frame) runReturn(s *syntax.Return) error {
	if s.Value == nil {
		return nil
	}
	v, t, err := f.eval(s.Value)
	if err != nil {
		return err
	}
	if f.in.Result.IsRow() && !t.IsRow() && !v.IsNull() {
		return errNotComposite
	}
	at, mismatch := f.at, recordMismatch
	f.at, f.during = nil, "while casting return value to function's return type"
	if trigger := f.Trigger; trigger != nil {
		if trigger.When == "AFTER" || trigger.Level != "ROW" {
			v = value.Value{}
		}
		f.during, mismatch = "during function exit", "returned row structure does not match the structure of the triggering table"
	}
	if f.result, err = f.convertResult(v, t, mismatch); err != nil {
		err = f.trace(err)
	}
	f.at, f.during = at, ""
	return err
}

// convertResult converts a value to the result type. Unlike in an assignment, the fields of a row
// must already have the right types.
func (f *frame) convertResult(v value.Value, t *Type, mismatch string) (value.Value, error) {
	want := f.in.Result
	switch {
	case t == want && want.Domain == 0:
		return v, nil
	case want.Fields != nil && !v.IsNull():
		fields, _ := value.UnpackRecord(v)
		if err := checkStructure(fields, want.Fields, mismatch); err != nil {
			return v, err
		}
	}
	return f.convert(v, t.Type, want)
}

func (f *frame) addToSet(v value.Value) error {
	f.operand[0] = v
	return f.set.Add(f.operand[:])
}

func (f *frame) runReturnNext(s *syntax.ReturnNext) (err error) {
	var v value.Value
	if s.Value == nil {
		v, err = f.outputs()
	} else {
		v, err = f.evalElement(s.Value)
	}
	if fields := f.in.Result.Fields; err == nil && v.IsNull() && fields != nil {
		v = value.NewComposite(fields, make([]value.Value, len(fields)))
	}
	if err != nil {
		return err
	}
	return f.addToSet(v)
}

// evalElement evaluates the expression of RETURN NEXT.
func (f *frame) evalElement(q *syntax.SQL) (value.Value, error) {
	switch v, t, err := f.eval(q); {
	case err != nil:
		return v, err
	case f.in.Result.IsRow() && !t.IsRow() && !v.IsNull():
		return v, errNotComposite
	case q.Variable != nil:
		return f.convertResult(v, t, "wrong record type supplied in RETURN NEXT")
	default:
		return f.convertResult(v, t, recordMismatch)
	}
}

func (f *frame) runReturnQuery(s *syntax.ReturnQuery) error {
	const mismatch = "structure of query does not match function result type"
	res := f.newResult(-1)
	defer res.Release()
	q, err := f.runSource(&s.Source, 0, res)
	if err != nil {
		return err
	}
	want := f.in.Result
	switch {
	case res.Type == nil:
		return dberr.New(dberr.SyntaxError, "%s query does not return tuples", res.Command)
	case want.isAnyRecord():
		want = res.Type
	case want.IsRow():
		err = checkStructure(res.Type.Fields, want.Fields, mismatch)
	default:
		err = checkStructure(res.Type.Fields, f.set.Type.Fields, mismatch)
	}
	if err != nil {
		return f.traceIn(q, err)
	}
	f.rowCount = int64(res.Len())
	f.setFound(res.Len() > 0)
	return f.returnRows(res, want, !want.IsRow())
}

// returnRows makes rows the result of the routine, or adds them to its set. If whole is set, the
// only column has the type want. Otherwise the columns are its fields.
func (f *frame) returnRows(res *Result, want *Type, whole bool) (err error) {
	res.Release() // The set takes the place of the rows.
	var row []value.Value
	for i := range res.Len() {
		row = res.Row(row[:0], i)
		var v value.Value
		if whole {
			v, err = f.convert(row[0], res.Type.Fields[0].Type, want)
		} else if v, err = f.buildRow(res.Type.Fields, row, want); err == nil && want.Domain != 0 {
			v, err = f.cast(v, want.Type, want)
		}
		if err == nil && f.set != nil {
			err = f.addToSet(v)
		}
		if f.result = v; err != nil {
			return err
		}
	}
	return nil
}
