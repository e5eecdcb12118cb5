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
	rpcclient.Patch: "UPDATE", rpcclient.Delete: "DELETE",
}

// document returns the handler for an operation on one document.
func document(verb rpcclient.Verb) func(*call) error {
	return func(c *call) error {
		op, unless := c.operation(verb), etags(c.r, "If-None-Match", true)
		op.IfMatch = etags(c.r, "If-Match", false)
		if verb == rpcclient.Get {
			return c.operate(op, unless)
		}
		if op.IfAbsent = unless != nil; op.IfAbsent && unless[0] != "*" {
			return dberr.New(dberr.FeatureNotSupported, "If-None-Match must be * in a write request")
		}
		if verb != rpcclient.Delete {
			body, err := c.body()
			if err != nil {
				return err
			}
			op.Document = string(body)
		}
		return c.runWithRetry(func() error { return c.operate(op, nil) })
	}
}

// operation returns an operation on the collection and key that the URL names.
func (c *call) operation(verb rpcclient.Verb) *rpcclient.Operation {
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

// etags returns the ETags in a header, and at least one if the header is present. Unless weak is
// set, a weak ETag keeps its W/ prefix and so matches nothing.
func etags(r *http.Request, header string, weak bool) (tags []string) {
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

// operate runs op and responds with the document, or with 304 if the document's ETag is in known.
func (c *call) operate(op *rpcclient.Operation, known []string) error {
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
		c.header.Set("Location", location(op, d.Key))
	}
	if c.out.raw(d.JSON); op.Writes() {
		return nil // the write has taken effect, so a lack of memory must not fail it
	}
	return c.out.account()
}

func location(op *rpcclient.Operation, key []string) string {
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
