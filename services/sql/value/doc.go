// Package value defines NodeDB's data types, values and column batches, and their text, binary, row
// and key formats.
//
// A Value is 32 bytes, contains no pointers except one string, and is passed by value. A Vec is a
// column of one type with a null bitmap. A Batch is a set of columns of equal length, and is how
// rows move between operators and processes.
//
// Each format is specified next to its implementation:
//
//	text    Parse, AppendText             PostgreSQL 15's text format, per Env
//	binary  ParseBinary, AppendBinary     PostgreSQL's binary format, for drivers
//	cell    cell.go                       inside columns, arrays and rows
//	key     key.go                        byte order matches value order
//	tuple   tuple.go                      a stored row
//	wire    valuecodec.go, batchcodec.go  between processes, validated when read
//
// This package contains only the formats, because Parse, Compare and the codecs need those of every
// type. Computation on values is in the packages numeric, temporal and jsonb, which import this
// one. Code that needs no Value is in calendar, timetext, tsearch and internal, which this package imports.
//
// Stored formats are permanent. The key, tuple and cell formats and the packed forms of numeric,
// array, record and jsonb can change only under a new version or tag.
//
// Semantics, result scales, rounding and error messages match PostgreSQL 15 with collation C, whose
// results are recorded in testdata. Where PostgreSQL returns a meaningless result on overflow (the
// age of infinite timestamps, or timestamp differences beyond int64), this package returns an
// error.
//
// Strings inside Values may alias the bytes of the Vec that they came from. That is safe because a
// Vec's bytes are append-only, and Reset allocates new memory for them. Call Clone before retaining
// a small value from a large batch. DecodeKey and DecodeTuple alias their input, which must not
// change while the values are in use. DecodeValue, DecodeBatch and ParseBinary copy their input.
// Parse may alias its input.
//
// Values and Types are safe for concurrent use. A Vec or Batch is safe for concurrent reads once
// its producer has handed it over.
package value
