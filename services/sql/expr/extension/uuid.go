package extension

import (
	"crypto/md5"
	"crypto/sha1"
	"encoding/binary"
	"hash"

	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// uuidFunctions follow RFC 9562.
var uuidFunctions = []fn.Def{
	{20220, "uuid_nil() uuid", "", constantUUID("00000000-0000-0000-0000-000000000000")},
	{20221, "uuid_ns_dns() uuid", "", constantUUID("6ba7b810-9dad-11d1-80b4-00c04fd430c8")},
	{20222, "uuid_ns_url() uuid", "", constantUUID("6ba7b811-9dad-11d1-80b4-00c04fd430c8")},
	{20223, "uuid_ns_oid() uuid", "", constantUUID("6ba7b812-9dad-11d1-80b4-00c04fd430c8")},
	{20224, "uuid_ns_x500() uuid", "", constantUUID("6ba7b814-9dad-11d1-80b4-00c04fd430c8")},
	{20225, "uuid_generate_v1() uuid", "v", timeBasedUUID},
	{20226, "uuid_generate_v1mc() uuid", "v", timeBasedUUID},
	{20227, "uuid_generate_v3(namespace uuid, name text) uuid", "", nameBasedUUID(3, md5.New)},
	{20228, "uuid_generate_v4() uuid", "v", func(*fn.Ctx) (value.Value, error) { return newUUID(4, generateRandom(16)), nil }},
	{20229, "uuid_generate_v5(namespace uuid, name text) uuid", "", nameBasedUUID(5, sha1.New)},
}

func constantUUID(text string) fn.F0 {
	return func(*fn.Ctx) (value.Value, error) { return value.Parse(value.Of(value.UUID), text, nil) }
}

func nameBasedUUID(version byte, h func() hash.Hash) fn.Pure2 {
	return func(space, name value.Value) value.Value {
		return newUUID(version, hashString(h(), space.Str()+name.Str()))
	}
}

// gregorian is the number of 100 ns ticks from 1582-10-15 to the Unix epoch.
const gregorian = 122192928000000000

// timeBasedUUID generates a version 1 UUID, using a random multicast address instead of the MAC address.
func timeBasedUUID(*fn.Ctx) (value.Value, error) {
	b, ticks := generateRandom(16), uint64(clock.Now().UnixNano()/100+gregorian)
	binary.BigEndian.PutUint64(b, ticks<<32|ticks>>32&0xffff<<16|ticks>>48)
	b[10] |= 3
	return newUUID(1, b), nil
}

// newUUID returns the first 16 bytes of b as a UUID, with the version and variant bits set.
func newUUID(version byte, b []byte) value.Value {
	b[6], b[8] = b[6]&0x0f|version<<4, b[8]&0x3f|0x80
	return value.NewString(value.UUID, string(b[:16]))
}
