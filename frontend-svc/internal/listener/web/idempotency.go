package web

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/frontend-svc/internal/session"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
)

// The response to a request with an Idempotency-Key is stored as a row, which commits in the same
// transaction as the request's changes. The row is inserted first, so that a concurrent request
// with the same key waits for the outcome of the first. The table belongs to the first superuser,
// and the roles that send the requests have no privileges on it.
const (
	answersSchema = wire.OwnSchema
	answersTable  = "answers"
	answers       = answersSchema + "." + answersTable

	createSchema = "CREATE SCHEMA IF NOT EXISTS " + answersSchema
	createTable  = "CREATE TABLE IF NOT EXISTS " + answers + ` (key text PRIMARY KEY, request text NOT NULL,
		made timestamptz NOT NULL DEFAULT now(), status int, header jsonb, body text)`
	// In a release without privileges, the table and schema belonged to the user who needed them
	// first. takeOver transfers them to the superuser. Its first statement fails if that user has
	// just replaced the table with a view.
	takeOver = "ALTER TABLE " + answers + " DISABLE ROW LEVEL SECURITY; ALTER TABLE " + answers + " OWNER TO CURRENT_USER; " +
		"ALTER SCHEMA " + answersSchema + " OWNER TO CURRENT_USER"
	claimKey = "INSERT INTO " + answers + " (key, request) VALUES ($1, $2) ON CONFLICT DO NOTHING"
	// Every sweepEvery requests, sweepKeys deletes the expired rows among those that follow the
	// request's key. Keys are hashes, so these rows are a uniform sample, and at most about one row
	// in eight is kept past its expiry.
	sweepEvery = 64
	sweepKeys  = "DELETE FROM " + answers + " WHERE made < now() - interval '24 hours' AND key = ANY (ARRAY(" +
		"(SELECT key FROM " + answers + " WHERE key > $1 ORDER BY key LIMIT 512) UNION ALL " +
		"(SELECT key FROM " + answers + " ORDER BY key LIMIT 8)))"

	maxStoredResponse = 1 << 20 // maximum bytes of a stored response
)

// responseHeaders lists the headers that belong to a successful response.
var responseHeaders = []string{"Etag", "Location"}

// storedResponse is a row of the table of stored responses.
type storedResponse struct {
	Request string            `json:"request"`
	Status  int               `json:"status"`
	Header  map[string]string `json:"header"`
	Body    string            `json:"body"`
}

func (c *call) idempotencyKey() string { return c.r.Header.Get("Idempotency-Key") }

// runWithRetry is runIdempotent with retries. It is for document operations, which can be repeated as a
// whole after a deadlock, a leader change or a schema change.
func (c *call) runWithRetry(f func() error) error {
	for wait := 5 * time.Millisecond; ; wait *= 4 {
		err := c.runIdempotent(f)
		if err == nil || wait > time.Second {
			return err
		}
		if state := listener.ToClientError(err).SQLState; state != dberr.SerializationFailure.SQLState() && state != dberr.DeadlockDetected.SQLState() {
			return err
		}
		c.out.b = c.out.b[:0]
		select {
		case <-time.After(wait):
		case <-c.ctx.Done():
			return err
		}
	}
}

// runIdempotent calls f to produce the response, unless a response is already stored for the request's
// Idempotency-Key.
func (c *call) runIdempotent(f func() error) error {
	if c.idempotencyKey() == "" {
		return f()
	}
	var body []byte
	if c.in != nil {
		body = c.in.b
	}
	key := digest(nil, c.user.Name, c.idempotencyKey())
	// The digest includes the Idempotency-Key, which is not stored itself, so that a reader of the
	// row cannot test guesses of a password in the body.
	request := digest(body, c.idempotencyKey(), c.r.Method, c.r.URL.RequestURI(), c.r.Header["If-Match"], c.r.Header["If-None-Match"])
	own := c.session().AsFrontend
	if err := own(func() error { return c.maintainResponseTable(key) }); err != nil {
		return err
	}
	row := &rpcclient.Operation{Schema: answersSchema, Collection: answersTable, Key: []string{key}}
	return c.session().Atomically(c.ctx, func() error {
		var claim tagged
		err := own(func() error { return c.sess.Query(c.ctx, claimKey, fmt.Sprintf("[%q,%q]", key, request), &claim) })
		if err != nil {
			return err
		}
		if claim.tag != "INSERT 0 1" {
			return own(func() error { return c.replayResponse(row, request) })
		}
		if err := f(); err != nil {
			return err
		}
		return own(func() error { return c.storeResponse(row, request) })
	})
}

func digest(body []byte, texts ...any) string {
	h := sha256.New()
	fmt.Fprintf(h, "%q", texts)
	h.Write(body)
	return hex.EncodeToString(h.Sum(nil)[:20])
}

// maintainResponseTable creates the table of stored responses if it does not exist, and periodically deletes
// expired rows.
func (c *call) maintainResponseTable(key string) error {
	var todo []string
	snap := c.s.listener.Catalog()
	if table := snap.Lookup(answersSchema, answersTable); table == nil {
		todo = []string{createSchema, createTable}
	} else if owner := snap.User(table.Owner); owner != nil && !owner.Superuser {
		if !safeToTakeOver(snap, table) {
			return dberr.New(dberr.ObjectNotInPrerequisiteState, "role \"%s\" has modified %s, which stores the responses for idempotency keys", owner.Name, answers).
				WithHint("Have a superuser run DROP SCHEMA %s CASCADE.", answersSchema)
		}
		todo = []string{takeOver}
	}
	for _, sql := range todo {
		err := c.session().Script(c.ctx, sql, session.Discard{})
		if err != nil && !errors.Is(err, dberr.DuplicateSchema) && !errors.Is(err, dberr.DuplicateTable) {
			return err
		}
	}
	if c.s.idempotentRequests.Add(1)%sweepEvery == 1 {
		if err := c.session().Query(c.ctx, sweepKeys, fmt.Sprintf("[%q]", key), session.Discard{}); err != nil {
			c.s.listener.Logger.Warn("cannot delete expired idempotency keys", "request", c.id, "err", err)
		}
	}
	return nil
}

// safeToTakeOver reports whether a superuser can safely take ownership of the table. The table must have
// no query or expression that would then run with superuser privileges, and no grant that would
// expose the responses to other roles.
func safeToTakeOver(snap *catalog.Snapshot, t *catalog.Collection) bool {
	granted := func(column uint32) bool {
		o := t.Object()
		o.Column = column
		return catalog.ACLs.Get(snap, o.Key()) != nil
	}
	return t.View == nil && len(t.Checks)+len(t.Indexes)+len(t.ForeignKeys) == 0 && !t.Referenced && !granted(0) &&
		!slices.ContainsFunc(t.Columns, func(c catalog.Column) bool {
			return granted(c.ID) || c.Domain != 0 || c.Generated != nil || c.Default != nil && c.Default.SQL != "now()"
		})
}

func (c *call) storeResponse(row *rpcclient.Operation, request string) error {
	if len(c.out.b) > maxStoredResponse {
		return dberr.New(dberr.ProgramLimitExceeded, "the response to a request with an Idempotency-Key exceeds the limit of %d bytes", maxStoredResponse)
	}
	if bytes.Contains(c.out.b, []byte(`"tag":"CREATE API KEY"`)) {
		return dberr.New(dberr.FeatureNotSupported, "CREATE API KEY cannot be used with an Idempotency-Key, because the API key would be stored with the response")
	}
	k := storedResponse{Request: request, Status: c.status, Header: map[string]string{}, Body: string(c.out.b)}
	for _, name := range responseHeaders {
		k.Header[name] = c.header.Get(name)
	}
	doc, err := json.Marshal(k)
	if err != nil {
		return err
	}
	row.Verb, row.Document = rpcclient.Patch, string(doc)
	_, err = c.sess.Operate(c.ctx, row)
	return err
}

func (c *call) replayResponse(row *rpcclient.Operation, request string) error {
	row.Verb = rpcclient.Get
	o, err := c.sess.Operate(c.ctx, row)
	if err != nil {
		return err
	}
	if !o.Found {
		return dberr.New(dberr.SerializationFailure, "the Idempotency-Key was used or expired concurrently")
	}
	var k storedResponse
	switch err := json.Unmarshal([]byte(o.Documents[0].JSON), &k); {
	case err != nil:
		return fmt.Errorf("read %s: %w", answers, err)
	case k.Request != request:
		return newStatusError(http.StatusUnprocessableEntity, "the Idempotency-Key was used for another request")
	case k.Status/100 != 2: // the row was modified through SQL
		return dberr.New(dberr.StatementCompletionUnknown, "the stored response for this Idempotency-Key is lost")
	}
	for _, name := range responseHeaders {
		if v := k.Header[name]; v != "" {
			c.header.Set(name, v)
		}
	}
	c.header.Set("Idempotent-Replayed", "true")
	c.status = k.Status
	c.out.writeRaw(k.Body)
	return nil
}

// tagged is an Output that records a statement's command tag.
type tagged struct {
	session.Discard
	tag string
}

// Complete records the tag.
func (t *tagged) Complete(tag string) error {
	t.tag = tag
	return nil
}
