package command

import (
	"fmt"
	"strconv"
	"strings"

	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/object"
)

// Consuming has the effect Alters, not Grows, because a full disk must not prevent workers from
// draining a queue. See mayConsume.
func init() {
	registerCommands("stream", []Spec{
		{Name: "xgroup", Arity: -2, Subcommands: xgroupArities, Does: Alters | Signals, Keys: KeySpec{First: 2, Last: 2, Step: 1}, Run: xgroup,
			Summary: "Creates, moves and removes the groups of a stream, and their consumers."},
		{Name: "xack", Arity: -4, Does: Alters, Keys: oneKey, Run: xack, Summary: "Acknowledges pending entries of a consumer group."},
		{Name: "xpending", Arity: -3, Does: Reads, Keys: oneKey, Run: xpending, Summary: "Lists the entries that were delivered but not acknowledged."},
	})
}

func noKeyOrGroup(key, group []byte) string {
	return fmt.Sprintf("NOGROUP No such key '%s' or consumer group '%s'", upToZero(key), upToZero(group))
}

func noGroup(key, group []byte) string {
	return fmt.Sprintf("NOGROUP No such consumer group '%s' for key name '%s'", upToZero(group), upToZero(key))
}

// groupName checks the length of a group or consumer name.
func (c *Call) groupName(name []byte) bool {
	if len(name) > object.MaxGroupName {
		c.Error(fmt.Sprintf("ERR the name of a group or a consumer may have at most %d bytes", object.MaxGroupName))
	}
	return len(name) <= object.MaxGroupName
}

// streamGroup returns the stream named by argument 1 and the consumer group named by argument 2.
func (c *Call) streamGroup() (s *object.Stream, g *object.Group, ok bool) {
	if s, ok = lookupItems[*object.Stream](c, c.Args[1]); s != nil {
		g = s.Group(c.Args[2])
	}
	if ok && g == nil {
		c.Error(noKeyOrGroup(c.Args[1], c.Args[2]))
	}
	return s, g, g != nil
}

// mayConsume reports whether a consumer exists in the group or may be created. A new worker must be
// able to drain a full stream, so consumers may use up to a quarter of the size limit even when the
// stream or the disk is full.
func (c *Call) mayConsume(s *object.Stream, g *object.Group, name []byte) bool {
	most := c.DB.Largest()
	if int64(s.ConsumersSize()) > most/4 && g.Consumer(name) == nil && (int64(s.Size()) > most || c.DB.Space() != nil) {
		c.Error("OOM the stream or the disk is full, and there is no room for more consumers: remove some with XGROUP DELCONSUMER")
		return false
	}
	return c.groupName(name)
}

// seeConsumer returns a consumer, creating it if necessary. The caller must call DB.Changed
// afterwards.
func (c *Call) seeConsumer(key []byte, g *object.Group, name []byte) *object.Consumer {
	consumer, created := g.See(name, c.DB.Now())
	if created {
		c.DB.Notify(keyspace.StreamEvents, "xgroup-createconsumer", key)
	}
	return consumer
}

func (c *Call) streamSubcommandSyntax() {
	c.Error(fmt.Sprintf("ERR unknown subcommand or wrong number of arguments for '%s'. Try %s HELP.", c.Args[1], strings.ToUpper(c.spec.Name)))
}

var xgroupArities = map[string]int{"create": -5, "setid": -5, "destroy": 4, "createconsumer": 5, "delconsumer": 5, "help": 2}

func xgroup(c *Call) {
	sub := strings.ToLower(string(c.Args[1]))
	if sub == "help" {
		c.Array(1)
		c.Status("XGROUP CREATE key group id|$ [MKSTREAM] [ENTRIESREAD n] | SETID key group id|$ [ENTRIESREAD n] | DESTROY key group" +
			" | CREATECONSUMER key group consumer | DELCONSUMER key group consumer")
		return
	}
	key := c.Args[2]
	read, makes, ok := xgroupOptions(c, sub)
	if !ok {
		return
	}
	s, ok := lookupItems[*object.Stream](c, key)
	var g *object.Group
	if s != nil {
		g = s.Group(c.Args[3])
	}
	switch {
	case !ok:
	case s == nil && !makes:
		c.Error("ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the MKSTREAM option to create an empty stream automatically.")
	case sub == "create":
		xgroupCreate(c, s, read)
	case g == nil && sub == "destroy":
		c.Int(0)
	case g == nil:
		c.Error(noGroup(key, c.Args[3]))
	case sub == "setid":
		xgroupSetID(c, s, g, read)
	case sub == "createconsumer":
		xgroupCreateConsumer(c, s, g)
	case !c.requireEffects(Removes, key):
	case sub == "delconsumer":
		xgroupDeleteConsumer(c, s, g)
	default:
		g.Destroy()
		c.recordChange(key, s, keyspace.StreamEvents, "xgroup-destroy")
		c.Int(1)
	}
}

func xgroupOptions(c *Call, sub string) (read int64, makes, ok bool) {
	read, ok = object.UnknownRead, true
	for i := 5; ok && i < len(c.Args); i++ {
		switch {
		case sub == "create" && Is(c.Args[i], "mkstream"):
			makes = true
		case Is(c.Args[i], "entriesread") && i+1 < len(c.Args):
			i++
			if read, ok = c.parseIntArg(i); ok && read < object.UnknownRead {
				c.Error("ERR value for ENTRIESREAD must be positive or -1")
				ok = false
			}
		default:
			c.streamSubcommandSyntax()
			ok = false
		}
	}
	return read, makes, ok
}

// xgroupCreate also creates the stream if s is nil.
func xgroupCreate(c *Call, s *object.Stream, read int64) {
	key, name := c.Args[2], c.Args[3]
	if len(c.Args) > 8 {
		c.streamSubcommandSyntax()
		return
	}
	last, ok := object.StreamID{}, true
	if !Is(c.Args[4], "$") {
		last, ok = c.streamID(c.Args[4], 0)
	} else if s != nil {
		last = s.Head().Last
	}
	switch {
	case !ok:
	case s != nil && s.Group(name) != nil:
		c.Error("BUSYGROUP Consumer Group name already exists")
	case c.groupName(name) && c.requireEffects(Grows, key):
		if s == nil {
			s = createItems[*object.Stream](c, key, object.KindStream)
		}
		s.CreateGroup(name, last, read)
		c.recordChange(key, s, keyspace.StreamEvents, "xgroup-create")
		c.OK()
	}
}

func xgroupSetID(c *Call, s *object.Stream, g *object.Group, read int64) {
	if len(c.Args) > 7 {
		c.streamSubcommandSyntax()
		return
	}
	last, ok := s.Head().Last, true
	if !Is(c.Args[4], "$") {
		last, ok = c.streamPlace(c.Args[4], 0)
	}
	if ok {
		g.Move(last, read)
		c.recordChange(c.Args[2], s, keyspace.StreamEvents, "xgroup-setid")
		c.OK()
	}
}

func xgroupCreateConsumer(c *Call, s *object.Stream, g *object.Group) {
	if key, name := c.Args[2], c.Args[4]; g.Consumer(name) != nil {
		c.Int(0)
	} else if c.mayConsume(s, g, name) {
		c.seeConsumer(key, g, name)
		c.DB.Changed(key)
		c.Int(1)
	}
}

func xgroupDeleteConsumer(c *Call, s *object.Stream, g *object.Group) {
	consumer := g.Consumer(c.Args[4])
	if consumer == nil {
		c.Int(0)
		return
	}
	c.Count(consumer.Len())
	g.RemoveConsumer(consumer)
	c.recordChange(c.Args[2], s, keyspace.StreamEvents, "xgroup-delconsumer")
}

func xack(c *Call) {
	s, ok := lookupItems[*object.Stream](c, c.Args[1])
	var g *object.Group
	if s != nil {
		g = s.Group(c.Args[2])
	}
	if ok && g == nil {
		c.Int(0)
	}
	if g == nil || !c.streamIDs(c.Args[3:]) {
		return
	}
	before := g.Len()
	for _, arg := range c.Args[3:] {
		id, _ := parseStreamID(arg, 0)
		if p, _ := g.Find(id); p != nil {
			g.Acknowledge(p)
		}
	}
	if g.Len() < before {
		c.DB.Changed(c.Args[1])
	}
	c.Count(before - g.Len())
}

func xpending(c *Call) {
	rest, minIdle, ok := c.Args[3:], int64(0), true
	if len(rest) == 0 {
		xpendingSummary(c)
		return
	}
	if len(rest) >= 3 && len(rest) <= 6 && Is(rest[0], "idle") {
		if minIdle, ok = c.parseIntArg(4); !ok {
			return
		}
		rest = rest[2:]
	}
	if len(rest) < 3 || len(rest) > 6 {
		c.Error(errSyntax)
		return
	}
	count, ok := c.parseIntArg(len(c.Args) - len(rest) + 2)
	if !ok {
		return
	}
	first, last, ok := c.streamInterval(rest[0], rest[1])
	if !ok {
		return
	}
	switch _, g, ok := c.streamGroup(); {
	case !ok:
	case len(rest) == 3:
		c.replyPending(&g.PendingList, first, last, count, minIdle)
	case g.Consumer(rest[3]) == nil:
		c.Array(0)
	default:
		c.replyPending(&g.Consumer(rest[3]).PendingList, first, last, count, minIdle)
	}
}

// idleMillis returns the milliseconds since a time, but never a negative number, because the time may
// come from another leader's clock.
func (c *Call) idleMillis(since int64) int64 { return max(c.DB.Now()-since, 0) }

func (c *Call) replyPending(list *object.PendingList, first, last object.StreamID, count, minIdle int64) {
	at, n := len(c.Buf), 0
	for p := range list.From(first) {
		if int64(n) >= count || last.Less(p.ID) {
			break
		}
		if idle := c.idleMillis(p.Delivered); idle >= minIdle {
			c.Array(4)
			c.replyID(p.ID)
			c.String(p.Consumer.Name)
			c.Int(idle)
			c.Int(p.Deliveries)
			n++
		}
	}
	c.ArrayAt(at, n)
}

func xpendingSummary(c *Call) {
	_, g, ok := c.streamGroup()
	if !ok {
		return
	}
	c.Array(4)
	if c.Count(g.Len()); g.Len() == 0 {
		c.Null()
		c.Null()
		c.NullArray()
		return
	}
	c.replyID(g.At(0).ID)
	c.replyID(g.At(g.Len() - 1).ID)
	at, n := len(c.Buf), 0
	for consumer := range g.Consumers {
		if consumer.Len() > 0 {
			c.Array(2)
			c.String(consumer.Name)
			c.String(strconv.Itoa(consumer.Len()))
			n++
		}
	}
	c.ArrayAt(at, n)
}
