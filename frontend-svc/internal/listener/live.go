package listener

import (
	"nodedb.internal/frontend-svc/internal/session"
	"nodedb.internal/frontend-svc/internal/subscription"
	"nodedb.internal/services/sql/value"
)

// SendAsNotifications passes a message of a subscription.Notifying subscription to send, as one notification
// per event. The end of the initial rows and the error that ends the subscription are also notifications.
func (c *Conn) SendAsNotifications(d *subscription.Delivery, send func(session.Notification) error) error {
	channel := subscription.Channel(d.Subscription)
	notify := func(payload string) error {
		return send(session.Notification{PID: c.PID, Channel: channel, Payload: payload})
	}
	if d.Err != nil {
		c.Listener.Metrics.Failure(d.Err)
		e := ToClientError(d.Err)
		payload := value.AppendJSONString([]byte(`{"op":"error","sqlstate":"`+e.SQLState+`","message":`), e.Message)
		return notify(string(payload) + "}")
	}
	for _, e := range d.Batch.Events {
		if err := notify(e.JSON); err != nil {
			return err
		}
	}
	if d.Batch.Ready {
		return notify(`{"op":"ready"}`)
	}
	return nil
}
