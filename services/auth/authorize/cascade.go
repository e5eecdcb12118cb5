package authorize

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"unicode"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/index"
	"nodedb.internal/services/schema/usertype"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/expr/extension"
)

// In this file, an object is "droppable" if the client could drop it, either directly or through
// CASCADE from an object that it depends on.

// cachedDroppable caches the result of f for an object, because many views may depend on the same one.
func (j *Authorizer) cachedDroppable(o catalog.Object, f func() bool) bool {
	if _, known := j.droppable[o]; !known {
		if j.droppable == nil {
			j.droppable = map[catalog.Object]bool{}
		}
		j.droppable[o] = false
		j.droppable[o] = f()
	}
	return j.droppable[o]
}

func (j *Authorizer) collectionDroppable(c *catalog.Collection) bool {
	return c != nil && j.cachedDroppable(c.Object(), func() bool {
		// A session may drop its temporary objects, whichever role created them.
		return j.MayDrop(c.Owner, c.Schema, "", "") == nil || c.Schema == j.by.Temp || c.View != nil && (j.queryDroppable(c.View) || j.usesDroppableType(c, (*usertype.Use).Whole))
	})
}

// queryDroppable reports whether a stored query depends on a droppable collection, column or function.
func (j *Authorizer) queryDroppable(v *catalog.View) bool {
	for _, s := range v.Sources {
		if of := j.snap.Collection(s.ID); j.collectionDroppable(of) || of != nil && j.columnDroppable(of, s.Columns...) {
			return true
		}
	}
	words := strings.FieldsFunc(v.Query, func(r rune) bool { return r != '_' && !unicode.IsLetter(r) && !unicode.IsDigit(r) })
	return slices.ContainsFunc(words, j.functionDroppable) || slices.ContainsFunc(v.Routines, j.routineDroppable)
}

func (j *Authorizer) typeDroppable(id catalog.ID) bool {
	t := catalog.Types.Get(j.snap, id.Key())
	return t != nil && j.cachedDroppable(t.Object(), func() bool {
		return j.MayDrop(t.Owner, t.Schema, "", "") == nil ||
			slices.ContainsFunc(usertype.ByType(t), func(u usertype.Use) bool { return u.Whole() && j.typeDroppable(u.Of) })
	})
}

// usesDroppableType reports whether a part of a collection that part selects uses a droppable type.
func (j *Authorizer) usesDroppableType(c *catalog.Collection, part func(*usertype.Use) bool) bool {
	return slices.ContainsFunc(usertype.By(c), func(u usertype.Use) bool { return part(&u) && j.typeDroppable(u.Of) })
}

func (j *Authorizer) functionDroppable(name string) bool {
	of := extension.Of(name)
	return of != nil && j.dropExtension(catalog.Extensions.Get(j.snap, of.Name)) == nil
}

// exprDroppable reports whether a stored expression depends on a droppable function, sequence or type.
// stored may be nil.
func (j *Authorizer) exprDroppable(stored *catalog.Expr) (goes bool) {
	e := decodeStoredExpr(stored)
	if e == nil {
		return false
	}
	expr.Relations(e, func(oid uint32) { goes = goes || j.collectionDroppable(j.snap.Collection(catalog.ID(oid))) })
	expr.DefinedTypes(e, func(oid uint32) {
		id, _ := catalog.ElemOID(catalog.ID(oid))
		goes = goes || j.typeDroppable(id)
	})
	expr.Walk(e, func(x expr.Expr) bool {
		call, ok := x.(*expr.Call)
		goes = goes || ok && j.functionDroppable(calledFunctionName(call))
		return !goes
	})
	return goes || slices.ContainsFunc(usertype.Called(stored), j.routineDroppable)
}

func decodeStoredExpr(stored *catalog.Expr) expr.Expr {
	if stored == nil {
		return nil
	}
	e, _, err := expr.Decode(stored.Bound)
	if err != nil {
		return nil
	}
	return e
}

// columnDroppable reports whether any of the columns is droppable.
func (j *Authorizer) columnDroppable(c *catalog.Collection, ids ...uint32) bool {
	return slices.ContainsFunc(ids, func(id uint32) bool {
		col := c.Column(id)
		if col == nil {
			return false
		}
		typ, _ := catalog.ElemOID(col.TypeOID())
		of := j.snap.ExtensionOfType(col.Type)
		return j.typeDroppable(typ) || j.exprDroppable(col.Generated) || of != nil && j.dropExtension(of) == nil
	})
}

func (j *Authorizer) checkDroppable(c *catalog.Collection, k *catalog.Check) bool {
	var over []uint32
	if e := decodeStoredExpr(&k.Expr); e != nil {
		expr.Columns(e, func(x *expr.Column) { over = append(over, uint32(x.Index)) })
	}
	return j.exprDroppable(&k.Expr) || j.columnDroppable(c, over...)
}

func (j *Authorizer) indexDroppable(c *catalog.Collection, x *catalog.Index) bool {
	return j.collectionDroppable(c) || j.exprDroppable(x.Where) || slices.ContainsFunc(x.Parts, func(p catalog.IndexPart) bool {
		of := catalog.Extensions.Get(j.snap, index.ExtensionOf(x, &p))
		return j.exprDroppable(p.Expr) || of != nil && j.dropExtension(of) == nil
	})
}

// triggerDroppable reports whether a trigger depends on a droppable function, type or column.
func (j *Authorizer) triggerDroppable(c *catalog.Collection, t *catalog.Trigger) bool {
	if f := expr.Lookup(expr.FuncID(t.Function)); f != nil && j.functionDroppable(f.Name) {
		return true
	}
	return j.routineDroppable(t.Function) || j.exprDroppable(t.When) || j.columnDroppable(c, slices.Concat(t.UpdateOf, t.WhenColumns)...)
}

// isCascadedAction reports whether an action on another owner's collection is a consequence of a change that
// the client may make to its own objects.
func (j *Authorizer) isCascadedAction(c *catalog.Collection, a *catalog.Action) bool {
	switch {
	case a.DropColumn != 0:
		return j.columnDroppable(c, a.DropColumn)
	case a.SetDefault != nil && a.SetDefault.Default == nil:
		col := c.Column(a.SetDefault.Column)
		return col != nil && (j.exprDroppable(col.Default) || j.collectionDroppable(j.snap.Collection(col.Sequence)))
	case a.DropForeignKey != "":
		k := c.ForeignKeyNamed(a.DropForeignKey)
		if k == nil {
			return false
		}
		parent := j.snap.Collection(k.Parent)
		return j.collectionDroppable(parent) || parent != nil && j.columnDroppable(parent, k.To...)
	case a.DropCheck != "":
		k := c.CheckNamed(a.DropCheck)
		// A missing check is harmless. A domain's check is added only by the preceding change.
		return k == nil || j.checkDroppable(c, k) || j.validatesOwnDomain(c, k)
	case a.DropPolicy != 0:
		return slices.ContainsFunc(c.Policies, func(p catalog.Policy) bool {
			return p.ID == a.DropPolicy && slices.ContainsFunc(p.Conditions(), j.queryDroppable)
		}) || j.usesDroppableType(c, func(u *usertype.Use) bool { return u.Policy != nil && u.Policy.ID == a.DropPolicy })
	case a.DropTrigger != 0:
		t := c.Trigger(a.DropTrigger)
		return t != nil && j.triggerDroppable(c, t)
	case a.AddCheck != nil:
		return j.validatesOwnDomain(c, a.AddCheck)
	}
	return false
}

// validatesOwnDomain reports whether a check validates a domain that the client owns and the table uses.
func (j *Authorizer) validatesOwnDomain(c *catalog.Collection, k *catalog.Check) bool {
	t := catalog.Types.Get(j.snap, k.Domain.Key())
	return t != nil && t.Form == catalog.Domain && j.ownsType(t) == nil &&
		slices.ContainsFunc(usertype.Columns(j.snap, t.ID), func(col usertype.Column) bool { return col.Table.ID == c.ID })
}

// onlyDropsDroppableParts reports whether t differs from old only by the removal of droppable fields, checks
// and defaults.
func (j *Authorizer) onlyDropsDroppableParts(old, t *catalog.Type) bool {
	was, now, left := old.AsTable(), t.AsTable(), old.Clone()
	left.Columns = slices.DeleteFunc(left.Columns, func(c catalog.Column) bool { return now.ColumnNamed(c.Name) == nil && j.columnDroppable(was, c.ID) })
	for i := range left.Columns {
		left.Columns[i].ID = uint32(i + 1)
	}
	lostDefault := t.Form == catalog.Domain && len(left.Columns) == 1 && len(t.Columns) == 1 && t.Columns[0].Default == nil && j.exprDroppable(left.Columns[0].Default)
	if lostDefault {
		left.Columns[0].Default = nil
	}
	left.Checks = slices.DeleteFunc(left.Checks, func(k catalog.Check) bool { return now.CheckNamed(k.Name) == nil && j.checkDroppable(was, &k) })
	a, _ := json.Marshal(left) // In the stored form, an empty list equals nil.
	b, _ := json.Marshal(t)
	return (lostDefault || len(left.Columns)+len(left.Checks) < len(old.Columns)+len(old.Checks)) && bytes.Equal(a, b)
}
