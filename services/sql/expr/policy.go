package expr

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

const (
	demandFunc        FuncID = 20403
	demandVisibleFunc FuncID = 20410
)

// Demand returns a condition that is true if cond is true and otherwise fails with
// insufficient_privilege (42501).
func Demand(cond Expr, message string) Expr {
	text := value.NewText(message)
	return &Call{Func: demandFunc, Args: []Expr{cond, &Const{Value: text, Typ: text.Type()}}, Typ: value.Of(value.Bool)}
}

func requireTrue(_ *Ctx, args []value.Value) (value.Value, error) {
	if !args[0].IsTrue() {
		return null, dberr.New(dberr.InsufficientPrivilege, "%s", args[1].Str())
	}
	return args[0], nil
}

// DemandVisible returns a condition that is true where cond, the WHERE clause of a view, is true.
// Elsewhere it fails, because ON CONFLICT DO UPDATE has met a row that the view hides.
func DemandVisible(cond Expr, view string) Expr {
	name := value.NewText(view)
	return &Call{Func: demandVisibleFunc, Args: []Expr{cond, &Const{Value: name, Typ: name.Type()}}, Typ: value.Of(value.Bool)}
}

func demandVisible(_ *Ctx, args []value.Value) (value.Value, error) {
	if !args[0].IsTrue() {
		return null, dberr.New(dberr.ObjectNotInPrerequisiteState, "conflicting row is not visible through view \"%s\"", args[1].Str())
	}
	return args[0], nil
}

// rowSecurityActive implements row_security_active, which takes a relation's name or OID.
func rowSecurityActive(c *Ctx, relation value.Value) (_ value.Value, err error) {
	s, ok := c.Session.(interface{ RowSecurityActive(oid uint32) bool })
	if !ok || c.Catalog == nil {
		return falseVal, nil
	}
	var oid uint32
	if relation.Kind() != value.Text {
		oid = uint32(relation.Int())
	} else if oid, err = c.Catalog.RegOID(value.Regclass, relation.Str()); err != nil {
		return null, err
	}
	return value.NewBool(s.RowSecurityActive(oid)), nil
}
