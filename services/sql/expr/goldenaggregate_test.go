package expr

import (
	"fmt"
	"strings"
	"testing"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

// aggregateCase is a call over the samples of its argument types, repeated in a
// fixed pattern with a NULL among them.
type aggregateCase struct {
	f        *Overload
	distinct bool
	desc     bool // ORDER BY the first argument, descending
	empty    bool
}

func (a *aggregateCase) key() string {
	return fmt.Sprintf("%d %t %t %t", a.f.ID, a.distinct, a.desc, a.empty)
}

// rows returns the literals of the input rows, including a NULL.
func (a *aggregateCase) rows() [][]string {
	if a.empty {
		return nil
	}
	var rows [][]string
	for i := range 11 {
		row := make([]string, len(a.f.Args))
		for j, t := range a.f.Args {
			name, _ := sampleType(t)
			var lits []string
			for _, l := range samples[name] {
				// Infinities and NaN make most answers trivial.
				if !strings.ContainsAny(l, "IN") && !strings.Contains(l, "e") && !strings.Contains(l, "inf") && !strings.HasPrefix(l, "{{") && l != "{}" && !strings.HasPrefix(l, "[0:1]") || name == "text" || strings.HasPrefix(name, "json") || name == "bool" {
					lits = append(lits, l)
				}
			}
			switch {
			case j < a.f.Direct:
				row[j] = "0.4"
				if t.Kind == value.Array {
					row[j] = "{0,0.25,1}"
				}
			case i == 4 && !strings.HasPrefix(a.f.Name, "json") && t.Kind != value.AnyArray:
				row[j] = "NULL"
			default:
				row[j] = lits[(i*i+j)%len(lits)]
			}
		}
		rows = append(rows, row)
	}
	return rows
}

func (a *aggregateCase) sql() string {
	var b strings.Builder
	cols := make([]string, len(a.f.Args))
	for j := range cols {
		cols[j] = fmt.Sprintf("c%d", j)
	}
	var vals []string
	rows := a.rows()
	none := rows == nil
	if none {
		r := make([]string, len(a.f.Args))
		for j := range r {
			r[j] = "NULL"
		}
		rows = [][]string{r}
	}
	for _, row := range rows {
		var items []string
		for j, l := range row {
			_, t := sampleType(a.f.Args[j])
			name := value.FormatType(t)
			if t.Kind == value.Bpchar {
				name = "bpchar"
			}
			if t.Kind == value.Bit { // bit alone is bit(1)
				name = `"bit"`
			}
			lit := "NULL"
			if l != "NULL" {
				lit = "E'" + strings.NewReplacer(`\`, `\\`, `'`, `''`).Replace(l) + "'"
			}
			items = append(items, lit+"::"+name)
		}
		if len(items) == 0 {
			items = []string{"1"}
		}
		vals = append(vals, "("+strings.Join(items, ",")+")")
	}
	if len(cols) == 0 {
		cols = []string{"c0"}
	}
	call := a.f.Name + "("
	switch {
	case len(a.f.Args) == 0:
		call += "*)"
	case a.f.Direct >= 0:
		direct := ""
		if a.f.Direct > 0 {
			direct = "'" + a.rowsOrDefault()[0][0] + "'::" + value.FormatType(a.f.Args[0])
		}
		call += direct + ") within group (order by " + cols[a.f.Direct]
		if a.desc {
			call += " desc"
		}
		call += ")"
	default:
		if a.distinct {
			call += "distinct "
		}
		call += strings.Join(cols, ", ")
		if a.desc {
			call += " order by " + cols[0] + " desc"
		}
		call += ")"
	}
	fmt.Fprintf(&b, "select (%s)::text from (values %s) v(%s)", call, strings.Join(vals, ","), strings.Join(cols, ", "))
	if none {
		b.WriteString(" where false")
	}
	return b.String()
}

func (a *aggregateCase) rowsOrDefault() [][]string {
	c := *a
	c.empty = false
	return c.rows()
}

func (a *aggregateCase) call(t *testing.T) *AggCall {
	types := make([]value.Type, len(a.f.Args))
	args := make([]Expr, len(a.f.Args))
	for j, d := range a.f.Args {
		_, types[j] = sampleType(d)
		args[j] = &Column{Index: j, Typ: types[j]}
		if j < a.f.Direct {
			v, err := value.Parse(types[j], a.rowsOrDefault()[0][j], nil)
			if err != nil {
				t.Fatal(err)
			}
			args[j] = &Const{Value: v, Typ: types[j]}
		}
	}
	b, err := unifyPolymorphic(a.f.Args, types)
	if err != nil {
		t.Fatal(err)
	}
	r := Resolution{Func: a.f, ArgTypes: types, PackFrom: -1}
	if r.Ret, err = b.resolveType(a.f.Ret); err != nil {
		t.Fatal(err)
	}
	var order []SortKey
	if a.desc {
		x := args[max(a.f.Direct, 0)]
		order = []SortKey{{X: x, Desc: true, NullsFirst: true}}
	}
	call, err := r.BuildAgg(args, a.distinct, order, nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	return call
}

// run splits the rows into the given number of parts, aggregates each, and merges the partial
// states if there is more than one.
func (a *aggregateCase) run(t *testing.T, parts int) string {
	call := a.call(t)
	inputs, err := CompileAll(AggInputs(call))
	if err != nil {
		return goldenError(err)
	}
	states := make([]Aggregate, parts)
	for i := range states {
		if states[i], err = NewAggregate(call); err != nil {
			return goldenError(err)
		}
	}
	c := &Ctx{}
	for i, row := range a.rows() {
		types := make([]value.Type, len(row))
		vals := make([]value.Value, len(row))
		for j, l := range row {
			_, types[j] = sampleType(a.f.Args[j])
			if l != "NULL" {
				if vals[j], err = value.Parse(types[j], l, nil); err != nil {
					return "parse " + goldenError(err)
				}
			}
		}
		b := value.NewBatch(types, 1)
		b.AppendRow(vals)
		args := make([]value.Value, len(inputs))
		for j, f := range inputs {
			if args[j], err = f(c, b, 0); err != nil {
				return goldenError(err)
			}
		}
		if err := states[i%parts].Add(c, args); err != nil {
			return goldenError(err)
		}
	}
	for _, s := range states[1:] {
		if err := states[0].Merge(s.AppendPartial(nil)); err != nil {
			return goldenError(err)
		}
	}
	v, err := states[0].Final(c)
	if err != nil {
		return goldenError(err)
	}
	v, err = castValue(c, v, call.Typ, value.Of(value.Text), true)
	if err != nil {
		return goldenError(err)
	}
	if v.IsNull() {
		return "-"
	}
	return goldenText(v.Str())
}

func aggregateCases() []aggregateCase {
	var out []aggregateCase
	for _, f := range Functions() {
		if f.Kind != KindAggregate || f.ID >= 20000 || f.Name == "min" && f.Args[0].Kind == value.Enum || f.Name == "max" && f.Args[0].Kind == value.Enum {
			continue
		}
		out = append(out, aggregateCase{f: f}, aggregateCase{f: f, empty: true})
		if len(f.Args) > 0 && f.Args[0].Kind != value.AnyArray {
			out = append(out, aggregateCase{f: f, desc: true})
			if len(f.Args) == 1 && f.Direct < 0 {
				out = append(out, aggregateCase{f: f, distinct: true}, aggregateCase{f: f, distinct: true, desc: true})
			}
		}
	}
	return out
}

func TestGoldenAggregates(t *testing.T) {
	cases := aggregateCases()
	if *psqlConn != "" {
		var stmts, lines []string
		for i := range cases {
			stmts = append(stmts, cases[i].sql())
		}
		for i, a := range askPSQL(t, stmts) {
			lines = append(lines, cases[i].key()+"\t"+a)
		}
		writeGolden(t, "aggregates.txt", lines)
	}
	want := map[string]string{}
	for _, line := range readGolden(t, "aggregates.txt") {
		key, a, _ := strings.Cut(line, "\t")
		want[key] = a
	}
	for i := range cases {
		a := &cases[i]
		w, ok := want[a.key()]
		if !ok {
			t.Errorf("no golden answer for %s", a.sql())
			continue
		}
		if got := a.run(t, 1); !sameAnswer(a.f, got, w) {
			t.Errorf("%s: got %s, want %s", a.sql(), got, w)
		}
		if Splittable(a.call(t)) {
			if got := a.run(t, 3); !sameAnswer(a.f, got, w) {
				t.Errorf("in parts: %s: got %s, want %s", a.sql(), got, w)
			}
		}
	}
}

// BuildAgg builds the AggCall for a resolved aggregate. For WITHIN GROUP, args holds the direct
// arguments followed by the sort expressions, and orderBy gives the sort directions.
func (r *Resolution) BuildAgg(args []Expr, distinct bool, orderBy []SortKey, filter Expr, pos int) (*AggCall, error) {
	e, err := r.Build(args, pos)
	if err != nil {
		return nil, err
	}
	c, ok := e.(*Call)
	if !ok || r.Func.Kind != KindAggregate {
		return nil, dberr.New(dberr.WrongObjectType, "not an aggregate").At(pos)
	}
	out := &AggCall{Func: c.Func, Args: c.Args, Distinct: distinct, Filter: filter, OrderBy: orderBy, Typ: c.Typ}
	if n := r.Func.Direct; n >= 0 {
		out.Args = c.Args[:n:n]
		out.OrderBy = make([]SortKey, len(c.Args)-n)
		for i := range out.OrderBy {
			if i < len(orderBy) {
				out.OrderBy[i] = orderBy[i]
			}
			out.OrderBy[i].X = c.Args[n+i]
		}
	}
	return out, nil
}
