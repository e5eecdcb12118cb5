package authorize

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"unicode"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/usertype"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/expr/extension"
)

// Something "goes" if the client could have it dropped: by naming it, or with CASCADE what it needs.

// goes remembers what f says of an object: many views may lead to one.
func (j *Judge) goes(o catalog.Object, f func() bool) bool {
	if _, known := j.going[o]; !known {
		if j.going == nil {
			j.going = map[catalog.Object]bool{}
		}
		j.going[o] = false
		j.going[o] = f()
	}
	return j.going[o]
}

func (j *Judge) collectionGoes(c *catalog.Collection) bool {
	return c != nil && j.goes(c.Object(), func() bool {
		// What is temporary goes with its session, whichever role that was when it made it.
		return j.MayDrop(c.Owner, c.Schema, "", "") == nil || c.Schema == j.by.Temp || c.View != nil && (j.queryGoes(c.View) || j.loses(c, (*usertype.Use).Whole))
	})
}

// queryGoes tells whether a stored query needs a collection, a column or a function that goes.
func (j *Judge) queryGoes(v *catalog.View) bool {
	for _, s := range v.Sources {
		if of := j.snap.Collection(s.ID); j.collectionGoes(of) || of != nil && j.columnGoes(of, s.Columns...) {
			return true
		}
	}
	words := strings.FieldsFunc(v.Query, func(r rune) bool { return r != '_' && !unicode.IsLetter(r) && !unicode.IsDigit(r) })
	return slices.ContainsFunc(words, j.functionGoes)
}

func (j *Judge) typeGoes(id catalog.ID) bool {
	t := catalog.Types.Get(j.snap, id.Key())
	return t != nil && j.goes(t.Object(), func() bool {
		return j.MayDrop(t.Owner, t.Schema, "", "") == nil ||
			slices.ContainsFunc(usertype.ByType(t), func(u usertype.Use) bool { return u.Whole() && j.typeGoes(u.Of) })
	})
}

// loses tells whether a certain part of a collection uses a type that goes.
func (j *Judge) loses(c *catalog.Collection, part func(*usertype.Use) bool) bool {
	return slices.ContainsFunc(usertype.By(c), func(u usertype.Use) bool { return part(&u) && j.typeGoes(u.Of) })
}

func (j *Judge) functionGoes(name string) bool {
	of := extension.Of(name)
	return of != nil && j.dropExtension(catalog.Extensions.Get(j.snap, of.Name)) == nil
}

// exprGoes tells whether a stored expression, which may be nil, needs a function, a sequence or a
// type that goes.
func (j *Judge) exprGoes(stored *catalog.Expr) (goes bool) {
	e := decoded(stored)
	if e == nil {
		return false
	}
	expr.Relations(e, func(oid uint32) { goes = goes || j.collectionGoes(j.snap.Collection(catalog.ID(oid))) })
	expr.DefinedTypes(e, func(oid uint32) {
		id, _ := catalog.ElemOID(catalog.ID(oid))
		goes = goes || j.typeGoes(id)
	})
	expr.Walk(e, func(x expr.Expr) bool {
		call, ok := x.(*expr.Call)
		goes = goes || ok && j.functionGoes(called(call))
		return !goes
	})
	return goes
}

func decoded(stored *catalog.Expr) expr.Expr {
	if stored == nil {
		return nil
	}
	e, _, err := expr.Decode(stored.Bound)
	if err != nil {
		return nil
	}
	return e
}

// columnGoes tells whether one of some columns goes.
func (j *Judge) columnGoes(c *catalog.Collection, ids ...uint32) bool {
	return slices.ContainsFunc(ids, func(id uint32) bool {
		col := c.Column(id)
		if col == nil {
			return false
		}
		typ, _ := catalog.ElemOID(col.TypeOID())
		return j.typeGoes(typ) || j.exprGoes(col.Generated)
	})
}

func (j *Judge) checkGoes(c *catalog.Collection, k *catalog.Check) bool {
	var over []uint32
	if e := decoded(&k.Expr); e != nil {
		expr.Columns(e, func(x *expr.Column) { over = append(over, uint32(x.Index)) })
	}
	return j.exprGoes(&k.Expr) || j.columnGoes(c, over...)
}

func (j *Judge) indexGoes(c *catalog.Collection, x *catalog.Index) bool {
	return j.collectionGoes(c) || j.exprGoes(x.Where) || slices.ContainsFunc(x.Parts, func(p catalog.IndexPart) bool { return j.exprGoes(p.Expr) })
}

// follows tells whether an action on somebody else's collection follows from what the client may do
// to his own things.
func (j *Judge) follows(c *catalog.Collection, a *catalog.Action) bool {
	switch {
	case a.DropColumn != 0:
		return j.columnGoes(c, a.DropColumn)
	case a.SetDefault != nil && a.SetDefault.Default == nil:
		col := c.Column(a.SetDefault.Column)
		return col != nil && (j.exprGoes(col.Default) || j.collectionGoes(j.snap.Collection(col.Sequence)))
	case a.DropForeignKey != "":
		k := c.ForeignKeyNamed(a.DropForeignKey)
		if k == nil {
			return false
		}
		parent := j.snap.Collection(k.Parent)
		return j.collectionGoes(parent) || parent != nil && j.columnGoes(parent, k.To...)
	case a.DropCheck != "":
		k := c.CheckNamed(a.DropCheck)
		// One that is not there is harmless: the check of a domain is added by the change before.
		return k == nil || j.checkGoes(c, k) || j.validates(c, k)
	case a.DropPolicy != 0:
		return slices.ContainsFunc(c.Policies, func(p catalog.Policy) bool {
			return p.ID == a.DropPolicy && slices.ContainsFunc(p.Conditions(), j.queryGoes)
		}) || j.loses(c, func(u *usertype.Use) bool { return u.Policy != nil && u.Policy.ID == a.DropPolicy })
	case a.AddCheck != nil:
		return j.validates(c, a.AddCheck)
	}
	return false
}

// validates tells whether a check is on behalf of a domain of the client that the table uses.
func (j *Judge) validates(c *catalog.Collection, k *catalog.Check) bool {
	t := catalog.Types.Get(j.snap, k.Domain.Key())
	return t != nil && t.Form == catalog.Domain && j.ownsType(t) == nil &&
		slices.ContainsFunc(usertype.Columns(j.snap, t.ID), func(col usertype.Column) bool { return col.Table.ID == c.ID })
}

// shrinks tells whether a type has only lost fields and checks that go.
func (j *Judge) shrinks(old, t *catalog.Type) bool {
	was, now, left := old.AsTable(), t.AsTable(), old.Clone()
	left.Columns = slices.DeleteFunc(left.Columns, func(c catalog.Column) bool { return now.ColumnNamed(c.Name) == nil && j.columnGoes(was, c.ID) })
	for i := range left.Columns {
		left.Columns[i].ID = uint32(i + 1)
	}
	left.Checks = slices.DeleteFunc(left.Checks, func(k catalog.Check) bool { return now.CheckNamed(k.Name) == nil && j.checkGoes(was, &k) })
	a, _ := json.Marshal(left) // as they are kept: an empty list is none
	b, _ := json.Marshal(t)
	return len(left.Columns)+len(left.Checks) < len(old.Columns)+len(old.Checks) && bytes.Equal(a, b)
}
