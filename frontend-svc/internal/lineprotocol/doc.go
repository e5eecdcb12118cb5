// Package lineprotocol parses InfluxDB's line protocol into series.Points.
//
// Each line is one point:
//
//	measurement[,tag=value]... field=value[,field=value]... [timestamp]
//
// A field value is a float (1.5), an integer (1i), an unsigned integer (1u), a boolean (t, false)
// or a string in double quotes. A backslash escapes a comma or a space in a measurement, and also
// an equals sign in a tag or a field name. In a string it escapes a quote, a backslash, n, r and t.
// A string may contain newlines. Blank lines, lines that start with #, a carriage return before a
// newline and a byte-order mark at the start of the input are ignored. The last line needs no
// newline.
//
// The input is parsed as a stream and returned in chunks, so memory does not depend on its length.
// A line that cannot be parsed is rejected with its number, and leaves no trace in the chunk.
// Parsing continues with the next line. If a string has no closing quote, or that quote is not
// followed by a separator, the quote is taken to be missing from the line that opened the string,
// and only that line is rejected.
//
// # Deviations from the reference parser
//
// The tests compare this package with the corpus of github.com/influxdata/line-protocol/v2. The
// following lines are valid there but are rejected here, because SQL cannot hold them:
//
//   - a measurement, tag or field name is longer than 63 bytes;
//   - an unsigned integer is above the range of int8;
//   - a string contains a zero byte;
//   - a timestamp is outside [series.MinTime, series.MaxTime], that is, within 2 µs of the ends of
//     the int64 range;
//   - a line exceeds MaxLineBytes, MaxColumns or series.MaxTagsBytes.
//
// If a line repeats a field, the reference parser reports both values, and this package keeps the
// last one, as InfluxDB does. The reference parser treats a byte-order mark as part of the first
// measurement.
package lineprotocol
