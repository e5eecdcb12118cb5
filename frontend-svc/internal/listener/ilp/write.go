package ilp

import (
	"compress/gzip"
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	"nodedb.internal/frontend-svc/internal/lineprotocol"
	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/frontend-svc/internal/session"
	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/series"
)

// maxCompressionRatio is how many times its size a compressed body may expand, in addition to
// Config.MaxMessage. Real metrics compress about 10 to 30 times.
const maxCompressionRatio = 100

// receivingLabel is what pg_stat_activity shows while a session waits for more of a body.
const receivingLabel = "WRITE"

// serveWrite stores the lines of the body in the schema that the given URL parameter names.
func (r *request) serveWrite(schemaParam string) error {
	schema := r.params.Get(schemaParam)
	if schemaParam == "bucket" { // Clients of InfluxDB 1.8 write "database/retention-policy".
		schema, _, _ = strings.Cut(schema, "/")
	}
	precision, err := lineprotocol.ParsePrecision(r.params.Get("precision"))
	if err != nil {
		return err
	}
	r.session = r.conn.NewSession()
	if err := r.session.BeginRequest(receivingLabel); err != nil {
		return err
	}
	body, err := r.openBody()
	if err != nil {
		return err
	}
	memory := reservation{listener: r.server.listener, role: r.login.Role.ID}
	defer memory.release()
	ingest := func(ctx context.Context, collection string, points *series.Points) (session.Ingested, error) {
		return r.session.Ingest(ctx, schema, collection, points)
	}
	var report lineprotocol.Report
	options := lineprotocol.Options{Precision: precision, Now: clock.Now(), Account: memory.resize}
	err = lineprotocol.Read(body, options, func(c *lineprotocol.Chunk) error {
		// If the session has ended, the next Ingest reports that.
		defer r.session.BeginRequest(receivingLabel)
		return r.server.storeChunk(r.Context(), c, ingest, &report)
	})
	switch {
	case body.err != nil:
		// A failed read also cancels the request, so err may be only the consequence.
		return &writeError{body.err, report}
	case dberr.CodeOf(err) == dberr.InvalidSchemaName:
		// Telegraf looks for these words, and then creates the database.
		return &writeError{dberr.New(dberr.InvalidSchemaName, "database not found: %q", schema), report}
	case err != nil || report.Rejected() > 0:
		return &writeError{err, report}
	}
	r.w.WriteHeader(http.StatusNoContent)
	return nil
}

// body is a request's body after decompression. It limits how slowly the body may arrive, and how
// much it may expand.
type body struct {
	r        *request
	text     io.Reader
	received int64 // bytes from the network
	expanded int64 // bytes of text
	// The next listener.ProgressStep bytes must arrive within timeLeft. Only time spent in reads counts.
	nextStep int64
	timeLeft time.Duration
	err      error // why Read failed, other than io.EOF
}

func (r *request) openBody() (*body, error) {
	b := &body{r: r}
	b.text = readerFunc(b.receive)
	switch strings.ToLower(r.Header.Get("Content-Encoding")) {
	case "", "identity":
	case "gzip":
		z, err := gzip.NewReader(b.text)
		if err == nil {
			b.text = z
		} else if err != io.EOF { // An empty body has no lines, whatever its encoding.
			return nil, describeReadError(err)
		}
	default:
		return nil, newStatusError(http.StatusUnsupportedMediaType, "the only supported Content-Encoding is gzip")
	}
	return b, nil
}

func (b *body) receive(p []byte) (int, error) {
	if b.received >= b.nextStep {
		b.nextStep, b.timeLeft = b.received+listener.ProgressStep, b.r.server.cfg.StartTimeout
	}
	deadline := time.Now().Add(b.timeLeft)
	b.r.setReadDeadline(deadline)
	n, err := b.r.Body.Read(p)
	// After the body, net/http keeps reading to detect a closed connection. That read must not time out.
	b.r.setReadDeadline(time.Time{})
	b.received, b.timeLeft = b.received+int64(n), time.Until(deadline)
	return n, err
}

// Read returns text, or an error for the client.
func (b *body) Read(p []byte) (int, error) {
	n, err := b.text.Read(p)
	b.expanded += int64(n)
	switch {
	case b.expanded > int64(b.r.server.cfg.MaxMessage)+maxCompressionRatio*b.received:
		b.err = dberr.New(dberr.ProgramLimitExceeded,
			"the body expands to more than %d times its size: send smaller batches, or do not compress them", maxCompressionRatio)
	case err == nil || err == io.EOF:
		return n, err
	default:
		b.err = describeReadError(err)
	}
	return n, b.err
}

func describeReadError(err error) error {
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return dberr.New(dberr.StatementTimeout, "the body arrives too slowly")
	}
	return dberr.New(dberr.ProtocolViolation, "the body is incomplete or corrupt: %v", err)
}
