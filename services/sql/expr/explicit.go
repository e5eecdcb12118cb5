package expr

import (
	"slices"

	"nodedb.internal/services/sql/expr/textsearch"
	"nodedb.internal/services/sql/value"
)

// currentSettingID is the OID of current_setting(text).
const currentSettingID FuncID = 2077

// PassSetting rewrites a call that reads a session setting, such as to_tsvector(body) or a % b, into
// an immutable call with the setting as an argument. Shards have no session, so only that form can be
// evaluated by them or served by an index. Any other expression is returned unchanged.
func PassSetting(e Expr) Expr {
	call, ok := e.(*Call)
	if !ok {
		return e
	}
	form, ok := textsearch.ExplicitForms[call.Func]
	if !ok {
		return e
	}
	out := &Call{Func: form.Func, Typ: call.Typ, Pos: call.Pos}
	if form.Threshold == "" {
		out.Args = append([]Expr{&Call{Func: textsearch.CurrentConfig, Typ: value.Of(value.Regconfig)}}, call.Args...)
		return out
	}
	text := value.Of(value.Text)
	setting := &Call{Func: currentSettingID, Args: []Expr{&Const{Value: value.NewText(form.Threshold), Typ: text}}, Typ: text}
	out.Args = []Expr{call.Args[0], call.Args[1], &Cast{X: setting, To: value.Of(value.Float8), Explicit: true}}
	if form.Swapped {
		slices.Reverse(out.Args[:2])
	}
	return out
}

// HideSetting undoes PassSetting, so that a stored expression can be shown as PostgreSQL accepts it.
// An operator whose operands were swapped comes back as its commutator.
func HideSetting(e Expr) Expr {
	call, ok := e.(*Call)
	if !ok || len(call.Args) < 2 {
		return e
	}
	for id, form := range textsearch.ExplicitForms {
		switch {
		case form.Func != call.Func || form.Swapped:
		case form.Threshold == "" && callsFunction(call.Args[0], textsearch.CurrentConfig):
			return &Call{Func: id, Args: call.Args[1:], Typ: call.Typ}
		case form.Threshold != "" && readsSetting(call.Args[2], form.Threshold):
			return &Call{Func: id, Args: call.Args[:2], Typ: call.Typ}
		}
	}
	return e
}

func callsFunction(e Expr, id FuncID) bool {
	call, ok := e.(*Call)
	return ok && call.Func == id
}

// readsSetting reports whether e is the argument that PassSetting builds for a threshold.
func readsSetting(e Expr, name string) bool {
	cast, ok := e.(*Cast)
	if !ok || !callsFunction(cast.X, currentSettingID) {
		return false
	}
	argument, ok := cast.X.(*Call).Args[0].(*Const)
	return ok && argument.Value.Str() == name
}
