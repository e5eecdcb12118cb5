package webhook

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"nodedb.internal/gateway-svc/internal/event"
	"nodedb.internal/gateway-svc/internal/event/deadletter"
	"nodedb.internal/gateway-svc/internal/group"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// source is the change stream or the topic that a webhook reads.
type source struct {
	name string
	// query reads a batch of the group. It lacks the number after LIMIT.
	query  string
	params []value.Value
	logs   []catalog.ID
	alert  *catalog.Collection // the alert that owns the topic, or nil
}

func sourceOf(snap *catalog.Snapshot, g *catalog.Group) (s source) {
	of := group.SourceOf(snap, g.Source)
	if of == nil {
		return s
	}
	quoted, from := expr.QuoteIdent(of.Schema)+"."+expr.QuoteIdent(of.Name), "CHANGES($1)"
	if of.Stream != nil {
		s.params = []value.Value{value.NewText(quoted)}
		for _, t := range of.Stream.Tables {
			if l := snap.ChangeLogOf(t.Table); l != nil {
				s.logs = append(s.logs, l.ID)
			}
		}
	} else {
		from, s.logs = "TOPIC "+quoted, []catalog.ID{of.ID}
		if owner := snap.Collection(of.ID).OwnedBy; owner != nil {
			s.alert = snap.Collection(owner.Collection)
		}
	}
	s.name, s.query = of.Schema+"."+of.Name, "SELECT * FROM "+from+" CONSUMER GROUP "+expr.QuoteIdent(g.Name)+" LIMIT "
	return s
}

// describe returns a text that changes whenever the webhook must restart with a new source.
func (s *source) describe() string {
	if s.alert != nil {
		return fmt.Sprint(s.name, s.alert.Name)
	}
	return fmt.Sprint(s.name, s.logs)
}

// batch is the result of a read.
type batch struct {
	events  []deadletter.Event
	oldest  time.Time // the earliest commit time of the events
	receipt group.Receipt
}

// readBatch reads and leases up to limit events as the group's owner. With takeOver it first ends all
// leases, which can only be left over from a gateway that has failed or is no longer responsible.
func (c *consumer) readBatch(tx event.Tx, limit int, takeOver bool) (b batch, err error) {
	if err := requireRole(tx); err != nil {
		return b, err
	}
	if takeOver {
		if err := group.EndLeases(tx, c.group); err != nil {
			return b, err
		}
	}
	rows, _, err := tx.Exec(fmt.Sprint(c.source.query, limit), c.source.params...)
	if err != nil || len(rows) == 0 {
		return b, err
	}
	for _, row := range rows {
		at, _ := value.ToTime(row[2])
		if b.events == nil || at.Before(b.oldest) {
			b.oldest = at
		}
		e := deadletter.Event{Position: row[0].Str(), Partition: int(row[1].Int()), CommittedAt: at.UTC().Format(time.RFC3339Nano)}
		if c.source.params == nil { // The columns are feed.TopicColumns, and otherwise feed.StreamColumns.
			e.Key, e.Payload = toJSON(row[3]), new(row[4].Str())
		} else {
			e.Table, e.Op, e.Key, e.Before, e.After = row[3].Str(), row[4].Str(), toJSON(row[5]), toJSON(row[6]), toJSON(row[7])
		}
		b.events = append(b.events, e)
	}
	if b.receipt, _, err = group.Token(tx.Receipt()).Receipt(c.group.ID); err != nil {
		return b, err
	}
	// The read may have returned events that were committed after the role was revoked.
	return b, requireRole(tx)
}

// requireRole fails unless the transaction's role may still use webhooks.
func requireRole(tx event.Tx) error {
	rows, _, err := tx.Exec("SELECT pg_catalog.pg_has_role('pg_use_webhooks', 'USAGE')")
	if err == nil && !rows[0][0].IsTrue() {
		return dberr.New(dberr.InsufficientPrivilege, "the owner of the webhook does not have the privileges of pg_use_webhooks")
	}
	return err
}

// toJSON returns the JSON form of a text or jsonb value, or nil for NULL.
func toJSON(v value.Value) json.RawMessage {
	switch v.Kind() {
	case value.Null:
		return nil
	case value.Text:
		return value.AppendJSONString(nil, v.Str())
	}
	return value.JSONRoot(v).AppendText(nil)
}

// commitOffsets moves the offsets past the finished requests, and ends the leases of all partitions of
// the batch. It fails if another gateway has moved one of the offsets.
func (c *consumer) commitOffsets(tx event.Tx, b *batch, requests []*request) error {
	for i := range b.receipt.Ranges {
		part := &b.receipt.Ranges[i]
		if slices.ContainsFunc(requests, func(r *request) bool { return r.partition() == part.Partition && !r.isFinished() }) {
			part.To = part.From
		}
	}
	return (&group.Member{Group: c.group, Tx: tx}).Commit(b.receipt)
}
