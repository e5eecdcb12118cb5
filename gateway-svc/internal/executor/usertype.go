package executor

import (
	"context"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// catalogLag is how long a catalog change may take to reach this gateway.
const catalogLag = 5 * time.Second

// statementTypes gives a statement access to user-defined types. Rows may be newer than the
// statement's catalog snapshot, so enum labels are also looked up in later snapshots.
type statementTypes struct {
	*catalog.Snapshot
	ctx   context.Context
	later *catalog.Follower
}

var noTypes = new(catalog.Snapshot).TypesStamp()

// typesFor returns the user-defined types as the statement sees them.
func (x *execution) typesFor(ctx context.Context) value.Types {
	if x.view.snap.TypesStamp() == noTypes {
		return x.view.snap
	}
	return &statementTypes{x.view.snap, ctx, x.g.deps.Catalog}
}

// Label returns the text of an enum's value.
func (t *statementTypes) Label(v value.Value) (string, bool) {
	if label, ok := t.Snapshot.Label(v); ok {
		return label, true
	}
	wait, cancel := context.WithTimeout(t.ctx, catalogLag)
	defer cancel()
	var err error
	for s := t.later.Current(); err == nil; s, err = t.later.Newer(wait, s.Version) {
		if label, ok := s.Label(v); ok {
			return label, true
		}
	}
	return "", false
}

// shownTypes formats type names as the session would write them in SQL.
type shownTypes struct {
	*catalog.Snapshot
	objects expr.Catalog
}

// TypeName returns a type's name, quoted and schema-qualified where necessary.
func (t shownTypes) TypeName(ref uint32) string {
	if t.objects == nil {
		return t.Snapshot.TypeName(ref)
	}
	return t.objects.RegName(value.Regtype, ref)
}

// resolveTypeNames replaces the placeholders for user-defined type names and enum labels in an error that
// was created without access to the catalog.
func (x *execution) resolveTypeNames(err error) error {
	e, ok := dberr.As(err)
	if !ok || x.view.snap == nil {
		return err
	}
	n, types := *e, shownTypes{x.view.snap, x.objects()}
	n.Message, n.Detail, n.Hint = value.Reveal(e.Message, types), value.Reveal(e.Detail, types), value.Reveal(e.Hint, types)
	if n.Message == e.Message && n.Detail == e.Detail && n.Hint == e.Hint {
		return err
	}
	return &n
}

// typeByOID looks up a built-in or user-defined type. For a domain, it returns the base type.
func typeByOID(snap *catalog.Snapshot, oid uint32) (value.Type, bool) {
	if t, ok := value.ByOID(oid); ok {
		return t, true
	}
	id, array := catalog.ElemOID(catalog.ID(oid))
	t := snap.Type(id)
	if t == nil {
		return value.Type{}, false
	}
	col, ok := t.Column(array)
	return col.Type.Bare(), ok
}

// isUnparsed reports whether the frontend left a parameter unparsed because parsing it requires the
// catalog. Such a value is Text, or Bytea for the binary format.
func isUnparsed(t value.Type, v value.Value) bool {
	k := v.Kind()
	return t.Kind.IsReg() && k == value.Text || t.Ref != 0 && (k == value.Text || k == value.Bytea)
}

// readParam parses a parameter that the frontend left unparsed.
func (x *execution) readParam(t value.Type, v value.Value) (value.Value, error) {
	env := *x.view.valueEnv()
	if o := x.objects(); o != nil {
		env.RegOID = o.RegOID
	}
	if env.Types = x.view.snap; v.Kind() == value.Bytea {
		return value.ParseBinaryOf(t, []byte(v.Str()), &env)
	}
	return value.Parse(t, v.Str(), &env)
}
