package expr

import (
	"strings"

	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

var typeNames = func() map[string]value.Kind {
	m := map[string]value.Kind{}
	for k := value.Bool; k.Known(); k++ {
		if k != value.Array {
			m[k.String()] = k
		}
	}
	return m
}()

func sigType(s string) value.Type {
	if elem, ok := strings.CutSuffix(s, "[]"); ok {
		return value.ArrayOf(sigType(elem).Kind)
	}
	k, ok := typeNames[s]
	if !ok {
		panic("expr: no type " + s)
	}
	return value.Of(k)
}

// NullDefault is the entry of Overload.Defaults for an argument that defaults to NULL.
const NullDefault = "NULL"

// newOverload builds an Overload from an entry of a function table.
func newOverload(d fn.Def) *Overload {
	name, rest, ok := strings.Cut(d.Sig, "(")
	args, ret, ok2 := strings.Cut(rest, ") ")
	if !ok || !ok2 {
		panic("expr: signature " + d.Sig)
	}
	f := &Overload{ID: d.ID, Name: name, Strict: true, Volatility: Immutable, Kind: KindFunction, Direct: -1, impl: d.Impl}
	for _, c := range d.Flags {
		switch c {
		case 's':
			f.Volatility = Stable
		case 'v':
			f.Volatility = Volatile
		case 'o':
			f.Once = true
		case 'n':
			f.Strict = false
		case 'a':
			f.Kind, f.Strict = KindAggregate, false
		case 'w':
			f.Kind, f.Strict = KindWindow, false
		}
	}
	if direct, ordered, ok := strings.Cut(args, "order by "); ok {
		f.addArgs(strings.TrimSpace(direct))
		f.Direct = len(f.Args)
		f.addArgs(ordered)
	} else {
		f.addArgs(args)
	}
	if r, ok := strings.CutPrefix(ret, "setof "); ok {
		f.RetSet, ret = true, r
	}
	if cols, ok := strings.CutPrefix(ret, "("); ok {
		f.Ret = value.Of(value.Record)
		for _, c := range strings.Split(strings.TrimSuffix(cols, ")"), ", ") {
			n, t, _ := strings.Cut(c, " ")
			f.Columns = append(f.Columns, SetColumn{Name: n, Type: sigType(t)})
		}
	} else {
		f.Ret = sigType(ret)
	}
	return f
}

func (f *Overload) addArgs(list string) {
	if list == "" {
		return
	}
	for _, a := range strings.Split(list, ", ") {
		if r, ok := strings.CutPrefix(a, "variadic "); ok {
			f.Variadic, a = true, r
		}
		if r, def, ok := strings.Cut(a, " = "); ok {
			f.Defaults, a = append(f.Defaults, def), r
		}
		if n, t, ok := strings.Cut(a, " "); ok {
			for len(f.ArgNames) < len(f.Args) {
				f.ArgNames = append(f.ArgNames, "")
			}
			f.ArgNames, a = append(f.ArgNames, n), t
		}
		f.Args = append(f.Args, sigType(a))
	}
}
