package client

import (
	"context"
	"errors"

	"nodedb.internal/client/protocol"
)

// maxNotifications is the number of unread notifications that a connection buffers. The connection
// fails if another one arrives.
const maxNotifications = 10_000

// Notification is a message sent by NOTIFY.
type Notification struct {
	PID              int
	Channel, Payload string
}

// Notification waits for the next notification on any channel that the session listens to. The
// connection stays open if ctx ends.
func (c *Conn) Notification(ctx context.Context) (Notification, error) {
	for len(c.notifications) == 0 {
		if err := c.readUnsolicitedFrame(ctx); err != nil {
			return Notification{}, err
		}
	}
	n := c.notifications[0]
	c.notifications = c.notifications[1:]
	return n, nil
}

// readUnsolicitedFrame reads a frame that is not a reply to a request.
func (c *Conn) readUnsolicitedFrame(ctx context.Context) error {
	if err := c.beginRequest(ctx, protocol.Notify); err != nil {
		return err
	}
	defer c.finish()
	// Peek until the whole frame has arrived, so that a cancellation leaves no partial frame.
	header, err := c.in.Peek(protocol.HeaderSize)
	if err == nil {
		_, size := protocol.Header(header)
		_, err = c.in.Peek(min(protocol.HeaderSize+size, bufferSize))
	}
	if err != nil && ctx.Err() != nil {
		return ctx.Err()
	}
	_, err = c.next()
	return err
}

func (c *Conn) queueNotification() error {
	if len(c.notifications) >= maxNotifications {
		return c.fail(errors.New("too many unread notifications"))
	}
	c.notifications = append(c.notifications, Notification{c.reply.PID, c.reply.Channel, c.reply.Payload})
	return nil
}
