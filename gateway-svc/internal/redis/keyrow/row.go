package keyrow

import (
	"encoding/binary"
	"math"
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/object"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// Positions of the columns in a complete row.
const (
	KeyAt = iota
	kindAt
	valueAt
	itemsAt
	ExpiresAt
)

// Key converts the text form of a key name to a plan.Key.
func Key(c *catalog.Collection, text string) (plan.Key, error) {
	name, err := Bytes(text)
	if len(name) > keyspace.MaxKey {
		err = dberr.New(dberr.ProgramLimitExceeded, "a key may have at most %d bytes", keyspace.MaxKey)
	}
	key := []byte(name)
	return plan.Key{VShard: keyspace.VShard(c, key), Key: key}, err
}

// Whole reports whether the columns need more of a dump than its header.
func Whole(columns []uint32) bool {
	return slices.Contains(columns, catalog.ValueColumn) || slices.Contains(columns, catalog.ItemsColumn)
}

// Append appends the given columns of a key's row.
func Append(row []value.Value, columns []uint32, key string, dump []byte) ([]value.Value, error) {
	kind, expires, rest, err := object.Head(dump)
	for i := 0; err == nil && i < len(columns); i++ {
		var v value.Value
		switch id := columns[i]; {
		case id == catalog.KeyColumn:
			v = value.NewText(Text(key))
		case id == catalog.KindColumn:
			v = value.NewText(kind.String())
		case id == catalog.ValueColumn && kind == object.KindString:
			v = value.NewString(value.Bytea, string(rest))
		case id == catalog.ItemsColumn && kind != object.KindString:
			v, err = itemsColumn(dump)
		case id == catalog.ExpiresColumn && expires != 0:
			v = expiresColumn(expires)
		}
		row = append(row, v)
	}
	return row, err
}

// Dump converts a complete row to a dump.
func Dump(row []value.Value) ([]byte, error) {
	kind, err := kindOf(row)
	if err != nil {
		return nil, err
	}
	o := object.Object{Expires: expiryFromValue(row[ExpiresAt])}
	if kind == object.KindString {
		o.Bytes = []byte(row[valueAt].Str())
	} else if o.Items, err = readItems(kind, value.JSONRoot(row[itemsAt])); err != nil {
		return nil, err
	}
	return checkDumpSize(o.Append(nil))
}

// Expiring returns a copy of a dump with a new value for the expires column.
func Expiring(dump []byte, expires value.Value) ([]byte, error) {
	kind, _, rest, err := object.Head(dump)
	if err != nil {
		return nil, err
	}
	return checkDumpSize(append(binary.AppendVarint([]byte{byte(kind)}, expiryFromValue(expires)), rest...))
}

var errTooLarge error = dberr.New(dberr.ProgramLimitExceeded, "SQL cannot write a key whose value is larger than %d MiB", keyspace.MaxValue>>20)

func checkDumpSize(dump []byte) ([]byte, error) {
	if len(dump) > keyspace.MaxValue+maxHead {
		return nil, errTooLarge
	}
	return dump, nil
}

// kindOf returns the kind of a row, after checking that value and items are consistent with it.
func kindOf(row []value.Value) (object.Kind, error) {
	kind := object.KindString
	for !row[kindAt].IsNull() && kind.String() != row[kindAt].Str() {
		if kind++; kind > object.KindStream {
			return 0, invalidValueError("unknown key kind \"%.64s\"", row[kindAt].Str()).WithHint("Kinds are string, list, hash, set, zset and stream.")
		}
	}
	switch hasValue, hasItems := !row[valueAt].IsNull(), !row[itemsAt].IsNull(); {
	case row[kindAt].IsNull() && hasItems:
		return 0, invalidValueError("a key with items needs a kind")
	case kind == object.KindString && (!hasValue || hasItems):
		return 0, invalidValueError("a key of kind string must have a value and no items")
	case kind != object.KindString && (hasValue || !hasItems):
		return 0, invalidValueError("a key of kind %s must have items and no value", kind)
	}
	return kind, nil
}

func invalidValueError(format string, args ...any) *dberr.Error {
	return dberr.New(dberr.InvalidParameterValue, format, args...)
}

const (
	// epoch is the origin of SQL timestamps (2000-01-01), in Unix milliseconds.
	epoch = 946_684_800_000
	// endOfTime is the year 294277, in milliseconds since epoch. Every timestamp is earlier.
	endOfTime = 9_223_371_331_200_000
)

func expiresColumn(expires int64) value.Value {
	if expires-epoch >= endOfTime {
		return value.NewInt(value.Timestamptz, value.TimestampInfinity)
	}
	return value.NewInt(value.Timestamptz, (expires-epoch)*1000)
}

// expiryFromValue converts the expires column to Object.Expires. Times before 1970 become 1, which is just
// as expired.
func expiryFromValue(v value.Value) int64 {
	switch {
	case v.IsNull():
		return 0
	case v.Int() == value.TimestampInfinity:
		return math.MaxInt64
	}
	return max(v.Int()/1000+epoch, 1)
}
