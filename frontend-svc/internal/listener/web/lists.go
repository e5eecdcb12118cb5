package web

import (
	"cmp"
	"encoding/base64"
	"slices"
	"strconv"
	"strings"

	"nodedb.internal/frontend-svc/internal/session"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
)

const maxPage = 1000

// parsePagination returns the pagination parameters of the request.
func (c *call) parsePagination() (cursor string, limit int, err error) {
	q := c.r.URL.Query()
	if limit, err = strconv.Atoi(cmp.Or(q.Get("limit"), "100")); err != nil || limit < 1 || limit > maxPage {
		return "", 0, dberr.New(dberr.InvalidParameterValue, "the limit must be between 1 and %d", maxPage)
	}
	return q.Get("cursor"), limit, nil
}

func (c *call) listDocuments() (err error) {
	op := c.newOperation(rpcclient.List)
	if op.Cursor, op.Limit, err = c.parsePagination(); err != nil {
		return err
	}
	o, err := c.session().Operate(c.ctx, op)
	if err != nil {
		return err
	}
	c.s.listener.Metrics.Completed(counted[op.Verb])
	return c.out.writeRaw("{").writeDocuments(&o).writeRaw("}").reserveGrowth()
}

func (b *buffer) writeDocuments(o *session.Outcome) *buffer {
	b.writeRaw(`"documents":[`)
	for i := range o.Documents {
		b.writeComma().writeRaw("{").writeDocument(&o.Documents[i]).writeRaw("}")
	}
	return b.writeRaw("]").writeNextCursor(o.Next)
}

func (b *buffer) writeDocument(d *session.Document) *buffer {
	b.writeRaw(`"key":[`)
	for _, part := range d.Key {
		b.writeComma().writeString(part)
	}
	return b.writeRaw(`],"etag":`).writeString(d.ETag).writeRaw(`,"document":`).writeRaw(d.JSON)
}

func (b *buffer) writeNextCursor(cursor string) *buffer {
	if cursor == "" {
		return b
	}
	return b.writeRaw(`,"next":`).writeString(cursor)
}

type collection struct {
	Schema string   `json:"schema"`
	Name   string   `json:"name"`
	Kind   string   `json:"kind"`
	Key    []string `json:"key"`
}

func (c collection) compare(d collection) int {
	return cmp.Or(cmp.Compare(c.Schema, d.Schema), cmp.Compare(c.Name, d.Name))
}

// collectionOf describes a collection. It leaves Kind empty for those that are not listed.
func collectionOf(c *catalog.Collection) collection {
	about := collection{Schema: c.Schema, Name: c.Name, Key: []string{}}
	switch {
	case catalog.IsTemp(c.Schema) || c.IsTopic() || c.Schema == answersSchema:
	case c.Schemaless:
		about.Kind = "document"
	case c.HasRows() && c.Engine.Known():
		about.Kind = cmp.Or(c.Engine.Word(), "table")
	}
	for _, id := range c.PrimaryKey {
		if column := c.Column(id); column != nil {
			about.Key = append(about.Key, column.Name)
		}
	}
	return about
}

func (c *call) listCollections() error {
	cursor, limit, err := c.parsePagination()
	if err != nil {
		return err
	}
	text, err := base64.RawURLEncoding.DecodeString(cursor)
	if err != nil {
		return dberr.New(dberr.InvalidParameterValue, "invalid cursor")
	}
	var last collection
	last.Schema, last.Name, _ = strings.Cut(string(text), "\x00")
	all := []collection{}
	snap := c.s.listener.Catalog().Committed()
	rights := c.s.listener.Logins.Privileges(snap)
	role := rights.Known(c.user.Name, c.user.ID)
	for _, coll := range snap.Collections() {
		about := collectionOf(coll)
		if about.Kind != "" && !catalog.IsTemp(coll.Schema) && about.compare(last) > 0 && rights.HasAnyPrivilege(snap, role, coll) {
			all = append(all, about)
		}
	}
	slices.SortFunc(all, collection.compare)
	if cursor = ""; len(all) > limit {
		all, last = all[:limit], all[limit-1]
		cursor = base64.RawURLEncoding.EncodeToString([]byte(last.Schema + "\x00" + last.Name))
	}
	c.out.writeRaw(`{"collections":`).writeJSON(all).writeNextCursor(cursor).writeRaw("}")
	return nil
}
