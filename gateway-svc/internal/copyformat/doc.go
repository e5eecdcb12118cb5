// Package copyformat reads and writes the text, CSV and binary formats of COPY, as defined in the
// PostgreSQL manual.
//
// A Reader accepts the client's bytes in arbitrary chunks and produces rows of raw fields, which
// the caller interprets. It buffers at most one incomplete row. A Writer appends encoded rows to a
// buffer. Neither is safe for concurrent use.
package copyformat
