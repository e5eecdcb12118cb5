package web

import (
	"net/http"
	"net/url"
	"slices"
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
)

const collectionsPath = "/v1/collections/"

// counted maps each operation to the kind of statement that it counts as in the metrics.
var counted = [...]string{
	rpcclient.Get: "SELECT", rpcclient.List: "SELECT", rpcclient.Put: "INSERT", rpcclient.Insert: "INSERT",
	rpcclient.Patch: "UPDATE", rpcclient.Delete: "DELETE", rpcclient.Search: "SELECT", rpcclient.Neighbors: "SELECT", rpcclient.Path: "SELECT",
}

// documentHandler returns the handler for an operation on one document.
func documentHandler(verb rpcclient.Verb) func(*call) error {
	return func(c *call) error {
		op, unless := c.newOperation(verb), parseETags(c.r, "If-None-Match", true)
		op.IfMatch = parseETags(c.r, "If-Match", false)
		if verb == rpcclient.Get {
			return c.runOperation(op, unless)
		}
		if op.IfAbsent = unless != nil; op.IfAbsent && unless[0] != "*" {
			return dberr.New(dberr.FeatureNotSupported, "If-None-Match must be * in a write request")
		}
		if verb != rpcclient.Delete {
			body, err := c.readJSONBody()
			if err != nil {
				return err
			}
			op.Document = string(body)
		}
		return c.runWithRetry(func() error { return c.runOperation(op, nil) })
	}
}

// newOperation returns an operation on the collection and key that the URL names.
func (c *call) newOperation(verb rpcclient.Verb) *rpcclient.Operation {
	op := &rpcclient.Operation{Verb: verb, Schema: c.r.URL.Query().Get("schema"), Collection: c.r.PathValue("name")}
	path := c.r.URL.RawPath // EscapedPath loses %2F if the path also has unescaped special characters
	if path == "" {
		path = c.r.URL.EscapedPath()
	}
	parts := strings.Split(path, "/")
	op.Key = parts[min(len(parts), strings.Count(collectionsPath, "/")+1):]
	for i, part := range op.Key {
		op.Key[i], _ = url.PathUnescape(part) // net/http has already rejected invalid escapes
	}
	return op
}

// parseETags returns the ETags in a header, and at least one if the header is present. Unless weak is
// set, a weak ETag keeps its W/ prefix and so matches nothing.
func parseETags(r *http.Request, header string, weak bool) (tags []string) {
	for _, line := range r.Header[header] {
		for tag := range strings.SplitSeq(line, ",") {
			if tag = strings.TrimSpace(tag); weak {
				tag = strings.TrimPrefix(tag, "W/")
			}
			tags = append(tags, strings.Trim(tag, `"`))
		}
	}
	return tags
}

// runOperation runs op and responds with the document, or with 304 if the document's ETag is in known.
func (c *call) runOperation(op *rpcclient.Operation, known []string) error {
	o, err := c.session().Operate(c.ctx, op)
	if err != nil {
		return err
	}
	c.s.listener.Metrics.Completed(counted[op.Verb])
	switch {
	case !o.Found:
		return dberr.New(dberr.NoDataFound, "\"%s\" has no document with this key", op.Collection)
	case op.Verb == rpcclient.Delete:
		c.status = http.StatusNoContent
		return nil
	}
	d := &o.Documents[0]
	c.header["Etag"] = []string{`"` + d.ETag + `"`}
	switch {
	case slices.Contains(known, d.ETag) || slices.Contains(known, "*"):
		c.status = http.StatusNotModified
		return nil
	case op.Verb == rpcclient.Insert || op.IfAbsent:
		c.status = http.StatusCreated
		c.header.Set("Location", documentLocation(op, d.Key))
	}
	if c.out.writeRaw(d.JSON); op.Writes() {
		return nil // the write has taken effect, so a lack of memory must not fail it
	}
	return c.out.reserveGrowth()
}

func documentLocation(op *rpcclient.Operation, key []string) string {
	parts := append([]string{op.Collection}, key...)
	for i, part := range parts {
		if parts[i] = url.PathEscape(part); part == "." || part == ".." {
			parts[i] = strings.Repeat("%2E", len(part))
		}
	}
	path := collectionsPath + strings.Join(parts, "/")
	if op.Schema != "" {
		path += "?schema=" + url.QueryEscape(op.Schema)
	}
	return path
}
