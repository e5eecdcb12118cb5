package command

import (
	"bytes"
	"math"
	"strconv"

	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/object"
)

func init() {
	registerCommands("stream", []Spec{
		{Name: "xadd", Arity: -5, Does: Grows | Signals, Keys: oneKey, Run: xadd, Summary: "Adds an entry to a stream, and optionally trims the stream."},
		{Name: "xlen", Arity: 2, Does: Reads, Keys: oneKey, Run: xlen, Summary: "Counts the entries of a stream."},
		{Name: "xrange", Arity: -4, Does: Reads, Keys: oneKey, Run: func(c *Call) { xrange(c, false) }, Summary: "Returns the entries between two IDs."},
		{Name: "xrevrange", Arity: -4, Does: Reads, Keys: oneKey, Run: func(c *Call) { xrange(c, true) }, Summary: "Returns the entries between two IDs, newest first."},
		{Name: "xdel", Arity: -3, Does: Removes, Keys: oneKey, Run: xdel, Summary: "Removes entries by their IDs."},
		{Name: "xtrim", Arity: -4, Does: Removes, Keys: oneKey, Run: xtrim, Summary: "Removes the oldest entries of a stream."},
		{Name: "xsetid", Arity: -3, Does: Alters, Keys: oneKey, Run: xsetid, Summary: "Sets the last ID of a stream."},
	})
}

const (
	errStreamID = "ERR Invalid stream ID specified as stream command argument"

	// Approximate trimming removes entries in multiples of trimStep, and at most trimLimit entries
	// unless the command gives a LIMIT.
	trimStep  = 100
	trimLimit = 100 * trimStep
)

// requireEffects checks the privileges and space for additional effects on a key, which only some forms of
// the command have.
func (c *Call) requireEffects(e Effect, key []byte) bool {
	return c.requirePrivileges(e.RequiredPrivileges()) && (e&Grows == 0 || c.hasSpace() && c.mayGrow(c.DB.Get(key)))
}

// parseIDPart parses one half of an ID, as leniently as C's strtoull.
func parseIDPart(b []byte) (uint64, bool) {
	if n, ok := parseInt(b); ok {
		return uint64(n), n >= 0
	}
	b, negative := bytes.CutPrefix(bytes.TrimLeft(b, " \t\n\v\f\r"), []byte("-"))
	if !negative {
		b = bytes.TrimPrefix(b, []byte("+"))
	}
	n, err := strconv.ParseUint(string(b), 10, 64)
	if negative {
		n = -n
	}
	return n, err == nil
}

// parseStreamID parses an ID. seq is the default for a missing sequence number.
func parseStreamID(b []byte, seq uint64) (id object.StreamID, ok bool) {
	if len(b) > 127 {
		return id, false
	}
	ms, second, whole := bytes.Cut(b, []byte("-"))
	id.Seq = seq
	if id.MS, ok = parseIDPart(ms); ok && whole {
		id.Seq, ok = parseIDPart(second)
	}
	return id, ok
}

// streamID parses an argument as an ID.
func (c *Call) streamID(arg []byte, seq uint64) (id object.StreamID, ok bool) {
	if id, ok = parseStreamID(arg, seq); !ok {
		c.Error(errStreamID)
	}
	return id, ok
}

// streamIDs reports whether all arguments are valid IDs.
func (c *Call) streamIDs(args [][]byte) bool {
	for _, arg := range args {
		if _, ok := c.streamID(arg, 0); !ok {
			return false
		}
	}
	return true
}

// streamPlace is like streamID, but also accepts - and + for the smallest and largest ID.
func (c *Call) streamPlace(arg []byte, seq uint64) (id object.StreamID, ok bool) {
	switch string(arg) {
	case "-":
		return id, true
	case "+":
		return object.MaxStreamID, true
	}
	return c.streamID(arg, seq)
}

// streamStart returns the first ID of an interval.
func (c *Call) streamStart(arg []byte) (id object.StreamID, ok bool) {
	if len(arg) < 2 || arg[0] != '(' {
		return c.streamPlace(arg, 0)
	}
	if id, ok = c.streamID(arg[1:], 0); ok && id == object.MaxStreamID {
		c.Error("ERR invalid start ID for the interval")
		return id, false
	}
	return id.Next(), ok
}

// streamInterval returns the first and the last ID of an interval.
func (c *Call) streamInterval(start, end []byte) (first, last object.StreamID, ok bool) {
	if first, ok = c.streamStart(start); !ok {
		return first, last, false
	}
	if len(end) < 2 || end[0] != '(' {
		last, ok = c.streamPlace(end, math.MaxUint64)
		return first, last, ok
	}
	if last, ok = c.streamID(end[1:], math.MaxUint64); ok && last.IsZero() {
		c.Error("ERR invalid end ID for the interval")
		return first, last, false
	}
	return first, last.Previous(), ok
}

func (c *Call) replyID(id object.StreamID) {
	var buf [41]byte
	c.Bulk(id.AppendText(buf[:0]))
}

func (c *Call) replyEntry(e object.StreamEntry) {
	if c.Full() {
		return
	}
	c.Array(2)
	c.replyID(e.ID)
	c.Array(e.Len())
	for field := range e.Fields {
		c.Bulk(field)
	}
}

// replyEntries writes an array of the entries with ranks in [from, to), limited to count entries
// unless count is 0.
func (c *Call) replyEntries(s *object.Stream, from, to int, count int64, reverse bool) {
	n := atMost(max(to-from, 0), count)
	if reverse {
		from = to - n
	}
	c.Array(n)
	for e := range s.Range(from, from+n, reverse) {
		c.replyEntry(e)
	}
}

// atMost limits n to a COUNT option, where 0 means no limit.
func atMost(n int, count int64) int {
	if count > 0 && count < int64(n) {
		return int(count)
	}
	return n
}

// trimming holds the options that XADD and XTRIM share.
type trimming struct {
	byLength, byID bool
	length         int64
	id             object.StreamID
	roughly        bool
	limit          int64 // 0 means no limit
	limited        bool
}

// parseOption parses the option at argument i and returns the number of arguments consumed, or 0 if it
// is not a trimming option.
func (t *trimming) parseOption(c *Call, i int) (n int, ok bool) {
	word, left := c.Args[i], len(c.Args)-i-1
	if left > 0 && Is(word, "limit") {
		t.limited = true
		if t.limit, ok = c.parseIntArg(i + 1); ok && t.limit < 0 {
			c.Error("ERR The LIMIT argument must be >= 0.")
			return 0, false
		}
		return 2, ok
	}
	if left == 0 || !Is(word, "maxlen") && !Is(word, "minid") {
		return 0, true
	}
	if t.byLength || t.byID {
		c.Error("ERR syntax error, MAXLEN and MINID options at the same time are not compatible")
		return 0, false
	}
	if n = 2; left > 1 && (Is(c.Args[i+1], "~") || Is(c.Args[i+1], "=")) {
		n, t.roughly = 3, Is(c.Args[i+1], "~")
	}
	if t.byID = Is(word, "minid"); t.byID {
		t.id, ok = c.streamID(c.Args[i+n-1], 0)
		return n, ok
	}
	t.byLength = true
	if t.length, ok = c.parseIntArg(i + n - 1); ok && t.length < 0 {
		c.Error("ERR The MAXLEN argument must be >= 0.")
		return 0, false
	}
	return n, ok
}

// validateOptions validates the combination of options after parsing.
func (t *trimming) validateOptions(c *Call, required bool) bool {
	switch none := !t.byLength && !t.byID; {
	case none && t.limit != 0:
		c.Error("ERR syntax error, LIMIT cannot be used without specifying a trimming strategy")
	case none && required:
		c.Error("ERR syntax error, XTRIM must be called with a trimming strategy")
	case t.limited && !t.roughly:
		c.Error("ERR syntax error, LIMIT cannot be used without the special ~ option")
	default:
		return none || c.requireEffects(Removes, c.Args[1])
	}
	return false
}

// trim trims the stream and returns the number of entries removed.
func (t *trimming) trim(c *Call, s *object.Stream) (n int) {
	if t.byID {
		_, n, _ = s.Find(t.id)
	} else if t.byLength {
		n = int(max(int64(s.Len())-t.length, 0))
	}
	if t.roughly {
		if !t.limited {
			t.limit = trimLimit
		}
		if n = atMost(n, t.limit); n < s.Len() {
			n -= n % trimStep
		}
	}
	for range n {
		s.Remove(0)
	}
	if n > 0 {
		c.recordChange(c.Args[1], s, keyspace.StreamEvents, "xtrim")
	}
	return n
}

// wantedID is the ID argument of XADD, in which parts may be wildcards.
type wantedID struct {
	id            object.StreamID
	anyMS, anySeq bool
}

func (c *Call) wantedID(arg []byte) (w wantedID, ok bool) {
	if Is(arg, "*") {
		return wantedID{object.StreamID{MS: uint64(c.DB.Now())}, true, true}, true
	}
	if ms, cut := bytes.CutSuffix(arg, []byte("-*")); cut && bytes.IndexByte(ms, '-') < 0 {
		arg, w.anySeq = ms, true
	}
	w.id, ok = c.streamID(arg, 0)
	return w, ok
}

// nextAfter returns the ID for the entry that follows last, and false if no such ID matches w.
func (w wantedID) nextAfter(last object.StreamID) (object.StreamID, bool) {
	if last.Less(w.id) {
		return w.id, true
	}
	next := last.Next()
	return next, w.anyMS || w.anySeq && next.MS == w.id.MS
}

// xaddOptions parses the arguments of XADD, and returns its options, ID and fields.
func xaddOptions(c *Call) (t trimming, mustExist bool, w wantedID, fields [][]byte, ok bool) {
	for i, n := 2, 0; i < len(c.Args); i += max(n, 1) {
		if n, ok = t.parseOption(c, i); !ok {
			return t, false, w, nil, false
		}
		if Is(c.Args[i], "nomkstream") {
			mustExist = true
		} else if n == 0 {
			w, ok = c.wantedID(c.Args[i])
			fields = c.Args[i+1:]
			break
		}
	}
	switch {
	case !ok || !t.validateOptions(c, false):
	case len(fields) == 0 || len(fields)%2 != 0:
		c.Error(WrongArity("xadd"))
	case !w.anySeq && w.id.IsZero():
		c.Error("ERR The ID specified in XADD must be greater than 0-0")
	default:
		return t, mustExist, w, fields, true
	}
	return t, false, w, nil, false
}

func xadd(c *Call) {
	t, mustExist, wanted, fields, ok := xaddOptions(c)
	if !ok {
		return
	}
	key := c.Args[1]
	if o := c.DB.Get(key); c.atLimit(o) && o.Kind() == object.KindStream {
		s := o.Items.(*object.Stream)
		if _, ok := wanted.nextAfter(s.Head().Last); ok && s.Head().Last != object.MaxStreamID {
			t.trim(c, s) // otherwise a stream that is trimmed only by XADD would stay full
		}
	}
	s, ok := lookupItems[*object.Stream](c, key)
	switch {
	case !ok:
		return
	case s == nil && mustExist:
		c.Null()
		return
	case s == nil: // a new stream accepts any ID
		s = createItems[*object.Stream](c, key, object.KindStream)
	}
	switch id, ok := wanted.nextAfter(s.Head().Last); {
	case s.Head().Last == object.MaxStreamID:
		c.Error("ERR The stream has exhausted the last possible ID, unable to add more items")
	case !ok:
		c.Error("ERR The ID specified in XADD is equal or smaller than the target stream top item")
	default:
		s.Append(id, fields)
		c.recordChange(key, s, keyspace.StreamEvents, "xadd")
		t.trim(c, s)
		c.replyID(id)
	}
}

func xtrim(c *Call) {
	var t trimming
	for i := 2; i < len(c.Args); {
		n, ok := t.parseOption(c, i)
		if !ok {
			return
		}
		if i += n; n == 0 {
			c.Error(errSyntax)
			return
		}
	}
	if !t.validateOptions(c, true) {
		return
	}
	if s, ok := lookupItems[*object.Stream](c, c.Args[1]); s != nil {
		c.Count(t.trim(c, s))
	} else if ok {
		c.Int(0)
	}
}

func xlen(c *Call) {
	if s, ok := lookupItems[*object.Stream](c, c.Args[1]); s != nil {
		c.Count(s.Len())
	} else if ok {
		c.Int(0)
	}
}

func xrange(c *Call, reverse bool) {
	start, end := c.Args[2], c.Args[3]
	if reverse {
		start, end = end, start
	}
	first, last, ok := c.streamInterval(start, end)
	count := int64(math.MaxInt64)
	for i := 4; ok && i < len(c.Args); i += 2 {
		if !Is(c.Args[i], "count") || i+1 == len(c.Args) {
			c.Error(errSyntax)
			return
		}
		count, ok = c.parseIntArg(i + 1)
	}
	if !ok {
		return
	}
	switch s, ok := lookupItems[*object.Stream](c, c.Args[1]); {
	case !ok:
	case s == nil:
		c.Array(0)
	case count <= 0:
		c.NullArray()
	default:
		_, from, _ := s.Find(first)
		c.replyEntries(s, from, s.After(last), count, reverse)
	}
}

func xdel(c *Call) {
	s, ok := lookupItems[*object.Stream](c, c.Args[1])
	if ok && s == nil {
		c.Int(0)
	}
	if s == nil || !c.streamIDs(c.Args[2:]) {
		return
	}
	head, before := s.Head(), s.Len()
	for _, arg := range c.Args[2:] {
		id, _ := parseStreamID(arg, 0)
		if _, rank, found := s.Find(id); found {
			if s.Remove(rank); head.MaxDeleted.Less(id) {
				head.MaxDeleted = id
			}
		}
	}
	if s.Len() < before {
		s.SetHead(head)
		c.recordChange(c.Args[1], s, keyspace.StreamEvents, "xdel")
	}
	c.Count(before - s.Len())
}

// xsetidOptions returns the requested stream head. An Added of -1 and a MaxDeleted of 0-0 keep the
// current values.
func xsetidOptions(c *Call) (h object.StreamHead, ok bool) {
	h.Added = -1
	h.Last, ok = c.streamID(c.Args[2], 0)
	for i := 3; ok && i < len(c.Args); i += 2 {
		switch more := i+1 < len(c.Args); {
		case more && Is(c.Args[i], "entriesadded"):
			if h.Added, ok = c.parseIntArg(i + 1); ok && h.Added < 0 {
				c.Error("ERR entries_added must be positive")
				return h, false
			}
		case more && Is(c.Args[i], "maxdeletedid"):
			if h.MaxDeleted, ok = c.streamID(c.Args[i+1], 0); ok && h.Last.Less(h.MaxDeleted) {
				c.Error("ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id")
				return h, false
			}
		default:
			c.Error(errSyntax)
			return h, false
		}
	}
	return h, ok
}

func xsetid(c *Call) {
	h, ok := xsetidOptions(c)
	if !ok {
		return
	}
	switch s, ok := lookupItems[*object.Stream](c, c.Args[1]); {
	case !ok:
	case s == nil:
		c.Error(errNoSuchKey)
	case s.After(h.Last) < s.Len():
		c.Error("ERR The ID specified in XSETID is smaller than the target stream top item")
	case h.Added >= 0 && h.Added < int64(s.Len()):
		c.Error("ERR The entries_added specified in XSETID is smaller than the target stream length")
	default:
		if h.Added < 0 {
			h.Added = s.Head().Added
		}
		if h.MaxDeleted.IsZero() {
			h.MaxDeleted = s.Head().MaxDeleted
		}
		s.SetHead(h)
		c.recordChange(c.Args[1], s, keyspace.StreamEvents, "xsetid")
		c.OK()
	}
}
