package protocol

// Source describes what a subscription reads. It names a stream or a topic, unless the request's SQL is
// a LIVE SELECT.
type Source struct {
	Stream, Topic string
	// Group is a consumer group of the stream or topic.
	Group string
	// After is the position after which the subscription starts, or "now".
	After string
	// Snapshot makes a stream start with the current rows of its tables.
	Snapshot bool
	// Acknowledge makes the server wait for an Ack after each batch that has events. It is implied by Group.
	Acknowledge bool
}

func (s *Source) fields(c *codec) {
	c.stringField("stream", &s.Stream)
	c.stringField("topic", &s.Topic)
	c.stringField("group", &s.Group)
	c.stringField("after", &s.After)
	c.boolField("snapshot", &s.Snapshot)
	c.boolField("acknowledge", &s.Acknowledge)
}

// EventBatch is the content of an Events frame.
type EventBatch struct {
	// Events holds the text of one JSON object per event.
	Events []string
	// Position is where a new subscription would continue after this batch.
	Position string
	// CaughtUp is set if there were no further events when the batch was read.
	CaughtUp bool
}

func (b *EventBatch) fields(c *codec) {
	listField(c, "events", &b.Events, maxList, (*codec).text)
	c.stringField("position", &b.Position)
	c.boolField("caught_up", &b.CaughtUp)
}
