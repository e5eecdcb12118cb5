package web

import (
	"encoding/json"
	"strconv"

	"nodedb.internal/frontend-svc/internal/subscription"
)

// subscriptionRequest holds the parameters of the WebSocket method subscribe.
type subscriptionRequest struct {
	Schema      string          `json:"schema"`
	Stream      string          `json:"stream"`
	Topic       string          `json:"topic"`
	SQL         string          `json:"sql"`
	Params      json.RawMessage `json:"params"`
	Acknowledge bool            `json:"acknowledge"`
	readOptions
}

// subscribed holds the parameters of the methods ack and unsubscribe.
type subscribed struct {
	Subscription int `json:"subscription"`
}

func (s *socket) subscribe(p *subscriptionRequest, out *buffer) error {
	source := p.applyTo(subscription.Source{Schema: p.Schema, Stream: p.Stream, Topic: p.Topic})
	if p.SQL != "" || p.Params != nil {
		source.Live = &subscription.Statement{SQL: p.SQL}
	}
	if params := string(p.Params); source.Live != nil && params != "null" && params != "[]" {
		source.Live.Arguments = params
	}
	mode := subscription.Continuous
	if p.Acknowledge {
		mode = subscription.Acknowledged
	}
	id, err := s.sess.Subscribe(s.ctx, source, mode)
	out.writeRaw(`"subscription":`).writeRaw(strconv.Itoa(id))
	return err
}

func (s *socket) unsubscribe(p *subscribed, _ *buffer) error {
	s.sess.Unsubscribe(p.Subscription)
	return nil
}

// sendEvents sends a message of a subscription as a JSON-RPC notification.
func (s *socket) sendEvents(d *subscription.Delivery) error {
	if d.Mode == subscription.Notifying {
		return s.conn.SendAsNotifications(d, s.sendChannelNotification)
	}
	out := s.newBuffer()
	defer out.free()
	out.writeRaw(`{"jsonrpc":"2.0","method":"events","params":{"subscription":`).writeRaw(strconv.Itoa(d.Subscription))
	if d.Err != nil {
		out.writeRaw(`,"error":`).writeJSON(s.toProblem(d.Err))
	} else {
		out.writeComma().writeBatch(d.Batch)
	}
	return s.write(out.writeRaw("}}"))
}
