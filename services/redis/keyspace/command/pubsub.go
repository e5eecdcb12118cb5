package command

import (
	"slices"
	"strings"

	"nodedb.internal/services/redis/keyspace"
)

func init() {
	registerCommands("pubsub", []Spec{
		{Name: "publish", Arity: 3, Does: Publishes | Signals, Run: publish, Summary: "Sends a message to the subscribers of a channel."},
		{Name: "spublish", Arity: 3, Does: Publishes | Signals, Run: publish, Summary: "Sends a message to the subscribers of a shard channel."},
		{Name: "pubsub", Arity: -2, Subcommands: pubsubArities, Does: Reads, Run: pubsub, Summary: "Reports channels and their subscriber counts."},
	})
}

func publish(c *Call) {
	if len(c.Args[1]) > keyspace.MaxKey {
		c.Error("ERR the name of the channel is too long")
		return
	}
	c.Count(c.DB.Publish(keyspace.Message{Sharded: c.spec.Name == "spublish", Channel: c.Args[1], Payload: c.Args[2]}))
}

var pubsubArities = map[string]int{"channels": -2, "shardchannels": -2, "numsub": -2, "shardnumsub": -2, "numpat": 2, "help": 2}

func pubsub(c *Call) {
	sub, kind := strings.ToLower(string(c.Args[1])), keyspace.Channel
	if strings.HasPrefix(sub, "shard") {
		kind = keyspace.ShardChannel
	}
	switch sub {
	case "channels", "shardchannels":
		if len(c.Args) > 3 {
			c.Error("ERR unknown subcommand or wrong number of arguments for '" + string(c.Args[1]) + "'. Try PUBSUB HELP.")
			return
		}
		var names []string
		for name := range c.countSubscribers(kind) {
			if len(c.Args) == 2 || matchPattern(c, c.Args[2], name) {
				names = append(names, name)
			}
		}
		slices.Sort(names)
		c.Array(len(names))
		for _, name := range names {
			c.String(name)
		}
	case "numsub", "shardnumsub":
		clients := c.countSubscribers(kind)
		c.Array(2 * len(c.Args[2:]))
		for _, name := range c.Args[2:] {
			c.Bulk(name)
			c.Count(clients[string(name)])
		}
	case "numpat":
		c.Count(len(c.countSubscribers(keyspace.Pattern)))
	case "help":
		c.Array(1)
		c.Status("PUBSUB CHANNELS [pattern] | NUMSUB [channel ...] | NUMPAT | SHARDCHANNELS [pattern] | SHARDNUMSUB [channel ...]")
	}
}

// countSubscribers returns the number of clients for each topic of a kind.
func (c *Call) countSubscribers(kind keyspace.TopicKind) map[string]int {
	clients := map[string]int{}
	for s := range c.DB.Subscriptions {
		if s.Kind == kind {
			clients[s.Name] += s.Clients
		}
	}
	return clients
}
