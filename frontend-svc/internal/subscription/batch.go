package subscription

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/sql/value"
)

// Batch is the result of one read.
type Batch struct {
	Events []Event
	// Position is where a new reader would continue after this batch. It is empty for a consumer group.
	Position string
	// Receipt commits the events of a consumer group.
	Receipt string
	// CaughtUp is set if there were no further events. Ready is set in the first such batch of a reader.
	CaughtUp, Ready bool
}

// Event is a change or a message.
type Event struct {
	Position string
	// JSON is an object on one line, with a field for each column of the statement that read the event.
	JSON string
}

// encoder is the sink that converts the rows of one read to events.
type encoder struct {
	env *value.Env
	// fits reports whether the batch may grow to the given size by adding its nth event.
	fits func(bytes, n int) bool

	fields              []string // for each column, the text that precedes its value
	position, partition int      // column indexes, or -1
	text                []byte   // the position and the JSON of each event
	ends                []eventEnd
	partitions          uint64 // a bit for each partition that has an event
	refused             int    // the size that did not fit, or 0
}

// eventEnd holds the offsets in encoder.text at which the parts of an event end.
type eventEnd struct{ position, json int }

var errNotEvents = dberr.New(dberr.Internal, "the statement of a subscription did not return events")

// Columns prepares the names of the fields.
func (e *encoder) Columns(cols []rpcclient.Column) error {
	e.position, e.partition, e.fields = -1, -1, make([]string, len(cols))
	separator := byte('{')
	for i, c := range cols {
		e.fields[i] = string(append(value.AppendJSONString([]byte{separator}, c.Name), ':'))
		separator = ','
		switch c.Name {
		case "position":
			e.position = i
		case "partition":
			e.partition = i
		}
	}
	if e.position < 0 {
		return errNotEvents
	}
	return nil
}

// Batch encodes rows until one does not fit.
func (e *encoder) Batch(b *value.Batch) (err error) {
	for row := 0; row < b.Len() && e.refused == 0; row++ {
		text := append(e.text, b.Cols[e.position].At(row).Str()...)
		position := len(text)
		for i, field := range e.fields {
			if text, err = value.AppendJSONText(append(text, field...), b.Cols[i].At(row), e.env); err != nil {
				return err
			}
		}
		if text = append(text, '}'); !e.fits(len(text), len(e.ends)+1) {
			e.refused = len(text)
			break
		}
		e.text, e.ends = text, append(e.ends, eventEnd{position, len(text)})
		if e.partition >= 0 {
			e.partitions |= 1 << uint64(b.Cols[e.partition].At(row).Int())
		}
	}
	if e.refused > 0 {
		return rpcclient.ErrEnough
	}
	return nil
}

// CopyOut fails, because no subscription runs COPY.
func (e *encoder) CopyOut(int, bool) error { return errNotEvents }

// CopyOutData fails for the same reason as CopyOut.
func (e *encoder) CopyOutData([]byte) error { return errNotEvents }

// events returns the encoded events, which share one string.
func (e *encoder) events() []Event {
	text, start := string(e.text), 0
	all := make([]Event, len(e.ends))
	for i, end := range e.ends {
		all[i] = Event{Position: text[start:end.position], JSON: text[end.position:end.json]}
		start = end.json
	}
	return all
}
