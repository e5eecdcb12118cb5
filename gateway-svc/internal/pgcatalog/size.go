package pgcatalog

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// Measured returns what the shards must measure for pg_relation_size or a related function, and
// whether the object exists. Rows are stored in primary key order, so the primary key index takes
// no space.
func Measured(snap *catalog.Snapshot, s expr.Session, function string, object value.Value) ([]plan.Size, bool, error) {
	o := &Objects{schema: New(), snap: snap, s: s}
	whole, space := function == "pg_database_size", function == "pg_tablespace_size"
	database, global := whole && matchesArg(object, s.Database(), databaseOID), space && matchesArg(object, "pg_global", defaultSpace+1)
	switch oversees := o.currentRole().Inherits(catalog.ReadAllStats); {
	case database && !oversees && !o.hasAnyPrivilege(databaseSecurable(snap), catalog.ConnectPrivilege):
		return nil, false, permissionDeniedError("database", s.Database())
	case global && !oversees:
		return nil, false, permissionDeniedError("tablespace", "pg_global")
	case database, space && matchesArg(object, "pg_default", defaultSpace):
		return []plan.Size{{}}, true, nil
	case global:
		return nil, true, nil
	case whole && object.Kind() == value.Name:
		return nil, false, dberr.New(dberr.InvalidCatalogName, "database \"%s\" does not exist", object.Str())
	case space && object.Kind() == value.Name:
		return nil, false, dberr.New(dberr.UndefinedObject, "tablespace \"%s\" does not exist", object.Str())
	case whole, space:
		return nil, false, nil
	}
	id, indexesOnly := catalog.ID(object.Int()), function == "pg_indexes_size"
	var all []plan.Size
	for _, c := range snap.Collections() {
		if c.ID != id && c.Index(id) == nil && (c.PrimaryKeyID != id || id == 0) {
			continue
		}
		if c.ID == id && !indexesOnly {
			all = append(all, plan.Size{Collection: id})
		}
		for _, x := range c.Indexes {
			if x.ID == id && !indexesOnly || c.ID == id && (indexesOnly || function == "pg_total_relation_size") {
				all = append(all, plan.Size{Collection: c.ID, Index: x.ID})
				if x.Keys != 0 {
					all = append(all, plan.Size{Collection: x.Keys})
				}
			}
		}
		return all, true, nil
	}
	return nil, New().byID[id] != nil, nil
}
