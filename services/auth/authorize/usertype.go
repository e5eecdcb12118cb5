package authorize

import (
	"cmp"
	"slices"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
)

// mayUse requires USAGE on the types of the columns.
func (j *Authorizer) mayUse(columns ...catalog.Column) error {
	for i := range columns {
		id, _ := catalog.ElemOID(columns[i].TypeOID())
		if t := catalog.Types.Get(j.snap, id.Key()); t != nil && !j.hasAnyPrivilege(catalog.UsagePrivilege, t.Object(), t.Owner) {
			return permissionError("permission denied for type %s", expr.QuoteIdent(t.Name))
		}
	}
	return nil
}

func (j *Authorizer) ownsType(t *catalog.Type) error {
	return j.MustOwn(t.Owner, "type", expr.QuoteIdent(t.Name))
}

func (j *Authorizer) putType(t *catalog.Type) error {
	old := catalog.Types.Get(j.snap, t.ID.Key())
	switch {
	case t.ID == 0:
		owner, err := j.forOwner(t.Owner)
		if err != nil {
			return err
		}
		return cmp.Or(owner.MayCreateIn(t.Schema), owner.mayUse(t.Columns...))
	case t.Version == 0: // restored from a backup
		return errSuperuser
	case old == nil:
		return errGone
	}
	err := j.ownsType(old)
	if err != nil && j.onlyDropsDroppableParts(old, t) {
		return nil
	}
	if t.Owner != old.Owner {
		err = cmp.Or(err, j.giveTo(t.Owner, t.Schema))
	}
	if t.Schema != old.Schema {
		err = cmp.Or(err, j.MayCreateIn(t.Schema))
	}
	return cmp.Or(err, j.mayUse(slices.DeleteFunc(slices.Clone(t.Columns), func(c catalog.Column) bool {
		return slices.ContainsFunc(old.Columns, func(o catalog.Column) bool { return o.TypeOID() == c.TypeOID() })
	})...))
}

func (j *Authorizer) dropType(t *catalog.Type) error {
	switch {
	case t == nil:
		return errGone
	case j.typeDroppable(t.ID):
		return nil
	}
	return j.ownsType(t)
}
