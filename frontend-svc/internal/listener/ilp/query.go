package ilp

import (
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strings"

	"nodedb.internal/frontend-svc/internal/session"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

const maxFormBytes = 64 << 10

var (
	// createDatabase matches the statement, and captures its name either bare or inside quotes.
	createDatabase = regexp.MustCompile(`(?i)^\s*CREATE\s+DATABASE\s+(?:([a-z_]\w*)|"((?:[^"\\\n]|\\["\\])+)")\s*;?\s*$`)
	// influxQLToSQL converts the escapes of a quoted identifier.
	influxQLToSQL = strings.NewReplacer(`\"`, `""`, `\\`, `\`)
)

// serveQuery executes CREATE DATABASE, which is the only supported statement of InfluxQL.
func (r *request) serveQuery() error {
	text, err := r.queryText()
	if err != nil {
		return err
	}
	match := createDatabase.FindStringSubmatch(text)
	if match == nil {
		err := dberr.New(dberr.FeatureNotSupported, "InfluxQL is not supported, except for CREATE DATABASE without options; use SQL to read time series")
		return &statusError{err, http.StatusBadRequest}
	}
	quoted := influxQLToSQL.Replace(match[1] + match[2])
	// SQL would truncate the name, and writes would then not find the schema.
	if name := strings.ReplaceAll(quoted, `""`, `"`); value.TruncateName(name) != name {
		return dberr.New(dberr.NameTooLong, "the name of a database has at most 63 bytes")
	}
	r.session = r.conn.NewSession()
	err = r.session.Query(r.Context(), `CREATE SCHEMA IF NOT EXISTS "`+quoted+`"`, "", session.Discard{})
	if err != nil && dberr.CodeOf(err) != dberr.DuplicateSchema { // Another client may have created it concurrently.
		return err
	}
	sendJSON(r.w, http.StatusOK, map[string][]map[string]int{"results": {{"statement_id": 0}}})
	return nil
}

// queryText returns the parameter q of the URL or of a form in the body.
func (r *request) queryText() (string, error) {
	if r.params.Has("q") {
		return r.params.Get("q"), nil
	}
	body, err := r.openBody()
	if err != nil {
		return "", err
	}
	text, err := io.ReadAll(io.LimitReader(body, maxFormBytes+1))
	if err != nil {
		return "", err
	}
	if len(text) > maxFormBytes {
		return "", dberr.New(dberr.ProgramLimitExceeded, "the form is longer than 64 KiB")
	}
	// A statement may end with an unescaped semicolon, as in curl -d 'q=CREATE DATABASE x;'.
	form, _ := url.ParseQuery(strings.ReplaceAll(string(text), ";", "%3B"))
	if !form.Has("q") {
		return "", newStatusError(http.StatusBadRequest, `the parameter "q" is missing`)
	}
	return form.Get("q"), nil
}
