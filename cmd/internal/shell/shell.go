package shell

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"regexp"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgconn/ctxwatch"
)

// Shell sends statements over one connection.
type Shell struct {
	conn   *pgconn.PgConn
	config *pgconn.Config
	out    io.Writer
	errs   io.Writer
	format Format
	timing bool
}

// cancelWait is how long a canceled statement may take to end before the connection is closed.
const cancelWait = 10 * time.Second

// Connect opens a connection. dsn is a URL or a keyword/value string. The shell writes results to
// out, and notices and errors to errs.
func Connect(ctx context.Context, dsn string, format Format, out, errs io.Writer) (*Shell, error) {
	config, err := pgconn.ParseConfig(dsn)
	if err != nil {
		return nil, err
	}
	if _, set := config.RuntimeParams["application_name"]; !set {
		config.RuntimeParams["application_name"] = "nodedb sql"
	}
	s := &Shell{config: config, out: out, errs: errs, format: format}
	config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { s.printServerMessage(n.Severity, (*pgconn.PgError)(n), "") }
	// Ctrl-C cancels the statement, not the connection.
	config.BuildContextWatcherHandler = func(c *pgconn.PgConn) ctxwatch.Handler {
		return &pgconn.CancelRequestContextWatcherHandler{Conn: c, DeadlineDelay: cancelWait}
	}
	s.conn, err = pgconn.ConnectConfig(ctx, config)
	if err != nil {
		return nil, err
	}
	return s, nil
}

// Close closes the connection.
func (s *Shell) Close(ctx context.Context) error { return s.conn.Close(ctx) }

// Run executes the statements in text one at a time, and stops at the first error.
func (s *Shell) Run(ctx context.Context, text io.Reader) error {
	var split splitter
	in := bufio.NewReader(text)
	for {
		line, readErr := in.ReadString('\n')
		if readErr != nil && readErr != io.EOF {
			return fmt.Errorf("read statements: %w", readErr)
		}
		if trimmed := strings.TrimSpace(line); strings.HasPrefix(trimmed, `\`) && isBlank(split.buf) {
			if quit, err := s.runMetaCommand(ctx, trimmed); quit || err != nil {
				return err
			}
			line = ""
		}
		split.add(line)
		for {
			stmt, ok := split.next()
			if !ok {
				break
			}
			if err := s.runStatement(ctx, stmt, in); err != nil {
				return err
			}
		}
		if readErr == io.EOF {
			break
		}
	}
	if rest := split.remainingText(); rest != "" {
		return s.runStatement(ctx, rest, in)
	}
	return nil
}

// Exec sends text as one query, so several statements in it run in one transaction.
func (s *Shell) Exec(ctx context.Context, text string) error {
	if strings.HasPrefix(strings.TrimSpace(text), `\`) {
		_, err := s.runMetaCommand(ctx, strings.TrimSpace(text))
		return err
	}
	return s.runStatement(ctx, text, bufio.NewReader(os.Stdin))
}

var (
	copyIn  = regexp.MustCompile(`(?is)^\s*copy\b.*\bfrom\s+stdin\b`)
	copyOut = regexp.MustCompile(`(?is)^\s*copy\b.*\bto\s+stdout\b`)
)

// runStatement runs one statement and prints its results. The data for COPY FROM STDIN is read from
// in, up to a line with \. or the end of the input.
func (s *Shell) runStatement(ctx context.Context, sql string, in *bufio.Reader) error {
	if isBlank(sql) {
		return nil
	}
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt)
	defer stop()
	start := time.Now()
	err := s.run(ctx, sql, in)
	if s.timing {
		fmt.Fprintf(s.out, "Time: %.3f ms\n", float64(time.Since(start).Microseconds())/1000)
	}
	if err != nil {
		return &statementError{sql: sql, cause: err}
	}
	return nil
}

func (s *Shell) run(ctx context.Context, sql string, in *bufio.Reader) error {
	switch {
	case copyIn.MatchString(sql[leadingBlankLen(sql):]):
		tag, err := s.conn.CopyFrom(ctx, &copyReader{in: in}, sql)
		if err == nil {
			s.printTag(tag.String())
		}
		return err
	case copyOut.MatchString(sql[leadingBlankLen(sql):]):
		_, err := s.conn.CopyTo(ctx, s.out, sql)
		return err
	}
	results := s.conn.Exec(ctx, sql)
	for results.NextResult() {
		r := results.ResultReader()
		if err := s.printResult(r, ""); err != nil {
			results.Close()
			return err
		}
	}
	return results.Close()
}

// printResult prints one result.
func (s *Shell) printResult(r *pgconn.ResultReader, title string) error {
	var t table
	for _, f := range r.FieldDescriptions() {
		t.columns = append(t.columns, column{name: f.Name, oid: f.DataTypeOID})
	}
	rows := r.FieldDescriptions() != nil
	for r.NextRow() {
		row := make([][]byte, len(t.columns))
		for i, cell := range r.Values() {
			if cell != nil {
				row[i] = append([]byte{}, cell...)
			}
		}
		t.rows = append(t.rows, row)
	}
	tag, err := r.Close()
	if err != nil {
		return err
	}
	if !rows {
		s.printTag(tag.String())
		return nil
	}
	switch s.format {
	case CSV:
		return t.writeCSV(s.out)
	case JSON:
		return t.writeJSON(s.out)
	}
	if err := t.writeAligned(s.out, title); err != nil {
		return err
	}
	if tag.Insert() || tag.Update() || tag.Delete() { // RETURNING
		s.printTag(tag.String())
	}
	return nil
}

// printTag prints a command tag, but only in the aligned format, which is meant for people.
func (s *Shell) printTag(tag string) {
	if s.format == Aligned && tag != "" {
		fmt.Fprintln(s.out, tag)
	}
}

// statementError is the error of a failed statement, together with the statement's text.
type statementError struct {
	sql   string
	cause error
}

// Error returns the server's message.
func (e *statementError) Error() string {
	if e, ok := errors.AsType[*pgconn.PgError](e.cause); ok {
		return e.Message
	}
	return e.cause.Error()
}

// Unwrap returns the cause.
func (e *statementError) Unwrap() error { return e.cause }

// Report prints err as psql does, including the line of the statement that the error refers to.
func (s *Shell) Report(err error) {
	var st *statementError
	sql := ""
	if errors.As(err, &st) {
		sql, err = st.sql, st.cause
	}
	var pg *pgconn.PgError
	if errors.As(err, &pg) {
		s.printServerMessage(pg.Severity, pg, sql)
		return
	}
	fmt.Fprintf(s.errs, "ERROR:  %s\n", Message(err.Error()))
}

func (s *Shell) printServerMessage(severity string, e *pgconn.PgError, sql string) {
	fmt.Fprintf(s.errs, "%s:  %s\n", Line(severity), Message(e.Message))
	if e.Position > 0 && sql != "" {
		line, number, column := lineAt(sql, int(e.Position))
		prefix := fmt.Sprintf("LINE %d: ", number)
		fmt.Fprintf(s.errs, "%s%s\n%s^\n", prefix, line, strings.Repeat(" ", len(prefix)+column))
	}
	for _, x := range []struct{ name, text string }{{"DETAIL", e.Detail}, {"HINT", e.Hint}, {"CONTEXT", e.Where}} {
		if x.text != "" {
			fmt.Fprintf(s.errs, "%s:  %s\n", x.name, Message(x.text))
		}
	}
}

// lineAt returns the line that contains the 1-based character position, its 1-based number, and the
// display width of the text before the position.
func lineAt(sql string, position int) (line string, number, column int) {
	runes := []rune(sql)
	at := min(position-1, len(runes))
	start := 0
	number = 1
	for i, r := range runes[:at] {
		if r == '\n' {
			number++
			start = i + 1
		}
	}
	end := at
	for end < len(runes) && runes[end] != '\n' {
		end++
	}
	// Tabs would misalign the caret.
	clean := func(rs []rune) string { return strings.ReplaceAll(string(rs), "\t", " ") }
	return clean(runes[start:end]), number, displayWidth(clean(runes[start:at]))
}

// copyReader reads COPY data up to a line that contains only \.
type copyReader struct {
	in   *bufio.Reader
	line []byte
	done bool
}

// Read implements io.Reader. It consumes its input one line at a time.
func (c *copyReader) Read(p []byte) (int, error) {
	for len(c.line) == 0 {
		if c.done {
			return 0, io.EOF
		}
		line, err := c.in.ReadBytes('\n')
		if err != nil && err != io.EOF {
			return 0, err
		}
		c.done = err == io.EOF
		if strings.TrimRight(string(line), "\r\n") == `\.` {
			c.done = true
			return 0, io.EOF
		}
		c.line = line
	}
	n := copy(p, c.line)
	c.line = c.line[n:]
	return n, nil
}
