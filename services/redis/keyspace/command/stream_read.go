package command

import (
	"slices"

	"nodedb.internal/services/redis/keyspace/object"
)

func init() {
	keys := KeySpec{More: streamReadKeys}
	registerCommands("stream", []Spec{
		{Name: "xread", Arity: -4, Does: Reads | Blocks, Keys: keys, Run: xread, Ready: xreadReady,
			Summary: "Returns the stream entries after the given IDs, and optionally blocks."},
		{Name: "xreadgroup", Arity: -7, Does: Reads | Alters | Blocks, Keys: keys, Run: xread, Ready: xreadReady,
			Summary: "Delivers entries to a consumer of a group, and may wait for some."},
	})
}

// allReaders is the result of Spec.Ready when serving one reader does not take data from the
// others.
const allReaders = 1 << 30

// streamReadKeys skips options as parseStreamRead does, without validating their values.
func streamReadKeys(args [][]byte) [][]byte {
	for i := 1; i < len(args); i++ {
		switch word, rest := args[i], args[i+1:]; {
		case Is(word, "block"), Is(word, "count"):
			i++
		case Is(word, "group"):
			i += 2
		case Is(word, "streams") && len(rest)%2 == 0:
			return rest[:len(rest)/2]
		case !Is(word, "noack"):
			return nil
		}
	}
	return nil
}

// streamRead holds the parsed arguments of XREAD or XREADGROUP.
type streamRead struct {
	keys, ids       [][]byte
	count           int64 // 0 means no limit
	blocks          bool
	timeout         int64 // in milliseconds
	grouped, noAck  bool
	group, consumer []byte
}

// parseStreamRead returns an error reply, and no keys, for invalid arguments.
func parseStreamRead(args [][]byte) (r streamRead, problem string) {
	wantsGroup := Is(args[0], "xreadgroup")
	for i := 1; i < len(args); i++ {
		var ok bool
		switch word, left := args[i], len(args)-i-1; {
		case left > 0 && Is(word, "block"):
			i, r.blocks = i+1, true
			switch r.timeout, ok = parseInt(args[i]); {
			case !ok:
				return r, "ERR timeout is not an integer or out of range"
			case r.timeout < 0:
				return r, "ERR timeout is negative"
			}
		case left > 0 && Is(word, "count"):
			i++
			if r.count, ok = parseInt(args[i]); !ok {
				return r, errNotInteger
			}
		case left > 1 && Is(word, "group"):
			if !wantsGroup {
				return r, "ERR The GROUP option is only supported by XREADGROUP. You called XREAD instead."
			}
			i, r.grouped, r.group, r.consumer = i+2, true, args[i+1], args[i+2]
		case Is(word, "noack"):
			if r.noAck = true; !wantsGroup {
				return r, "ERR The NOACK option is only supported by XREADGROUP. You called XREAD instead."
			}
		case left == 0 || !Is(word, "streams"):
			return r, errSyntax
		case left%2 != 0:
			return r, "ERR Unbalanced XREAD list of streams: for each stream key an ID or '$' must be specified."
		case wantsGroup && !r.grouped:
			return r, "ERR Missing GROUP option for XREADGROUP"
		default:
			r.keys, r.ids = args[i+1:i+1+left/2], args[i+1+left/2:]
			return r, ""
		}
	}
	return r, errSyntax
}

// streamSource is one of the streams that a command reads.
type streamSource struct {
	stream *object.Stream // nil if the key does not exist
	group  *object.Group
	// after is the ID after which entries are returned. For a group, MaxStreamID stands for ">", the
	// undelivered entries.
	after object.StreamID
}

// resolveSource resolves key i and its ID.
func (r *streamRead) resolveSource(c *Call, i int) (s streamSource, ok bool) {
	if s.stream, ok = lookupItems[*object.Stream](c, r.keys[i]); !ok {
		return s, false
	}
	if r.grouped && s.stream != nil {
		s.group = s.stream.Group(r.group)
	}
	switch id := string(r.ids[i]); {
	case r.grouped && s.group == nil:
		c.Error(noKeyOrGroup(r.keys[i], r.group) + " in XREADGROUP with GROUP option")
		return s, false
	case id == "$" && r.grouped:
		c.Error("ERR The $ ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by " +
			"specifying a proper ID, or use the > ID to get new messages. The $ ID would just return an empty result set.")
		return s, false
	case id == ">" && !r.grouped:
		c.Error("ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.")
		return s, false
	case id == ">":
		s.after = object.MaxStreamID
	case id != "$":
		s.after, ok = c.streamID(r.ids[i], 0)
	case s.stream != nil:
		s.after = s.stream.Head().Last
	}
	return s, ok
}

func (s streamSource) readsHistory() bool { return s.group != nil && s.after != object.MaxStreamID }

// countUnread returns the number of entries at the end of the stream that are new to the reader.
func (s streamSource) countUnread() int {
	switch {
	case s.stream == nil:
		return 0
	case s.group != nil:
		return s.stream.Len() - s.stream.After(s.group.Last)
	}
	return s.stream.Len() - s.stream.After(s.after)
}

func xread(c *Call) {
	r, problem := parseStreamRead(c.Args)
	if problem != "" {
		c.Error(problem)
		return
	}
	sources := make([]streamSource, 0, 4)
	for i := range r.keys {
		s, ok := r.resolveSource(c, i)
		if !ok {
			return
		}
		sources = append(sources, s)
	}
	for _, s := range sources {
		if r.grouped && !c.mayConsume(s.stream, s.group, r.consumer) {
			return
		}
	}
	at, served := len(c.Buf), 0
	for i, s := range sources {
		if !c.Full() && (s.readsHistory() || s.countUnread() > 0) && (served == 0 || c.InTime()) {
			r.writeStream(c, r.keys[i], s)
			served++
		}
	}
	if served > 0 {
		if c.ArrayAt(at, served); c.V3 {
			c.Buf[at] = '%' // a map counts pairs
		}
	} else if !r.blocks || !c.Block(timeoutFromMillis(r.timeout), r.argsForRetry(c.Args, sources)) {
		c.NullArray()
	}
}

// argsForRetry returns the command with each $ replaced by the stream's current last ID.
func (r *streamRead) argsForRetry(args [][]byte, sources []streamSource) [][]byte {
	args = slices.Clone(args)
	for i, ids := 0, args[len(args)-len(sources):]; i < len(ids); i++ {
		if Is(ids[i], "$") {
			ids[i] = sources[i].after.AppendText(nil)
		}
	}
	return args
}

// writeStream writes a key and its entries.
func (r *streamRead) writeStream(c *Call, key []byte, s streamSource) {
	if !c.V3 {
		c.Array(2)
	}
	c.Bulk(key)
	from := s.stream.Len() - s.countUnread()
	if s.group == nil {
		c.replyEntries(s.stream, from, s.stream.Len(), r.count, false)
		return
	}
	consumer := c.seeConsumer(key, s.group, r.consumer)
	if s.readsHistory() {
		r.redeliver(c, s, consumer)
	} else {
		r.deliver(c, s, consumer, from)
	}
	c.DB.Changed(key)
}

// deliver delivers entries to a consumer, starting at rank from.
func (r *streamRead) deliver(c *Call, s streamSource, to *object.Consumer, from int) {
	n, last, read := atMost(s.stream.Len()-from, r.count), s.group.Last, s.group.Read
	c.Array(n)
	for e := range s.stream.Range(from, from+n, false) {
		c.replyEntry(e)
		if last, read = e.ID, s.stream.ReadNext(read, e.ID); !r.noAck {
			s.group.Deliver(object.Pending{ID: e.ID, Consumer: to, Delivered: c.DB.Now(), Deliveries: 1})
		}
	}
	s.group.Move(last, read)
}

// redeliver delivers a consumer's pending entries again.
func (r *streamRead) redeliver(c *Call, s streamSource, to *object.Consumer) {
	_, from := to.Find(s.after.Next())
	n := atMost(to.Len()-from, r.count)
	c.Array(n)
	for i := range n {
		p := to.At(from + i)
		if e, _, found := s.stream.Find(p.ID); found {
			c.replyEntry(e)
			s.group.Deliver(object.Pending{ID: p.ID, Consumer: to, Delivered: c.DB.Now(), Deliveries: p.Deliveries + 1})
		} else {
			c.Array(2)
			c.replyID(p.ID)
			c.NullArray()
		}
	}
}

// awaitedStreams holds the arguments of a blocked read. They are parsed once, because Ready is
// called for each key.
type awaitedStreams struct {
	streamRead
	after map[string]object.StreamID // the smallest ID for each key; unused for a group read
}

func (w *Waiting) awaitedStreams() *awaitedStreams {
	if w.streams != nil {
		return w.streams
	}
	r := &awaitedStreams{after: map[string]object.StreamID{}}
	r.streamRead, _ = parseStreamRead(w.args)
	for i := 0; i < len(r.keys) && !r.grouped; i++ {
		id, _ := parseStreamID(r.ids[i], 0)
		if other, named := r.after[string(r.keys[i])]; !named || id.Less(other) {
			r.after[string(r.keys[i])] = id
		}
	}
	w.streams = r
	return r
}

func xreadReady(c *Call, key []byte) (ready int) {
	r := c.waiting.awaitedStreams()
	var s streamSource
	if o := c.DB.Get(key); o != nil {
		s.stream, _ = o.Items.(*object.Stream)
	}
	if !r.grouped {
		var named bool
		if s.after, named = r.after[string(key)]; named && s.countUnread() > 0 {
			return allReaders
		}
		return 0
	}
	if s.stream != nil {
		s.group = s.stream.Group(r.group)
	}
	if s.group == nil {
		return allReaders // every reader gets an error
	}
	if ready = s.countUnread(); ready == 0 {
		return 0
	}
	// Readers of other groups may wait for the same key, and each group gets every entry.
	if s.stream.GroupCount() > 1 {
		return allReaders
	}
	return ready
}
