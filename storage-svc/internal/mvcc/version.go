package mvcc

import (
	"encoding/binary"

	"nodedb.internal/services/base/dberr"
)

// Version is the version of a prefix that a view sees.
type Version struct {
	// TS is the timestamp of the version, or 0 in an unversioned collection.
	TS uint64
	// Value is the encoded value, or nil if the prefix was never written. It is valid until the view
	// is closed.
	Value []byte
	// Number identifies the log entry that wrote a pending version. It is 0 for an applied version.
	Number uint64
	// Own is true if the reading transaction wrote the version.
	Own bool
}

// Exists reports whether there is a version and it is not a tombstone. It ignores expiry, which
// Live checks.
func (v Version) Exists() bool { return len(v.Value) >= 3 && v.Value[0]&flagTombstone == 0 }

// VShard returns the vshard of the value.
func (v Version) VShard() uint16 { return binary.BigEndian.Uint16(v.Value[1:]) }

// Payload returns the tuple or primary key within the value.
func (v Version) Payload() []byte {
	if v.Value[0]&flagExpiry != 0 {
		return v.Value[11:]
	}
	return v.Value[3:]
}

// Expiry returns the time at which the value expires, or 0 if it never does.
func (v Version) Expiry() int64 {
	if len(v.Value) < 11 || v.Value[0]&flagExpiry == 0 {
		return 0
	}
	return int64(binary.BigEndian.Uint64(v.Value[3:]))
}

// Live reports whether the version exists and has not expired at the time now.
func (v Version) Live(now int64) bool {
	if !v.Exists() {
		return false
	}
	e := v.Expiry()
	return e == 0 || e > now
}

// CheckValue rejects a value whose format is unknown.
func CheckValue(v []byte) error {
	if len(v) < 3 || v[0]&^flagsKnown != 0 || (v[0]&flagExpiry != 0 && len(v) < 11) {
		return dberr.New(dberr.DataCorrupted, "stored value has an unknown form")
	}
	return nil
}
