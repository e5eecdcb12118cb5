package object

import "encoding/binary"

// Extent returns the number of bytes in a string, or the number of elements in any other object.
func (o *Object) Extent() int64 {
	if o.Items == nil {
		return int64(len(o.Bytes))
	}
	return int64(o.Items.Elements())
}

// Extent returns the amount that a dump piece adds to its object's extent.
func Extent(piece []byte) (int64, error) {
	k, _, rest, err := Head(piece)
	if k == KindString {
		return int64(len(rest)), err
	}
	var fields int64
	for ; len(rest) > 0; fields++ {
		n, w := binary.Uvarint(rest)
		if w <= 0 || n > uint64(len(rest)-w) {
			return 0, ErrCorrupt
		}
		rest = rest[w+int(n):]
	}
	return fields / 2, nil
}
