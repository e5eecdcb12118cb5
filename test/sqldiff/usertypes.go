package sqldiff

import "encoding/binary"

// normalizeTypeOIDs replaces the OIDs of user-defined types inside binary values with a single OID,
// because each server assigns its own.
func normalizeTypeOIDs(r *Result) {
	for i, f := range r.Fields {
		if f.Format == 1 && (f.Type == userTypes || f.Type == recordType) {
			for _, row := range r.Rows {
				normalizeValueOIDs(row[i])
			}
		}
	}
}

// normalizeValueOIDs replaces those OIDs in one array or row value. An enum label looks like neither, so it
// is left unchanged.
func normalizeValueOIDs(b []byte) {
	be := binary.BigEndian
	if len(b) < 12 || b[0] != 0 {
		return
	}
	array := be.Uint32(b[4:]) <= 1 // an array has its flags where a row has its first OID
	level := func(oid []byte) bool {
		be.PutUint32(oid, min(be.Uint32(oid), userTypes))
		return be.Uint32(oid) == userTypes
	}
	at, users := 4, false
	if array {
		at, users = 12+8*int(be.Uint32(b)), level(b[8:])
	}
	for at+8 <= len(b) {
		if !array {
			at, users = at+4, level(b[at:])
		}
		end := at + 4 + max(int(int32(be.Uint32(b[at:]))), 0)
		if users && end <= len(b) {
			normalizeValueOIDs(b[at+4 : end])
		}
		at = end
	}
}
