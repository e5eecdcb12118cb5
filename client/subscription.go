package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"nodedb.internal/client/protocol"
)

// Source describes what a subscription reads. Set one of Stream, Topic and SQL.
type Source struct {
	// If Schema is empty, the stream or topic is looked up in the search path.
	Schema, Stream, Topic string
	// SQL is a LIVE SELECT, and Args are the values of its parameters.
	SQL  string
	Args []any

	// Group is a consumer group of the stream or topic. The server then keeps the position.
	Group string
	// After is the position of the last event that you have processed, or "now". The default is the
	// oldest retained event. A LIVE SELECT starts with its current rows by default.
	After string
	// Snapshot makes a stream start with the current rows of its tables.
	Snapshot bool
	// Limit is the maximum number of events in a batch. The default is 1,000.
	Limit int
}

// Event is a change of a row, or a message of a topic.
type Event struct {
	Position string
	// Partition and CommittedAt are not set for a LIVE SELECT.
	Partition   int
	CommittedAt time.Time `json:"committed_at"`
	// Table is set for a stream. Op is "read" for a row of a snapshot, "insert", "update" or "delete", or
	// in a stream the kind of a schema change. Op is empty for a message.
	Table, Op string
	// Key is the primary key as a JSON object, or the key of a message as a JSON string.
	Key json.RawMessage
	// Before and After are the old and new row in a stream, and Row is the row of a LIVE SELECT. Each is a
	// JSON object, or nil.
	Before, After, Row json.RawMessage
	// Payload is the text of a message.
	Payload string
}

// EventBatch holds consecutive events of a subscription.
type EventBatch struct {
	// Events can be empty, if the batch only reports that the subscription has caught up or has skipped
	// changes.
	Events []Event
	// Position is the value of Source.After that continues after this batch. It is empty for a group.
	Position string
	// CaughtUp is set if there were no further events when the server read the batch. The rows that a
	// LIVE SELECT has delivered so far are then the result of its query at one point in time.
	CaughtUp bool
}

// ErrUnsubscribed is returned by a Subscription that has been closed.
var ErrUnsubscribed = errors.New("nodedb: the subscription is closed")

var errInTransaction = errors.New("nodedb: events are not delivered inside a transaction")

// Subscription receives events on a Conn. The connection can have several, and can run other requests
// between the calls of their methods. The server sends one batch at a time, so a slow reader needs no
// additional memory.
type Subscription struct {
	c              *Conn
	id             int
	received       *protocol.EventBatch // the batch that Next has not returned yet
	unacknowledged bool
	err            error // why the subscription has ended
}

// Subscribe starts a subscription. It cannot be called inside a transaction.
func (c *Conn) Subscribe(ctx context.Context, s Source) (_ *Subscription, err error) {
	req := protocol.Request{
		SQL: s.SQL, Params: make([]any, len(s.Args)), Operation: Operation{Schema: s.Schema, Limit: s.Limit},
		Source: &protocol.Source{Stream: s.Stream, Topic: s.Topic, Group: s.Group, After: s.After, Snapshot: s.Snapshot, Acknowledge: true},
	}
	for i, arg := range s.Args {
		if req.Params[i], err = convertArgument(arg); err != nil {
			return nil, fmt.Errorf("nodedb: $%d: %w", i+1, err)
		}
	}
	if err := c.call(ctx, protocol.Subscribe, req); err != nil {
		return nil, err
	}
	if c.subscriptions == nil {
		c.subscriptions = map[int]*Subscription{}
	}
	sub := &Subscription{c: c, id: c.reply.Subscription}
	c.subscriptions[sub.id] = sub
	return sub, nil
}

// queueEvents hands the Events frame in c.reply to its subscription. A batch that Next has not returned
// yet is empty, because the server waits for the acknowledgment of any other, so it can be replaced.
func (c *Conn) queueEvents() {
	switch s := c.subscriptions[c.reply.Subscription]; {
	case s == nil:
	case c.reply.Error != nil:
		s.err = c.reply.Error
		delete(c.subscriptions, s.id)
	default:
		s.received = c.reply.Batch
	}
}

// Next acknowledges the previous batch, if Ack has not done so, and waits for the next one. You can call
// it again if ctx ends during the wait, and after an error that Ack describes.
func (s *Subscription) Next(ctx context.Context) (EventBatch, error) {
	if s.c.transaction != "" {
		return EventBatch{}, errInTransaction
	}
	if err := s.Ack(ctx); err != nil {
		return EventBatch{}, err
	}
	for s.received == nil {
		if s.err != nil {
			return EventBatch{}, s.err
		}
		if err := s.c.readUnsolicitedFrame(ctx); err != nil {
			return EventBatch{}, err
		}
	}
	b := EventBatch{Events: make([]Event, len(s.received.Events)), Position: s.received.Position, CaughtUp: s.received.CaughtUp}
	for i, text := range s.received.Events {
		if err := b.Events[i].decode(text); err != nil {
			return EventBatch{}, fmt.Errorf("nodedb: decode an event: %w", err)
		}
	}
	s.received, s.unacknowledged = nil, len(b.Events) > 0
	return b, nil
}

func (e *Event) decode(text string) error {
	err := json.Unmarshal([]byte(text), e)
	for _, field := range []*json.RawMessage{&e.Key, &e.Before, &e.After, &e.Row} {
		if string(*field) == "null" {
			*field = nil
		}
	}
	return err
}

// Ack acknowledges the batch that Next has returned, which commits the offsets of a consumer group. It
// fails with serialization_failure (40001) if another member has taken the batch over and committed it.
// The subscription then continues at the group's offsets.
func (s *Subscription) Ack(ctx context.Context) error {
	switch {
	case !s.unacknowledged:
		return nil
	case s.c.transaction != "":
		return errInTransaction
	}
	err := s.c.send(ctx, protocol.Ack, protocol.Request{Subscription: s.id})
	if err != nil {
		return err
	}
	s.unacknowledged = false
	return s.c.skipReplies()
}

// Close ends the subscription without acknowledging its last batch.
func (s *Subscription) Close(ctx context.Context) error {
	if s.err != nil {
		return nil
	}
	if err := s.c.call(ctx, protocol.Unsubscribe, protocol.Request{Subscription: s.id}); err != nil {
		return err
	}
	s.err, s.received, s.unacknowledged = ErrUnsubscribed, nil, false
	delete(s.c.subscriptions, s.id)
	return nil
}

// Publish publishes a message to a topic, as part of the open transaction if there is one. Messages with
// the same key go to the same partition of a consumer group. An empty key is no key.
func (r requests) Publish(ctx context.Context, topic, key, payload string) error {
	_, err := r.Execute(ctx, `PUBLISH TO "`+strings.ReplaceAll(topic, `"`, `""`)+`" KEY (NULLIF($1::text, '')) $2`, key, payload)
	return err
}
