package command

import (
	"strings"

	"nodedb.internal/services/redis/keyspace/object"
)

func init() {
	registerCommands("stream", []Spec{
		{Name: "xinfo", Arity: -2, Subcommands: xinfoArities, Does: Reads, Keys: KeySpec{First: 2, Last: 2, Step: 1}, Run: xinfo,
			Summary: "Describes a stream, its groups, or the consumers of one."},
	})
}

var xinfoArities = map[string]int{"stream": -3, "groups": 3, "consumers": 4, "help": 2}

func xinfo(c *Call) {
	sub := strings.ToLower(string(c.Args[1]))
	if sub == "help" {
		c.Array(1)
		c.Status("XINFO STREAM key [FULL [COUNT n]] | GROUPS key | CONSUMERS key group")
		return
	}
	switch s, ok := lookupItems[*object.Stream](c, c.Args[2]); {
	case !ok:
	case s == nil:
		c.Error(errNoSuchKey)
	case sub == "groups":
		xinfoGroups(c, s)
	case sub == "consumers":
		xinfoConsumers(c, s.Group(c.Args[3]))
	case len(c.Args) == 3:
		xinfoStream(c, s)
	case !Is(c.Args[3], "full"):
		c.streamSubcommandSyntax()
	case len(c.Args) == 4:
		xinfoFull(c, s, -1)
	case len(c.Args) != 6 || !Is(c.Args[4], "count"):
		c.streamSubcommandSyntax()
	default:
		if count, ok := c.parseIntArg(5); ok {
			xinfoFull(c, s, count)
		}
	}
}

// writeFieldName writes the name of a map entry. The caller writes the value.
func (c *Call) writeFieldName(name string) *Call {
	c.String(name)
	return c
}

func xinfoGroups(c *Call, s *object.Stream) {
	c.Array(s.GroupCount())
	for g := range s.Groups {
		c.Map(6)
		c.writeFieldName("name").String(g.Name)
		c.writeFieldName("consumers").Count(g.ConsumerCount())
		c.writeFieldName("pending").Count(g.Len())
		xinfoProgress(c, g)
	}
}

// xinfoProgress writes three map entries.
func xinfoProgress(c *Call, g *object.Group) {
	c.writeFieldName("last-delivered-id").replyID(g.Last)
	if c.writeFieldName("entries-read"); g.Read == object.UnknownRead {
		c.Null()
	} else {
		c.Int(g.Read)
	}
	if lag, known := g.Lag(); known {
		c.writeFieldName("lag").Int(lag)
	} else {
		c.writeFieldName("lag").Null()
	}
}

func xinfoConsumers(c *Call, g *object.Group) {
	if g == nil {
		c.Error(noGroup(c.Args[2], c.Args[3]))
		return
	}
	c.Array(g.ConsumerCount())
	for consumer := range g.Consumers {
		c.Map(3)
		c.writeFieldName("name").String(consumer.Name)
		c.writeFieldName("pending").Count(consumer.Len())
		c.writeFieldName("idle").Int(c.idleMillis(consumer.Seen))
	}
}

// xinfoHead writes seven map entries. There is no radix tree, but clients require its statistics.
func xinfoHead(c *Call, s *object.Stream) {
	steps := (s.Len() + trimStep - 1) / trimStep
	c.writeFieldName("length").Count(s.Len())
	c.writeFieldName("radix-tree-keys").Count(steps)
	c.writeFieldName("radix-tree-nodes").Count(steps + 1)
	c.writeFieldName("last-generated-id").replyID(s.Head().Last)
	c.writeFieldName("max-deleted-entry-id").replyID(s.Head().MaxDeleted)
	c.writeFieldName("entries-added").Int(s.Head().Added)
	c.writeFieldName("recorded-first-entry-id").replyID(s.First())
}

func xinfoStream(c *Call, s *object.Stream) {
	c.Map(10)
	xinfoHead(c, s)
	c.writeFieldName("groups").Count(s.GroupCount())
	if s.Len() == 0 {
		c.writeFieldName("first-entry").Null()
		c.writeFieldName("last-entry").Null()
		return
	}
	c.writeFieldName("first-entry").replyEntry(s.At(0))
	c.writeFieldName("last-entry").replyEntry(s.At(s.Len() - 1))
}

// xinfoFull shows count entries of each list, or all entries if count is 0.
func xinfoFull(c *Call, s *object.Stream, count int64) {
	if count < 0 {
		count = 10
	}
	c.Map(9)
	xinfoHead(c, s)
	c.writeFieldName("entries").replyEntries(s, 0, s.Len(), count, false)
	c.writeFieldName("groups").Array(s.GroupCount())
	for g := range s.Groups {
		c.Map(7)
		c.writeFieldName("name").String(g.Name)
		xinfoProgress(c, g)
		xinfoPending(c, &g.PendingList, count, true)
		c.writeFieldName("consumers").Array(g.ConsumerCount())
		for consumer := range g.Consumers {
			c.Map(4)
			c.writeFieldName("name").String(consumer.Name)
			c.writeFieldName("seen-time").Int(consumer.Seen)
			xinfoPending(c, &consumer.PendingList, count, false)
		}
	}
}

// xinfoPending writes two map entries.
func xinfoPending(c *Call, list *object.PendingList, count int64, whose bool) {
	n := atMost(list.Len(), count)
	c.writeFieldName("pel-count").Count(list.Len())
	c.writeFieldName("pending").Array(n)
	for i := range n {
		p := list.At(i)
		if whose {
			c.Array(4)
			c.replyID(p.ID)
			c.String(p.Consumer.Name)
		} else {
			c.Array(3)
			c.replyID(p.ID)
		}
		c.Int(p.Delivered)
		c.Int(p.Deliveries)
	}
}
