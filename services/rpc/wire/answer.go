package wire

import "encoding/binary"

// MaxTail is the maximum number of parts that are sent together with a final response.
const MaxTail = 4

// AppendResponse appends a final response together with the last parts of its stream, which saves a
// round trip per part. The encoding is the number of parts, each part preceded by its length, and
// the response.
func AppendResponse(dst []byte, parts [][]byte, answer []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(parts)))
	for _, p := range parts {
		dst = binary.AppendUvarint(dst, uint64(len(p)))
		dst = append(dst, p...)
	}
	return append(dst, answer...)
}

// DecodeResponse decodes the output of AppendResponse. The results alias b.
func DecodeResponse(b []byte) (parts [][]byte, answer []byte, err error) {
	number := func(most int) int {
		u, n := binary.Uvarint(b)
		if n <= 0 || u > uint64(most) {
			err = malformedError("an answer has %d parts or bytes, at most %d are possible", u, most)
			return 0
		}
		b = b[n:]
		return int(u)
	}
	for range number(MaxTail) {
		n := number(len(b))
		if err == nil && n > len(b) {
			err = malformedError("a part of %d bytes, %d are there", n, len(b))
		}
		if err != nil {
			return nil, nil, err
		}
		parts, b = append(parts, b[:n]), b[n:]
	}
	return parts, b, err
}
