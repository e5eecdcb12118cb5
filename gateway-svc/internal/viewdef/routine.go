package viewdef

import "nodedb.internal/services/schema/catalog"

// RoutineText returns the body of a routine as the text that is run. A RETURN or BEGIN ATOMIC body
// becomes a list of statements in which all names that are not built in are qualified.
func RoutineText(snap *catalog.Snapshot, r *catalog.Routine) (string, error) {
	if r.Body == nil {
		return r.Source, nil
	}
	return Text(snap, &catalog.Collection{View: r.Body}, nil)
}
