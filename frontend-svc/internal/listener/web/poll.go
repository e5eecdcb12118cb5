package web

import (
	"context"
	"encoding/json"
	"net/http"
	"strconv"
	"time"

	"nodedb.internal/frontend-svc/internal/session"
	"nodedb.internal/frontend-svc/internal/subscription"
	"nodedb.internal/services/base/dberr"
)

// maxPollWait limits how long a poll waits for an event.
const maxPollWait = 5 * time.Minute

// sourceHandler serves a route of the stream or topic that the URL names.
type sourceHandler func(*call, subscription.Source) error

func onStream(serve sourceHandler) func(*call) error {
	return func(c *call) error {
		return serve(c, subscription.Source{Schema: c.r.URL.Query().Get("schema"), Stream: c.r.PathValue("name")})
	}
}

func onTopic(serve sourceHandler) func(*call) error {
	return func(c *call) error {
		return serve(c, subscription.Source{Schema: c.r.URL.Query().Get("schema"), Topic: c.r.PathValue("name")})
	}
}

// readOptions specifies where a poll or a subscription starts, and the size of its batches.
type readOptions struct {
	After    string `json:"after"`
	Snapshot bool   `json:"snapshot"`
	Group    string `json:"group"`
	Limit    int    `json:"limit"`
}

func (o *readOptions) applyTo(s subscription.Source) subscription.Source {
	s.After, s.Snapshot, s.Group, s.Limit = o.After, o.Snapshot, o.Group, o.Limit
	return s
}

type poll struct {
	readOptions
	Wait string `json:"wait"`
}

func (p *poll) waitDuration() (time.Duration, error) {
	if p.Wait == "" {
		return 0, nil
	}
	d, err := time.ParseDuration(p.Wait)
	if err != nil || d < 0 || d > maxPollWait {
		return 0, dberr.New(dberr.InvalidParameterValue, `"wait" must be a duration of at most %v, such as "30s"`, maxPollWait)
	}
	return d, nil
}

// openReader opens a reader in the call's session, which pg_stat_activity then shows with the request.
func (c *call) openReader(source subscription.Source) (*subscription.Reader, error) {
	if err := c.session().BeginRequest(c.r.Method + " " + c.r.URL.EscapedPath()); err != nil {
		return nil, err
	}
	return c.sess.OpenReader(source)
}

// servePoll returns the next batch. It returns an empty one if the wait is over or the server shuts down.
func (c *call) servePoll(source subscription.Source) error {
	var p poll
	if err := c.decodeBody(&p); err != nil {
		return err
	}
	wait, err := p.waitDuration()
	if err != nil {
		return err
	}
	r, err := c.openReader(p.applyTo(source))
	if err != nil {
		return err
	}
	defer r.Close()
	waiting, stop := c.s.listener.UntilDraining(c.ctx)
	defer stop()
	waiting, cancel := context.WithTimeout(waiting, wait)
	defer cancel()
	for {
		b, err := r.Read(c.ctx)
		if err != nil {
			return err
		}
		if len(b.Events) == 0 && r.Wait(waiting) == nil {
			continue
		}
		if err := c.sess.Ended(); err != nil {
			return err
		}
		return c.out.writeRaw("{").writeBatch(b).writeRaw("}").reserveGrowth()
	}
}

// writeBatch appends the fields of a batch of events.
func (b *buffer) writeBatch(batch *subscription.Batch) *buffer {
	b.writeRaw(`"events":[`)
	for _, e := range batch.Events {
		b.writeComma().writeRaw(e.JSON)
	}
	if b.writeRaw("]"); batch.Position != "" {
		b.writeRaw(`,"position":`).writeString(batch.Position)
	}
	if batch.Receipt != "" {
		b.writeRaw(`,"receipt":`).writeString(batch.Receipt)
	}
	return b.writeRaw(`,"caught_up":`).writeRaw(strconv.FormatBool(batch.CaughtUp))
}

type offsetCommit struct {
	Group   string `json:"group"`
	Receipt string `json:"receipt"`
}

// serveCommit commits the offsets that the receipt of a poll covers.
func (c *call) serveCommit(source subscription.Source) error {
	var o offsetCommit
	if err := c.decodeBody(&o); err != nil {
		return err
	}
	if source.Group = o.Group; o.Group == "" || o.Receipt == "" {
		return errMalformed(`a commit needs a "group" and a "receipt"`)
	}
	if err := source.Validate(); err != nil {
		return err
	}
	return c.runIdempotent(func() error {
		c.status = http.StatusNoContent
		return c.runWithParams(source.CommitSQL(), o.Receipt)
	})
}

func (c *call) runWithParams(sql string, params ...any) error {
	return c.session().Query(c.ctx, sql, string(new(buffer).writeJSON(params).b), session.Discard{})
}

type publication struct {
	Messages list[message] `json:"messages"`
}

type message struct {
	Key     *string         `json:"key"`
	Payload json.RawMessage `json:"payload"`
}

// text returns the payload to publish, which is the JSON text of anything other than a string.
func (m *message) text() string {
	var s string
	if m.Payload[0] != '"' || json.Unmarshal(m.Payload, &s) != nil {
		return string(m.Payload)
	}
	return s
}

// servePublish publishes messages in one transaction.
func (c *call) servePublish(source subscription.Source) error {
	var p publication
	if err := c.decodeBody(&p); err != nil {
		return err
	}
	if err := source.Validate(); err != nil {
		return err
	}
	if len(p.Messages) == 0 {
		return errMalformed(`the request needs at least one of "messages"`)
	}
	publish := func() error {
		for i, m := range p.Messages {
			if m.Payload == nil {
				return &atIndex{errMalformed(`a message needs a "payload"`), i}
			}
			if err := c.runWithParams(source.PublishSQL(), m.Key, m.text()); err != nil {
				return &atIndex{err, i}
			}
		}
		c.out.writeRaw(`{"published":`).writeRaw(strconv.Itoa(len(p.Messages))).writeRaw("}")
		return nil
	}
	return c.runWithRetry(func() error {
		if len(p.Messages) == 1 {
			return publish()
		}
		return c.session().Atomically(c.ctx, publish)
	})
}
