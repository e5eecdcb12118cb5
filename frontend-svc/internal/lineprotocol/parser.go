package lineprotocol

import (
	"bytes"
	"cmp"
	"io"
	"time"

	"nodedb.internal/services/base/dberr"
)

const (
	// MaxLineBytes limits a line, including its newline.
	MaxLineBytes = 1 << 20
	// MaxColumns limits the tags and fields of a line, and the names of a Measurement.
	MaxColumns = 1023
	// ChunkBytes is the approximate memory of a full Chunk.
	ChunkBytes = 2 << 20

	readBytes     = 64 << 10
	byteOrderMark = "\xef\xbb\xbf"
)

// Options say how timestamps are read.
type Options struct {
	// Precision is the unit of timestamps. Zero means nanoseconds.
	Precision time.Duration
	// Now is the time of lines without a timestamp. It is truncated to Precision.
	Now time.Time
	// Account, if not nil, receives the result of Parser.Bytes each time that Read has parsed more
	// input. Its error stops Read.
	Account func(bytes int) error
}

// ParsePrecision returns the unit that a name of InfluxDB 1 or 2 stands for. The empty name
// stands for nanoseconds.
func ParsePrecision(name string) (time.Duration, error) {
	switch name {
	case "", "n", "ns":
		return time.Nanosecond, nil
	case "u", "us", "µ", "µs":
		return time.Microsecond, nil
	case "ms":
		return time.Millisecond, nil
	case "s":
		return time.Second, nil
	case "m":
		return time.Minute, nil
	case "h":
		return time.Hour, nil
	}
	return 0, dberr.New(dberr.InvalidParameterValue, "invalid precision %.20q: use ns, us, ms, s, m or h", name)
}

// Read parses all of src and passes each chunk to store, which may keep it. It returns the first
// error of store or src. If src fails, store still receives the complete lines, but not the line
// that was cut off.
func Read(src io.Reader, o Options, store func(*Chunk) error) error {
	p := NewParser(o)
	for {
		readErr := p.Fill(src)
		if readErr == io.EOF {
			p.Finish()
		}
		if o.Account != nil && readErr == nil {
			readErr = o.Account(p.Bytes())
		}
		for p.Full() || readErr != nil && !p.Empty() {
			if err := store(p.Take()); err != nil {
				return err
			}
		}
		switch {
		case readErr == io.EOF:
			return nil
		case readErr != nil:
			return readErr
		}
	}
}

// Parser parses a stream for a caller that decides when a chunk ends. It is not safe for
// concurrent use.
type Parser struct {
	scanner
	chunk builder

	buf []byte
	// buf[start:end] has been read but not parsed, and buf[start:complete] ends with a newline.
	start, complete, end int
	// openString is not 0 while the pending line has an unclosed string. It is the offset
	// from start at which the search for the closing quote continues.
	openString int

	line     int64 // the number of the line at start
	began    bool  // a byte-order mark is no longer expected
	skipping bool  // the rest of an overlong line is being discarded
	finished bool  // no more input will arrive
}

// NewParser returns a parser at the start of a stream.
func NewParser(o Options) *Parser {
	p := &Parser{line: 1, buf: make([]byte, readBytes)}
	p.unit = int64(cmp.Or(o.Precision, time.Nanosecond))
	p.SetNow(o.Now)
	return p
}

// SetNow changes the time of the following lines that have no timestamp.
func (p *Parser) SetNow(now time.Time) { p.now = now.UnixNano() / p.unit * p.unit }

// Fill reads from src once, and parses complete lines until the chunk is full. It returns the error
// of src. The caller must Take a full chunk before it calls Fill again.
func (p *Parser) Fill(src io.Reader) error {
	p.makeRoom()
	n, err := src.Read(p.buf[p.end:])
	if last := bytes.LastIndexByte(p.buf[p.end:p.end+n], '\n'); last >= 0 {
		p.complete = p.end + last + 1
	}
	p.end += n
	p.parse()
	return err
}

// Finish declares the end of the input, so that a last line without a newline is parsed.
func (p *Parser) Finish() {
	p.finished, p.complete = true, p.end
	p.parse()
}

// Full reports whether the chunk has to be taken before parsing can continue.
func (p *Parser) Full() bool { return p.chunk.full }

// Empty reports whether the chunk has neither points nor rejected lines.
func (p *Parser) Empty() bool { return p.chunk.Points+p.chunk.Rejected == 0 }

// Bytes returns the approximate memory of the chunk and of the buffer for input.
func (p *Parser) Bytes() int { return p.chunk.bytes + len(p.buf) }

// Take returns the chunk and starts the next one with the lines that have already been read. The
// next chunk may therefore be full at once.
func (p *Parser) Take() *Chunk {
	chunk := p.chunk.finish()
	p.parse()
	return chunk
}

// makeRoom moves the pending input to the front of the buffer, which grows only for a long line.
func (p *Parser) makeRoom() {
	pending, size := p.buf[p.start:p.end], len(p.buf)
	switch {
	case len(pending) == size:
		size = min(2*size, MaxLineBytes)
	case len(pending) < readBytes/2:
		size = readBytes
	}
	if size != len(p.buf) {
		p.buf = make([]byte, size)
	} else if p.start == 0 {
		return
	}
	p.start, p.complete, p.end = 0, max(p.complete-p.start, 0), copy(p.buf, pending)
}

func (p *Parser) parse() {
	if !p.began && !p.skipByteOrderMark() {
		return
	}
	for p.start < p.end && !p.chunk.full {
		overlong := p.end-p.start >= MaxLineBytes
		switch {
		case p.skipping:
			n := bytes.IndexByte(p.buf[p.start:p.end], '\n')
			if n < 0 {
				p.start = p.end
				return
			}
			p.start, p.line, p.skipping = p.start+n+1, p.line+1, false
		case p.start < p.complete:
			if !p.parseLine(p.buf[p.start:p.complete], p.finished || overlong) {
				return
			}
		case overlong:
			p.chunk.rejectLine(p.line, problem{format: "the line is longer than 1 MiB"})
			p.skipping = true
		default:
			return
		}
	}
}

// skipByteOrderMark returns false if too little input has arrived to recognize the mark.
func (p *Parser) skipByteOrderMark() bool {
	head := p.buf[:min(p.end, len(byteOrderMark))]
	if string(head) == byteOrderMark[:len(head)] {
		if len(head) == len(byteOrderMark) {
			p.start = len(head)
		} else if !p.finished {
			return false
		}
	}
	p.began = true
	return true
}

// parseLine adds the first line of text to the chunk, or rejects it. It returns false if the line
// has to wait for more input or for the next chunk. If final is set, an unclosed string is an error.
func (p *Parser) parseLine(text []byte, final bool) bool {
	if p.openString > 0 && !final && closingQuote(text, p.openString) < 0 {
		p.openString = len(text)
		return false
	}
	p.openString = 0
	n, result, bad := p.scanLine(text)
	if result == unclosed && !final {
		p.openString = len(text)
		return false
	}
	if result == point {
		var fits bool
		if fits, bad = p.chunk.addLine(&p.scanner, p.line); !fits {
			return false
		}
	}
	if bad.format != "" {
		p.chunk.rejectLine(p.line, bad)
	}
	p.line++
	if p.hasStrings {
		p.line += int64(bytes.Count(text[:n-1], []byte{'\n'}))
	}
	p.start += n
	return true
}
