package pgcatalog

import (
	"slices"

	"nodedb.internal/services/schema/catalog"
)

// objectComment is the comment on an object that does not belong to a schema.
type objectComment struct {
	of   string // the system catalog that contains the object
	oid  uint32
	text string
}

// objectComments returns the comments on schemas and extensions or, if shared is set, the comments on
// roles and the database.
func objectComments(snap *catalog.Snapshot, shared bool) (all []objectComment) {
	if shared {
		text, _ := snap.Setting(catalog.DatabaseComment)
		all = append(all, objectComment{"pg_database", databaseOID, text})
		for _, u := range snap.Users() {
			all = append(all, objectComment{"pg_authid", uint32(u.ID), u.Comment})
		}
	} else {
		for _, s := range snap.Schemas() {
			all = append(all, objectComment{"pg_namespace", uint32(s.ID), s.Comment})
		}
		for _, e := range catalog.Extensions.All(snap) {
			all = append(all, objectComment{"pg_extension", uint32(e.ID), e.Comment})
		}
	}
	return slices.DeleteFunc(all, func(r objectComment) bool { return r.text == "" })
}

// objectCommentRows generates the rows of pg_shdescription, or the rows of pg_description for
// schemas and extensions.
func objectCommentRows(m *rowGenerator) error {
	for _, r := range objectComments(m.v.Snapshot, m.t.name == "pg_shdescription") {
		if err := m.emitRow(cols{"objoid": r.oid, "classoid": m.t.of.mustTable(r.of).id, "description": r.text}); err != nil {
			return err
		}
	}
	return nil
}

// findObjectComment finds the comment on one object of the system catalog named by of. If of is
// empty, it searches all catalogs.
func (o *Objects) findObjectComment(shared bool, of string, oid uint32) (string, bool) {
	for _, r := range objectComments(o.snap, shared) {
		if r.oid == oid && (of == "" || of == r.of) {
			return r.text, true
		}
	}
	return "", false
}
