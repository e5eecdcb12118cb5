package copyformat

import (
	"encoding/binary"
	"slices"
	"strconv"
	"unicode/utf8"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/charset"
)

// Field is one column of a row. Its bytes are good until the next call.
type Field struct {
	Data []byte
	Null bool
}

// Reader takes a row apart. Its errors say where in the data they lie.
type Reader struct {
	o       Options
	table   string
	columns []string
	limit   int

	raw     []byte // the beginning of a character whose rest is to come
	buf     []byte // not read yet; text is UTF-8
	scan    int    // buf is known to hold no end of a row before it
	ends    string // how lines end; "" before the first has
	quoted  bool   // csv: scan lies within quotes
	escaped bool   // csv: the byte before scan is an escape that is open
	line    int    // of the row that is being read, from 1
	inLine  bool   // line has begun
	text    []byte // the row's, once all of it is there
	begun   bool   // header or signature were read
	ended   bool   // the end marker was read
	fields  []Field
	arena   []byte
	// notNull and null are the columns of FORCE_NOT_NULL and FORCE_NULL.
	notNull, null []bool
}

// NewReader returns a Reader for rows of these columns of a table. A row may have
// limit bytes.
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

// Feed hands rows to row, as far as p completes them. last says that nothing
// follows. A row may have fewer fields than there are columns: whoever takes it
// refuses it with Missing, once it has read those that are there.
func (r *Reader) Feed(p []byte, last bool, row func([]Field) error) error {
	if r.ended {
		if len(p) > 0 && r.o.Format == Binary {
			return r.place(bad("received copy data after EOF marker"))
		}
		return nil
	}
	wrong := r.decode(p, last)
	at := 0
	defer func() {
		r.buf = append(r.buf[:0], r.buf[at:]...)
		r.scan -= at
		if r.scan < 0 {
			r.scan = 0
		}
	}()
	if r.o.Format == Binary {
		return r.binary(&at, last, row)
	}
	for !r.ended {
		if !r.inLine {
			r.line, r.inLine, r.text = r.line+1, true, nil
		}
		line, next, ok, err := r.nextLine(at, last && wrong == nil)
		if err != nil {
			return r.place(err)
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
		return r.place(wrong)
	}
	if len(r.buf)-at > r.limit {
		return r.place(dberr.New(dberr.ProgramLimitExceeded, "a row of COPY is longer than %d bytes", r.limit))
	}
	if last && !r.begun && r.o.HeaderMatch {
		return r.oneLine([]byte{}, row)
	}
	return nil
}

// decode appends to buf what p has of characters that are whole.
func (r *Reader) decode(p []byte, last bool) (err error) {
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

func bad(format string, args ...any) *dberr.Error {
	return dberr.New(dberr.BadCopyFileFormat, format, args...)
}

// nextLine finds the line that begins at at.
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
			is, wait, err := r.marker(i, last)
			if err != nil || wait {
				return nil, 0, false, err
			}
			if is {
				r.ended = true
				return r.buf[at:i], len(r.buf), true, nil
			}
			if !csv {
				i++ // what follows is no end of a line
				continue
			}
		case b == '\r' && i+1 == len(r.buf) && !last:
			return nil, 0, false, nil
		}
		if csv {
			r.quote(b)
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
			return nil, 0, false, r.stray(b)
		}
		return r.buf[at:i], end, true, nil
	}
	r.scan = len(r.buf)
	if last && at < len(r.buf) {
		return r.buf[at:], len(r.buf), true, nil
	}
	return nil, 0, false, nil
}

// quote follows the quotes of the csv format over a byte, and counts the lines
// within them.
func (r *Reader) quote(b byte) {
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

// marker tells whether the backslash at i begins the end marker, \., or whether
// that depends on what is to come. In the text format a backslash and a point can
// be nothing else; a line of the csv format may begin with them.
func (r *Reader) marker(i int, last bool) (is, wait bool, err error) {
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
	differs := bad("end-of-copy marker does not match previous newline style")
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
	return false, false, bad("end-of-copy marker corrupt")
}

// stray is the error for the end of a line that does not end as those before.
func (r *Reader) stray(b byte) error {
	what, escape := "newline", `\n`
	if b == '\r' {
		what, escape = "carriage return", `\r`
	}
	if r.o.Format == CSV {
		return dberr.New(dberr.BadCopyFileFormat, "unquoted %s found in data", what).WithHint("Use quoted CSV field to represent %s.", what)
	}
	return dberr.New(dberr.BadCopyFileFormat, "literal %s found in data", what).WithHint("Use \"%s\" to represent %s.", escape, what)
}

// oneLine takes a line apart.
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
		err = bad("extra data after last expected column")
	default:
		return row(r.fields)
	}
	return r.place(err)
}

// Missing is the error for a row that ends before column i.
func (r *Reader) Missing(i int) error {
	return r.place(bad("missing data for column \"%s\"", r.columns[i]))
}

func (r *Reader) matchHeader() error {
	if len(r.fields) != len(r.columns) {
		return bad("wrong number of fields in header line: got %d, expected %d", len(r.fields), len(r.columns))
	}
	for i, f := range r.fields {
		switch {
		case f.Null:
			return bad("column name mismatch in header line field %d: got null value (\"%s\"), expected \"%s\"", i+1, r.o.Null, r.columns[i])
		case string(f.Data) != r.columns[i]:
			return bad("column name mismatch in header line field %d: got \"%s\", expected \"%s\"", i+1, f.Data, r.columns[i])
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
				if end+1 == len(line) { // the data end before what it escapes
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
			data, err := charset.UTF8.Text(r.unescape(raw)) // they can make bytes that are no text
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

// unescape applies the backslashes of the text format.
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
			for ; k < 2 && i+1 < len(raw) && hex(raw[i+1]) >= 0; k++ {
				i++
				n = n<<4 | byte(hex(raw[i]))
			}
			if k > 0 {
				b = n
			}
		}
		r.arena = append(r.arena, b)
	}
	return r.arena[begin:len(r.arena):len(r.arena)]
}

func hex(b byte) int {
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
			return bad("unterminated CSV quoted field")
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

// signature begins the binary format.
const signature = "PGCOPY\n\377\r\n\x00"

// binary reads the binary format as far as it is there.
func (r *Reader) binary(at *int, last bool, row func([]Field) error) error {
	if !r.begun {
		const head = len(signature) + 8
		if len(r.buf) < head {
			if last {
				return bad("COPY file signature not recognized")
			}
			return nil
		}
		if string(r.buf[:len(signature)]) != signature {
			return bad("COPY file signature not recognized")
		}
		flags := binary.BigEndian.Uint32(r.buf[len(signature):])
		if flags>>16 != 0 {
			return bad("unrecognized critical flags in COPY file header")
		}
		ext := int(int32(binary.BigEndian.Uint32(r.buf[len(signature)+4:])))
		if ext < 0 || ext > r.limit {
			return bad("invalid COPY file header (missing length)")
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
				return r.place(bad("received copy data after EOF marker"))
			}
			return nil
		}
		if n != len(r.columns) {
			return r.place(bad("row field count is %d, expected %d", n, len(r.columns)))
		}
		r.fields = r.fields[:0]
		used := 2
		for len(r.fields) < n {
			if len(p)-used < 4 {
				break
			}
			size := int(int32(binary.BigEndian.Uint32(p[used:])))
			if size < -1 || size > r.limit {
				return bad("invalid field size").WithContext("%s", r.ContextOf(len(r.fields), nil))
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
			return nil // the end marker may be missing
		}
		return r.place(bad("unexpected EOF in COPY data"))
	}
	if len(r.buf)-*at > r.limit {
		return dberr.New(dberr.ProgramLimitExceeded, "a row of COPY is longer than %d bytes", r.limit)
	}
	return nil
}

// Place adds to an error that comes instead of more data where the Reader is.
func (r *Reader) Place(err error) error {
	if !r.inLine {
		r.line, r.inLine, r.text = r.line+1, true, nil
	}
	return r.place(err)
}

// place adds to an error where the Reader is, unless it says so.
func (r *Reader) place(err error) error {
	e, ok := dberr.As(err)
	if !ok || e.Context != "" || r.line == 0 {
		return err
	}
	return e.WithContext("%s", r.AppendText(r.AppendLine(nil)))
}

// AppendLine appends where the Reader is, as the Context of PostgreSQL's errors says it.
func (r *Reader) AppendLine(dst []byte) []byte {
	dst = append(append(append(dst, "COPY "...), r.table...), ", line "...)
	return strconv.AppendInt(dst, int64(r.line), 10)
}

// AppendText appends what goes behind the line: its text, if all of it was read.
func (r *Reader) AppendText(dst []byte) []byte {
	if r.text == nil {
		return dst
	}
	return appendExcerpt(dst, r.text)
}

// ContextOf says where a field of the row is, and what it has.
func (r *Reader) ContextOf(column int, data []byte) string {
	dst := append(append(r.AppendLine(nil), ", column "...), r.columns[column]...)
	if r.o.Format != Binary {
		dst = appendExcerpt(dst, data)
	}
	return string(dst)
}

// appendExcerpt appends text, cut where it is too long for an error.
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
