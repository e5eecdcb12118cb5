package copyformat

import (
	"encoding/binary"
	"slices"
	"strconv"
	"unicode/utf8"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/charset"
)

// Field is one column of a row. Its bytes are valid only until the row callback returns.
type Field struct {
	Data []byte
	Null bool
}

// Reader parses COPY data into rows. Its errors include the position in the data.
type Reader struct {
	o       Options
	table   string
	columns []string
	limit   int

	raw     []byte // leading bytes of an incomplete character
	buf     []byte // unparsed input; text has been converted to UTF-8
	scan    int    // buf contains no row terminator before this offset
	ends    string // the line terminator; "" until the first line has ended
	quoted  bool   // CSV: scan is inside quotes
	escaped bool   // CSV: the byte before scan is an unconsumed escape character
	line    int    // line number of the current row, starting at 1
	inLine  bool   // line has already been incremented for the current row
	text    []byte // text of the current row, once it is complete
	begun   bool   // the header or signature has been read
	ended   bool   // the end marker was read
	fields  []Field
	arena   []byte
	// notNull and null mark the columns named by FORCE_NOT_NULL and FORCE_NULL.
	notNull, null []bool
}

// NewReader returns a Reader for the given columns of a table. limit is the maximum size of a row
// in bytes.
func NewReader(o Options, table string, columns []string, limit int) (*Reader, error) {
	r := &Reader{o: o, table: table, columns: columns, limit: limit}
	for _, f := range [...]struct {
		names []string
		set   *[]bool
		what  string
	}{{o.ForceNotNull, &r.notNull, "FORCE_NOT_NULL"}, {o.ForceNull, &r.null, "FORCE_NULL"}} {
		if f.names == nil {
			continue
		}
		*f.set = make([]bool, len(columns))
		for _, n := range f.names {
			i := slices.Index(columns, n)
			if i < 0 {
				return nil, dberr.New(dberr.InvalidColumnReference, "%s column \"%s\" not referenced by COPY", f.what, n)
			}
			(*f.set)[i] = true
		}
	}
	return r, nil
}

// Feed parses the next chunk of data and calls row for each complete row. last is true for the
// final chunk. A row may have fewer fields than there are columns. The caller should parse the
// fields that are present and then reject the row with Missing.
func (r *Reader) Feed(p []byte, last bool, row func([]Field) error) error {
	if r.ended {
		if len(p) > 0 && r.o.Format == Binary {
			return r.addErrorPosition(badFormatError("received copy data after EOF marker"))
		}
		return nil
	}
	wrong := r.decodeToUTF8(p, last)
	at := 0
	defer func() {
		r.buf = append(r.buf[:0], r.buf[at:]...)
		r.scan -= at
		if r.scan < 0 {
			r.scan = 0
		}
	}()
	if r.o.Format == Binary {
		return r.parseBinary(&at, last, row)
	}
	for !r.ended {
		if !r.inLine {
			r.line, r.inLine, r.text = r.line+1, true, nil
		}
		line, next, ok, err := r.nextLine(at, last && wrong == nil)
		if err != nil {
			return r.addErrorPosition(err)
		}
		if !ok {
			break
		}
		at = next
		r.scan, r.quoted, r.escaped, r.inLine = at, false, false, false
		if err := r.oneLine(line, row); err != nil {
			return err
		}
	}
	if wrong != nil && !r.ended {
		return r.addErrorPosition(wrong)
	}
	if len(r.buf)-at > r.limit {
		return r.addErrorPosition(dberr.New(dberr.ProgramLimitExceeded, "a row of COPY is longer than %d bytes", r.limit))
	}
	if last && !r.begun && r.o.HeaderMatch {
		return r.oneLine([]byte{}, row)
	}
	return nil
}

// decodeToUTF8 converts the complete characters in p to UTF-8 and appends them to buf.
func (r *Reader) decodeToUTF8(p []byte, last bool) (err error) {
	if r.o.Format == Binary {
		r.buf = append(r.buf, p...)
		return nil
	}
	if len(r.raw) > 0 {
		p = append(r.raw, p...)
	}
	n := 0
	r.buf, n, err = r.o.Charset.Decode(r.buf, p, last)
	r.raw = append(r.raw[:0], p[n:]...)
	return err
}

func badFormatError(format string, args ...any) *dberr.Error {
	return dberr.New(dberr.BadCopyFileFormat, format, args...)
}

// nextLine finds the line that begins at the given offset in the buffer.
func (r *Reader) nextLine(at int, last bool) (line []byte, next int, ok bool, err error) {
	if r.scan < at {
		r.scan = at
	}
	csv := r.o.Format == CSV
	for i := r.scan; i < len(r.buf); i++ {
		b := r.buf[i]
		r.scan = i
		switch {
		case b == '\\' && (!csv || i == at):
			is, wait, err := r.checkEndMarker(i, last)
			if err != nil || wait {
				return nil, 0, false, err
			}
			if is {
				r.ended = true
				return r.buf[at:i], len(r.buf), true, nil
			}
			if !csv {
				i++ // The escaped byte cannot end the line.
				continue
			}
		case b == '\r' && i+1 == len(r.buf) && !last:
			return nil, 0, false, nil
		}
		if csv {
			r.trackQuoting(b)
		}
		if b != '\n' && b != '\r' || r.quoted {
			continue
		}
		end := i + 1
		if b == '\r' && r.ends != "\r" && end < len(r.buf) && r.buf[end] == '\n' {
			end++
		}
		if r.ends == "" {
			r.ends = string(r.buf[i:end])
		}
		if string(r.buf[i:end]) != r.ends {
			return nil, 0, false, r.strayNewlineError(b)
		}
		return r.buf[at:i], end, true, nil
	}
	r.scan = len(r.buf)
	if last && at < len(r.buf) {
		return r.buf[at:], len(r.buf), true, nil
	}
	return nil, 0, false, nil
}

// trackQuoting updates the CSV quoting state for one byte, and counts the line breaks inside quotes.
func (r *Reader) trackQuoting(b byte) {
	escape := b == r.o.Escape && b != r.o.Quote
	if escape && r.quoted {
		r.escaped = !r.escaped
	}
	if b == r.o.Quote && !r.escaped {
		r.quoted = !r.quoted
	}
	if !escape {
		r.escaped = false
	}
	if r.quoted && (b == '\n' && r.ends == "\n" || b == '\r' && r.ends != "\n") {
		r.line++
	}
}

// checkEndMarker reports whether the backslash at i begins the end-of-data marker \., or whether more input
// is needed to decide. In the text format, a backslash followed by a period is always the marker.
// In CSV, an ordinary line may begin with those characters.
func (r *Reader) checkEndMarker(i int, last bool) (is, wait bool, err error) {
	rest := r.buf[i+1:]
	if !last && len(rest) < 1 {
		return false, true, nil
	}
	if len(rest) == 0 || rest[0] != '.' {
		return false, false, nil
	}
	rest = rest[1:]
	if !last && len(rest) < max(1, len(r.ends)) {
		return false, true, nil
	}
	csv := r.o.Format == CSV
	differs := badFormatError("end-of-copy marker does not match previous newline style")
	if r.ends == "\r\n" && len(rest) > 0 {
		if rest[0] == '\n' && !csv {
			return false, false, differs
		}
		if rest[0] != '\r' {
			rest = nil
		} else {
			rest = rest[1:]
		}
	}
	switch {
	case len(rest) > 0 && (rest[0] == '\r' || rest[0] == '\n'):
		if r.ends != "" && rest[0] != r.ends[len(r.ends)-1] {
			return false, false, differs
		}
		return true, false, nil
	case csv:
		return false, false, nil
	}
	return false, false, badFormatError("end-of-copy marker corrupt")
}

// strayNewlineError returns the error for a line terminator that differs from the earlier ones.
func (r *Reader) strayNewlineError(b byte) error {
	what, escape := "newline", `\n`
	if b == '\r' {
		what, escape = "carriage return", `\r`
	}
	if r.o.Format == CSV {
		return dberr.New(dberr.BadCopyFileFormat, "unquoted %s found in data", what).WithHint("Use quoted CSV field to represent %s.", what)
	}
	return dberr.New(dberr.BadCopyFileFormat, "literal %s found in data", what).WithHint("Use \"%s\" to represent %s.", escape, what)
}

// oneLine parses one line into fields and passes them to row.
func (r *Reader) oneLine(line []byte, row func([]Field) error) error {
	header := !r.begun && r.o.Header
	r.begun, r.text = true, line
	if header && !r.o.HeaderMatch || !header && r.ended && len(line) == 0 {
		return nil
	}
	r.fields, r.arena = r.fields[:0], r.arena[:0]
	var err error
	if r.o.Format == CSV {
		err = r.csvFields(line)
	} else {
		err = r.textFields(line)
	}
	switch {
	case err != nil:
	case header:
		err = r.matchHeader()
	case len(r.fields) > len(r.columns):
		err = badFormatError("extra data after last expected column")
	default:
		return row(r.fields)
	}
	return r.addErrorPosition(err)
}

// Missing returns the error for a row that ends before column i.
func (r *Reader) Missing(i int) error {
	return r.addErrorPosition(badFormatError("missing data for column \"%s\"", r.columns[i]))
}

func (r *Reader) matchHeader() error {
	if len(r.fields) != len(r.columns) {
		return badFormatError("wrong number of fields in header line: got %d, expected %d", len(r.fields), len(r.columns))
	}
	for i, f := range r.fields {
		switch {
		case f.Null:
			return badFormatError("column name mismatch in header line field %d: got null value (\"%s\"), expected \"%s\"", i+1, r.o.Null, r.columns[i])
		case string(f.Data) != r.columns[i]:
			return badFormatError("column name mismatch in header line field %d: got \"%s\", expected \"%s\"", i+1, f.Data, r.columns[i])
		}
	}
	return nil
}

// textFields splits a line of the text format.
func (r *Reader) textFields(line []byte) error {
	if len(line) == 0 && len(r.columns) == 0 {
		return nil
	}
	for start := 0; ; {
		end, escaped := start, false
		for end < len(line) && line[end] != r.o.Delimiter {
			if line[end] == '\\' {
				if end+1 == len(line) { // The data ends right after the backslash.
					line = line[:end]
					break
				}
				escaped = true
				end++
			}
			end++
		}
		raw := line[start:end]
		switch {
		case string(raw) == r.o.Null:
			r.fields = append(r.fields, Field{Null: true})
		case !escaped:
			r.fields = append(r.fields, Field{Data: raw})
		default:
			data, err := charset.UTF8.Text(r.unescape(raw)) // Escapes can produce invalid UTF-8.
			if err != nil {
				return err
			}
			r.fields = append(r.fields, Field{Data: data})
		}
		if end == len(line) {
			return nil
		}
		start = end + 1
	}
}

// unescape decodes the backslash escapes of the text format.
func (r *Reader) unescape(raw []byte) []byte {
	begin := len(r.arena)
	for i := 0; i < len(raw); i++ {
		b := raw[i]
		if b != '\\' || i+1 == len(raw) {
			r.arena = append(r.arena, b)
			continue
		}
		i++
		switch b = raw[i]; b {
		case 'b':
			b = '\b'
		case 'f':
			b = '\f'
		case 'n':
			b = '\n'
		case 'r':
			b = '\r'
		case 't':
			b = '\t'
		case 'v':
			b = '\v'
		case '0', '1', '2', '3', '4', '5', '6', '7':
			n := b - '0'
			for k := 0; k < 2 && i+1 < len(raw) && raw[i+1] >= '0' && raw[i+1] <= '7'; k++ {
				i++
				n = n<<3 | (raw[i] - '0')
			}
			b = n
		case 'x':
			n, k := byte(0), 0
			for ; k < 2 && i+1 < len(raw) && hexDigitValue(raw[i+1]) >= 0; k++ {
				i++
				n = n<<4 | byte(hexDigitValue(raw[i]))
			}
			if k > 0 {
				b = n
			}
		}
		r.arena = append(r.arena, b)
	}
	return r.arena[begin:len(r.arena):len(r.arena)]
}

func hexDigitValue(b byte) int {
	switch {
	case b >= '0' && b <= '9':
		return int(b - '0')
	case b|0x20 >= 'a' && b|0x20 <= 'f':
		return int(b|0x20-'a') + 10
	}
	return -1
}

// csvFields splits a line of the csv format.
func (r *Reader) csvFields(line []byte) error {
	q, esc, delim := r.o.Quote, r.o.Escape, r.o.Delimiter
	for i := 0; ; i++ {
		begin := len(r.arena)
		wasQuoted, inside := false, false
		for ; i < len(line); i++ {
			b := line[i]
			if inside {
				switch {
				case b == esc && i+1 < len(line) && (line[i+1] == q || line[i+1] == esc):
					i++
					r.arena = append(r.arena, line[i])
				case b == q:
					inside = false
				default:
					r.arena = append(r.arena, b)
				}
				continue
			}
			if b == delim {
				break
			}
			if b == q {
				inside, wasQuoted = true, true
				continue
			}
			r.arena = append(r.arena, b)
		}
		if inside {
			return badFormatError("unterminated CSV quoted field")
		}
		data := r.arena[begin:len(r.arena):len(r.arena)]
		k := len(r.fields)
		isNull := !wasQuoted && string(data) == r.o.Null
		if isNull && k < len(r.notNull) && r.notNull[k] {
			isNull = false
		}
		if wasQuoted && k < len(r.null) && r.null[k] && string(data) == r.o.Null {
			isNull = true
		}
		r.fields = append(r.fields, Field{Data: data, Null: isNull})
		if i >= len(line) {
			return nil
		}
	}
}

// signature is the first bytes of a file in the binary format.
const signature = "PGCOPY\n\377\r\n\x00"

// parseBinary parses the buffered data in the binary format.
func (r *Reader) parseBinary(at *int, last bool, row func([]Field) error) error {
	if !r.begun {
		const head = len(signature) + 8
		if len(r.buf) < head {
			if last {
				return badFormatError("COPY file signature not recognized")
			}
			return nil
		}
		if string(r.buf[:len(signature)]) != signature {
			return badFormatError("COPY file signature not recognized")
		}
		flags := binary.BigEndian.Uint32(r.buf[len(signature):])
		if flags>>16 != 0 {
			return badFormatError("unrecognized critical flags in COPY file header")
		}
		ext := int(int32(binary.BigEndian.Uint32(r.buf[len(signature)+4:])))
		if ext < 0 || ext > r.limit {
			return badFormatError("invalid COPY file header (missing length)")
		}
		if len(r.buf) < head+ext {
			return nil
		}
		r.begun = true
		*at = head + ext
	}
	for {
		p := r.buf[*at:]
		if len(p) < 2 {
			break
		}
		n := int(int16(binary.BigEndian.Uint16(p)))
		if !r.inLine {
			r.line, r.inLine = r.line+1, true
		}
		if n == -1 {
			r.ended = true
			if *at += 2; *at < len(r.buf) {
				return r.addErrorPosition(badFormatError("received copy data after EOF marker"))
			}
			return nil
		}
		if n != len(r.columns) {
			return r.addErrorPosition(badFormatError("row field count is %d, expected %d", n, len(r.columns)))
		}
		r.fields = r.fields[:0]
		used := 2
		for len(r.fields) < n {
			if len(p)-used < 4 {
				break
			}
			size := int(int32(binary.BigEndian.Uint32(p[used:])))
			if size < -1 || size > r.limit {
				return badFormatError("invalid field size").WithContext("%s", r.ContextOf(len(r.fields), nil))
			}
			if size == -1 {
				used += 4
				r.fields = append(r.fields, Field{Null: true})
				continue
			}
			if len(p)-used-4 < size {
				break
			}
			r.fields = append(r.fields, Field{Data: p[used+4 : used+4+size : used+4+size]})
			used += 4 + size
		}
		if len(r.fields) < n {
			break
		}
		*at += used
		r.inLine = false
		if err := row(r.fields); err != nil {
			return err
		}
	}
	if last {
		if *at == len(r.buf) {
			return nil // The end marker is optional.
		}
		return r.addErrorPosition(badFormatError("unexpected EOF in COPY data"))
	}
	if len(r.buf)-*at > r.limit {
		return dberr.New(dberr.ProgramLimitExceeded, "a row of COPY is longer than %d bytes", r.limit)
	}
	return nil
}

// Place adds the current position to an error that the client sent in place of more data.
func (r *Reader) Place(err error) error {
	if !r.inLine {
		r.line, r.inLine, r.text = r.line+1, true, nil
	}
	return r.addErrorPosition(err)
}

// addErrorPosition adds the current position to an error, unless it already has a context.
func (r *Reader) addErrorPosition(err error) error {
	e, ok := dberr.As(err)
	if !ok || e.Context != "" || r.line == 0 {
		return err
	}
	return e.WithContext("%s", r.AppendText(r.AppendLine(nil)))
}

// AppendLine appends the current position, in the form of PostgreSQL's error context.
func (r *Reader) AppendLine(dst []byte) []byte {
	dst = append(append(append(dst, "COPY "...), r.table...), ", line "...)
	return strconv.AppendInt(dst, int64(r.line), 10)
}

// AppendText appends an excerpt of the current row, which follows the position in an error context.
// It appends nothing if the row is incomplete.
func (r *Reader) AppendText(dst []byte) []byte {
	if r.text == nil {
		return dst
	}
	return appendExcerpt(dst, r.text)
}

// ContextOf returns the error context for a field of the current row: its position and its content.
func (r *Reader) ContextOf(column int, data []byte) string {
	dst := append(append(r.AppendLine(nil), ", column "...), r.columns[column]...)
	if r.o.Format != Binary {
		dst = appendExcerpt(dst, data)
	}
	return string(dst)
}

// appendExcerpt appends text for an error message, truncating it if it is long.
func appendExcerpt(dst, text []byte) []byte {
	const most = 100
	dst = append(dst, `: "`...)
	if n := most; len(text) > most {
		for n > 0 && !utf8.RuneStart(text[n]) {
			n--
		}
		dst = append(append(dst, text[:n]...), "..."...)
	} else {
		dst = append(dst, text...)
	}
	return append(dst, '"')
}
