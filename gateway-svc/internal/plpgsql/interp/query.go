package interp

import (
	"strconv"
	"strings"

	"nodedb.internal/gateway-svc/internal/plpgsql/syntax"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

// site is the prepared form of one SQL fragment of an Instance.
type site struct {
	environment int
	types       []*Type // of SQL.Uses, when the fragment was prepared
	query       *Query
	stmt        Statement
	Scalar
}

// prepare returns the site of a fragment, prepared for the current environment and variables.
func (f *frame) prepare(q *syntax.SQL, limit int, partial *syntax.Target) (*site, error) {
	s, environment := &f.in.sites[q.Number], f.m.host.Environment()
	if environment != f.environment {
		if err := f.followCatalog(); err != nil {
			return nil, err
		}
	}
	valid := s.environment == environment && s.query.Limit == limit
	for i := 0; valid && i < len(s.types); i++ {
		valid = s.types[i] == f.Types[q.Uses[i].Slot]
	}
	if valid {
		return s, nil
	}
	query := s.query
	if query == nil || query.Limit != limit {
		query = &Query{SQL: q, Text: q.Text, Program: f.in.Program, Partial: partial, Limit: limit}
	}
	stmt, err := f.m.host.Prepare(query, &f.Variables)
	if err != nil {
		return nil, f.traceIn(query, err)
	}
	*s = site{environment: f.m.host.Environment(), types: s.types[:0], query: query, stmt: stmt}
	for _, v := range q.Uses {
		s.types = append(s.types, f.Types[v.Slot])
	}
	s.Scalar = stmt.Scalar()
	return s, nil
}

// traceIn is like trace, for an error of a query.
func (f *frame) traceIn(q *Query, err error) error {
	f.query = q
	err = f.trace(err)
	f.query = nil
	return err
}

func (f *frame) newResult(keep int) *Result { return NewResult(keep, f.m.C.Memory) }

// runStatement runs a statement with the given variables.
func (f *frame) runStatement(q *Query, stmt Statement, vars *Variables, res *Result) error {
	f.query = q
	if err := stmt.Run(vars, res); err != nil {
		return f.traceIn(q, err)
	}
	f.query = nil
	return nil
}

// runWritten runs a statement that is written in the body.
func (f *frame) runWritten(q *syntax.SQL, limit int, res *Result) (*Query, error) {
	s, err := f.prepare(q, limit, nil)
	if err != nil {
		return nil, err
	}
	return s.query, f.runStatement(s.query, s.stmt, &f.Variables, res)
}

// runSource runs a written or a dynamic statement.
func (f *frame) runSource(s *syntax.Source, limit int, res *Result) (*Query, error) {
	if s.Query != nil {
		return f.runWritten(s.Query, limit, res)
	}
	q, params, err := f.evalDynamic(s)
	if err != nil {
		return nil, err
	}
	return q, f.runDynamic(q, params, res)
}

// evalDynamic computes the text and the parameters of EXECUTE.
func (f *frame) evalDynamic(s *syntax.Source) (*Query, *Variables, error) {
	text, _, err := f.eval(s.Dynamic)
	if err != nil {
		return nil, nil, err
	}
	if text.IsNull() {
		return nil, nil, dberr.New(dberr.NullValueNotAllowed, "query string argument of EXECUTE is null")
	}
	params := &Variables{Trigger: f.Trigger}
	for _, q := range s.Using {
		v, t, err := f.eval(q)
		if err != nil {
			return nil, nil, err
		}
		if t.isAnyRecord() && !v.IsNull() {
			fields, _ := value.UnpackRecord(v)
			t = RowType(fields)
		}
		params.Values, params.Types = append(params.Values, v), append(params.Types, t)
	}
	return &Query{Text: f.textOf(text), Program: f.in.Program}, params, nil
}

func (f *frame) runDynamic(q *Query, params *Variables, res *Result) error {
	stmt, err := f.m.host.Prepare(q, params)
	if err != nil {
		return f.traceIn(q, err)
	}
	return f.runStatement(q, stmt, params, res)
}

// eval evaluates an expression.
func (f *frame) eval(q *syntax.SQL) (value.Value, *Type, error) {
	if v := q.Variable; v != nil {
		var err error
		if t := f.Types[v.Slot]; t != nil && holdsRows(t.Type) {
			err = f.followCatalog()
		}
		return f.Values[v.Slot], f.Types[v.Slot], err
	}
	s, err := f.prepare(q, exprLimit, nil)
	if err != nil {
		return value.Value{}, nil, err
	}
	return f.evalSite(s)
}

// exprLimit is enough rows to find out that an expression has too many.
const exprLimit = 2

// evalSite evaluates a prepared expression, or the right side of an assignment.
func (f *frame) evalSite(s *site) (value.Value, *Type, error) {
	t := s.Type // A recursive call may prepare the site again.
	if s.Integer != nil {
		if n, ok := s.Integer(f.Values); ok {
			return value.NewInt(t.Kind, n), t, nil
		}
	} else if s.Eval == nil {
		return f.evalQuery(s.query, s.stmt)
	}
	v, err := s.Eval(f.m.C, nil, 0)
	return v, t, err
}

// evalQuery evaluates an expression that needs a query.
func (f *frame) evalQuery(q *Query, stmt Statement) (v value.Value, t *Type, err error) {
	res := f.newResult(1)
	defer res.Release()
	if err := f.runStatement(q, stmt, &f.Variables, res); err != nil {
		return v, nil, err
	}
	switch n := len(res.Type.Fields); {
	case n != 1 && q.SQL.Form == syntax.Assignment:
		return v, nil, f.traceIn(q, dberr.New(dberr.SyntaxError, "assignment source returned %d columns", n))
	case n != 1:
		return v, nil, dberr.New(dberr.SyntaxError, "query returned %d columns", n).WithContext("query: %s", shorten(q.Text))
	case res.Count > 1:
		return v, nil, dberr.New(dberr.CardinalityViolation, "query returned more than one row").WithContext("query: %s", shorten(q.Text))
	case res.Count == 1:
		v = res.Row(f.operand[:0], 0)[0]
	}
	return v, f.m.TypeOf(res.Type.Fields[0].Type, 0), nil
}

// evalAs evaluates an expression and converts its result.
func (f *frame) evalAs(q *syntax.SQL, want *Type) (value.Value, error) {
	v, t, err := f.eval(q)
	if err != nil || t.Type == want.Type {
		return v, err
	}
	return f.convert(v, t.Type, want)
}

func (f *frame) evalCondition(q *syntax.SQL) (bool, error) {
	if q.Variable == nil {
		s, err := f.prepare(q, exprLimit, nil)
		if err != nil {
			return false, err
		}
		if s.Integer != nil && s.Type.Kind == value.Bool {
			if n, ok := s.Integer(f.Values); ok {
				return n != 0, nil
			}
		}
	}
	v, err := f.evalAs(q, boolType)
	return v.IsTrue(), err
}

// evalInt evaluates an integer that must not be NULL. what names it in the error.
func (f *frame) evalInt(q *syntax.SQL, what string) (int64, error) {
	v, err := f.evalAs(q, int4Type)
	if err == nil && v.IsNull() {
		err = dberr.New(dberr.NullValueNotAllowed, "%s", what)
	}
	return v.Int(), err
}

func (f *frame) runAssign(s *syntax.Assign) error {
	var partial *syntax.Target
	if s.Partial {
		partial = &s.Target
	}
	site, err := f.prepare(s.Value, exprLimit, partial)
	if err != nil {
		return err
	}
	// An integer that already has the type of its variable needs no check and takes no memory.
	if slot := s.Target.Var.Slot; site.Integer != nil && site.Type.Kind == f.declared[slot].Kind && f.declared[slot].Domain == 0 && s.Target.Field == "" {
		if n, ok := site.Integer(f.Values); ok {
			f.Values[slot] = value.NewInt(site.Type.Kind, n)
			return nil
		}
	}
	v, t, err := f.evalSite(site)
	if err != nil {
		return err
	}
	return f.assign(s.Target, v, t)
}

func (f *frame) runPerform(s *syntax.Perform) error {
	res := f.newResult(0)
	if _, err := f.runWritten(s.Query, 0, res); err != nil {
		return err
	}
	f.rowCount = res.Count
	f.setFound(res.Count > 0)
	return nil
}

// runExec runs a SQL statement or EXECUTE.
func (f *frame) runExec(s *syntax.Exec) (err error) {
	res, limit := f.newResult(0), 0
	defer res.Release()
	tooMany := "" // how a second row is reported
	if s.Into != nil {
		if s.Into.Strict || s.Modifies {
			tooMany = "ERROR"
		} else if s.Query != nil {
			tooMany = ExtraCheck(f.m.host.Setting, "too_many_rows")
		}
		if res.Keep, limit = 1, 1; tooMany != "" {
			limit = 2
		}
	}
	var q *Query
	params := &f.Variables
	if s.Query != nil {
		q, err = f.runWritten(s.Query, limit, res)
	} else if q, params, err = f.evalDynamic(&s.Source); err == nil {
		err = f.runDynamic(q, params, res)
	}
	if err != nil {
		return err
	}
	f.rowCount = res.Count
	switch res.Command {
	case "SELECT", "INSERT", "UPSERT", "UPDATE", "DELETE", "MERGE":
		if s.Query != nil {
			f.setFound(res.Count > 0)
		}
	}
	switch {
	case s.Into != nil:
		return f.storeInto(s, q, params, res, tooMany)
	case res.Type == nil || s.Query == nil:
		return nil
	case res.Command == "SELECT":
		return dberr.New(dberr.SyntaxError, "query has no destination for result data").
			WithHint("If you want to discard the results of a SELECT, use PERFORM instead.")
	}
	return dberr.New(dberr.SyntaxError, "query has no destination for result data")
}

func (f *frame) storeInto(s *syntax.Exec, q *Query, params *Variables, res *Result, tooMany string) error {
	switch {
	case res.Type == nil:
		return dberr.New(dberr.SyntaxError, "INTO used with a command that cannot return data")
	case res.Len() == 0 && s.Into.Strict:
		return f.withParams(dberr.New(dberr.NoDataFound, "query returned no rows"), q, params)
	case res.Len() == 0:
		return f.assignRow(s.Into.Targets, res.Type, nil)
	case res.Count > 1 && tooMany != "":
		e := dberr.New(dberr.TooManyRows, "query returned more than one row")
		if q.SQL != nil {
			e.Hint = "Make sure the query returns a single row, or use LIMIT 1."
		}
		if err := f.report(tooMany, f.withParams(e, q, params)); err != nil {
			return err
		}
	}
	return f.assignRow(s.Into.Targets, res.Type, res.Row(nil, 0))
}

// withParams adds the parameters of a query to an error, if print_strict_params asks for them.
func (f *frame) withParams(e *dberr.Error, q *Query, params *Variables) *dberr.Error {
	if option := f.in.PrintStrictParams; option == ast.No || option == ast.Unset && f.m.host.Setting("plpgsql.print_strict_params") != "on" {
		return e
	}
	var list []string
	add := func(name string, v value.Value) {
		if v.IsNull() {
			list = append(list, name+" = NULL")
		} else {
			list = append(list, name+" = '"+strings.ReplaceAll(shorten(f.textOf(v)), "'", "''")+"'")
		}
	}
	if q.SQL == nil {
		for i, v := range params.Values {
			add("$"+strconv.Itoa(i+1), v)
		}
	} else {
		for _, v := range q.SQL.Uses {
			add(v.Name, params.Values[v.Slot])
		}
	}
	if list == nil {
		return e
	}
	return e.WithDetail("parameters: %s", strings.Join(list, ", "))
}

// runCall runs CALL or DO, and stores the output parameters in the variables that were passed.
func (f *frame) runCall(s *syntax.Call) error {
	res := f.newResult(1)
	defer res.Release()
	if _, err := f.runWritten(s.Query, 0, res); err != nil || res.Len() == 0 {
		return err
	}
	for i, v := range res.Row(nil, 0) {
		field, arg := &res.Type.Fields[i], res.Outputs[i]
		if arg < 0 || arg >= len(s.Args) || s.Args[arg].Var == nil {
			return dberr.New(dberr.SyntaxError, "procedure parameter \"%s\" is an output parameter but corresponding argument is not writable", field.Name)
		}
		to := s.Args[arg]
		if to.Var.Constant {
			return dberr.New(dberr.ErrorInAssignment, "variable \"%s\" is declared CONSTANT", to.Var.Name)
		}
		if err := f.assign(to, v, f.m.TypeOf(field.Type, 0)); err != nil {
			return err
		}
	}
	return nil
}

func (f *frame) runEndTransaction(s *syntax.EndTransaction) error {
	switch {
	case !f.m.host.MayEndTransaction() && f.protected == 0:
		return dberr.New(dberr.InvalidTransactionTermination, "invalid transaction termination")
	case f.protected > 0 && s.Commit:
		return dberr.New(dberr.InvalidTransactionTermination, "cannot commit while a subtransaction is active")
	case f.protected > 0:
		return dberr.New(dberr.InvalidTransactionTermination, "cannot roll back while a subtransaction is active")
	}
	return f.m.host.EndTransaction(s.Commit, s.Chain)
}
