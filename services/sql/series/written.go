package series

import "encoding/binary"

// writtenRangeSize is the length of a vshard and two times.
const writtenRangeSize = 2 + 8 + 8

// AppendWrittenRange appends the key of a change record which says that rows with times from first to last
// were written or deleted. The vshard keeps the records of different shards apart.
func AppendWrittenRange(dst []byte, vshard uint16, first, last int64) []byte {
	dst = binary.BigEndian.AppendUint16(dst, vshard)
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, uint64(first)), uint64(last))
}

// DecodeWrittenRange returns the times in a key of AppendWrittenRange.
func DecodeWrittenRange(key []byte) (first, last int64, ok bool) {
	if len(key) != writtenRangeSize {
		return 0, 0, false
	}
	return int64(binary.BigEndian.Uint64(key[2:])), int64(binary.BigEndian.Uint64(key[10:])), true
}
