package value

import "nodedb.internal/services/base/dberr"

// Meter limits the decoding of a long jsonb value or array. The decoder calls it now and then with
// the number of bytes that the value has so far, and stops if it returns an error.
type Meter func(size int) error

const (
	// MaxDecoded is the largest jsonb value or array that is decoded without a Meter, in bytes. It
	// applies to parameters, literals and COPY data. Their text has a limit of its own, but the
	// decoded value can be many times as large.
	MaxDecoded = 64 << 20
	// maxDecodeWork limits the bytes that are written for such a value, and so the time that it
	// takes. The contents of a JSON document are moved once for each level that encloses them.
	maxDecodeWork = 64 * MaxDecoded
	// meterInterval is how many bytes a decoder writes between two checks.
	meterInterval = 256 << 10
)

// decodeLimit applies a Meter, or MaxDecoded if there is none, to one value that is being decoded.
type decodeLimit struct {
	meter            Meter
	written, checked int64
}

// recordWrite records that the decoder wrote n bytes and that the value now has size bytes.
func (l *decodeLimit) recordWrite(n, size int) error {
	if l.written += int64(n); l.written-l.checked < meterInterval {
		return nil
	}
	l.checked = l.written
	switch {
	case l.meter != nil:
		return l.meter(size)
	case size > MaxDecoded:
		return dberr.New(dberr.ProgramLimitExceeded, "the value needs more than %d MiB when it is decoded", MaxDecoded>>20).
			WithHint("Send the data in smaller pieces.")
	case l.written > maxDecodeWork:
		return dberr.New(dberr.ProgramLimitExceeded, "the value is nested too deeply for its size")
	}
	return nil
}
