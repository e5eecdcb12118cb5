package wire

import (
	"encoding/binary"
	"math"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

// Principal says on whose behalf a storage request is made. The zero value names no user.
type Principal struct {
	// User runs the statement, and RequiredPrivileges lists the privileges that it requires. A
	// superuser's own requirements are omitted.
	User               string
	RequiredPrivileges []plan.RequiredPrivilege
	// Login is the role that logged in, if it differs from User. It must be a member of User, unless
	// TemporaryRole says that the gateway granted it that role for this statement.
	Login         string
	TemporaryRole bool
	// Definer is the SECURITY DEFINER routine through which the session acts as User, or 0.
	Definer catalog.ID
	// Catalog is the catalog version against which the gateway checked the privileges, including the
	// uncommitted DDL in Draft.
	Catalog uint64
	Draft   catalog.DraftID
	// Enforcement is set if the operation enforces a constraint or isolation on behalf of the table's
	// owner.
	Enforcement bool
	// Job is set if membership makes the request for a schema change.
	Job bool
}

func appendNeed(dst []byte, n plan.RequiredPrivilege) []byte {
	for _, u := range [...]uint64{uint64(n.Privileges), uint64(n.Table.ID), uint64(n.Table.Version), uint64(n.Function), n.Policies} {
		dst = binary.AppendUvarint(dst, u)
	}
	dst = appendList(dst, n.Columns, func(dst []byte, id uint32) []byte { return binary.AppendUvarint(dst, uint64(id)) })
	return appendString(appendString(appendBool(dst, n.AnyColumn), n.As), n.Schema)
}

func (f *fields) needList(p []byte) []plan.RequiredPrivilege {
	number := func(r *reader) uint32 { return uint32(r.UpTo(math.MaxUint32)) }
	needs, err := unpackList(p, 9, func(r *reader) plan.RequiredPrivilege {
		return plan.RequiredPrivilege{
			Privileges: catalog.Privileges(r.UpTo(math.MaxUint16)),
			Table:      plan.Table{ID: catalog.ID(number(r)), Version: number(r)}, Function: catalog.ID(number(r)),
			Policies: r.UpTo(math.MaxUint64), Columns: readList(r, 1, number), AnyColumn: r.readBool(), As: r.readString(), Schema: r.readString(),
		}
	})
	return keepFirstError(f, needs, err)
}
