package wire

import (
	"encoding/binary"
	"math"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

// Authority says on whose behalf storage is asked. The zero Authority is nobody's.
type Authority struct {
	// User runs the statement, which has these Needs. Those of a superuser himself are left out.
	User  string
	Needs []plan.Need
	// Login is who has logged in, if that is another role: a member of User, unless the gateway has
	// Lent him that for the statement.
	Login string
	Lent  bool
	// Catalog is the version by which the gateway has found them met, with the changes of Draft.
	Catalog uint64
	Draft   catalog.DraftID
	// Upkeep: the operation sees to a constraint or to isolation, in the name of its table's owner.
	Upkeep bool
	// Job: membership asks, for a change of the schema.
	Job bool
}

func appendNeed(dst []byte, n plan.Need) []byte {
	for _, u := range [...]uint64{uint64(n.Privileges), uint64(n.Table.ID), uint64(n.Table.Version), uint64(n.Function), n.Policies} {
		dst = binary.AppendUvarint(dst, u)
	}
	dst = appendList(dst, n.Columns, func(dst []byte, id uint32) []byte { return binary.AppendUvarint(dst, uint64(id)) })
	return appendString(appendString(appendBool(dst, n.AnyColumn), n.As), n.Schema)
}

func (f *fields) needList(p []byte) []plan.Need {
	number := func(r *reader) uint32 { return uint32(r.UpTo(math.MaxUint32)) }
	needs, err := unpack(p, 9, func(r *reader) plan.Need {
		return plan.Need{
			Privileges: catalog.Privileges(r.UpTo(math.MaxUint16)),
			Table:      plan.Table{ID: catalog.ID(number(r)), Version: number(r)}, Function: catalog.ID(number(r)),
			Policies: r.UpTo(math.MaxUint64), Columns: list(r, 1, number), AnyColumn: r.bool(), As: r.string(), Schema: r.string(),
		}
	})
	return field(f, needs, err)
}
