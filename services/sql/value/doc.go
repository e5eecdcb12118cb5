// Package value holds the data of NodeDB: types, single values, column batches,
// and their text, binary, row and key forms.
//
// A Value is 32 bytes, carries no pointer but one string, and is passed by
// value. A Vec is a column of one type with a null bitmap; a Batch is columns of
// equal length, and is how rows travel between operators and processes.
//
// The forms of a value, each specified where it is written:
//
//	text      Parse, AppendText     PostgreSQL 15's input and output, by Env
//	binary    ParseBinary, AppendBinary   PostgreSQL's, as drivers use it
//	cell      cell.go               inside columns, arrays and rows
//	key       key.go                sorts as bytes like the values do
//	tuple     tuple.go              a stored row
//	wire      valuecodec.go, batchcodec.go   between processes, checked when read
//
// Only forms are here, since Parse, Compare and the codecs need those of every type. What
// computes with values lies above, in numeric, temporal and jsonb; what needs no Value lies
// below, in calendar, timetext and internal.
//
// What is stored is for ever: key, tuple, cell, and the packed forms of numeric,
// array, record and jsonb never change, except under a new version or tag.
//
// Rules, result scales, rounding and error messages are PostgreSQL 15's, with
// collation C; the files in testdata hold its answers. Where it returns nonsense
// on overflow (age of infinities, differences of timestamps beyond int64) there
// is an error here.
//
// Memory: strings inside Values may alias the bytes of the Vec that they came
// from. That is safe because the bytes of a Vec are only ever appended to:
// Reset takes new memory for them. Whoever keeps one small value of a large
// batch for long calls Clone. DecodeKey and DecodeTuple alias their input, which
// must not change while the values are in use; DecodeValue, DecodeBatch and
// ParseBinary copy. Parse may alias the text that it is given.
//
// Values and Types are safe for concurrent use; a Vec or Batch is safe for
// concurrent reading once its producer has handed it on.
package value
