package resp

import (
	"strings"

	"nodedb.internal/services/redis/keyspace/command"
)

// localCommand is a command or subcommand that the listener handles itself.
type localCommand struct {
	name  string // lower case, for example "client|list"
	arity int    // as in command.Spec
	is    trait
	// run executes the command and writes its replies. For a command with subcommands, run handles
	// only the form without a subcommand. A command with neither run nor subcommands is passed
	// through translate and sent to a shard.
	run     func(c *conn, args [][]byte)
	summary string

	group string
	subs  []*localCommand
}

type trait uint8

const (
	public          trait = 1 << iota // allowed before login
	whileSubscribed                   // allowed for a subscribed RESP2 client
	notQueued                         // runs immediately inside MULTI
	notInMulti                        // rejected inside MULTI
)

var localCommands = map[string]*localCommand{}

// The table is filled in init to avoid an initialization cycle, because COMMAND is in the table and
// also reads it.
func init() {
	for group, table := range map[string][]localCommand{
		"connection": connectionCommands, "transactions": transactionCommands, "pubsub": pubsubCommands,
		"scripting": scriptCommands, "server": serverCommands(),
	} {
		for i := range table {
			o := &table[i]
			o.group, localCommands[o.name] = group, o
			if parent, _, ok := strings.Cut(o.name, "|"); ok {
				localCommands[parent].subs = append(localCommands[parent].subs, o)
			}
		}
	}
}

func newLocalCommand(name string, arity int, is trait, run func(*conn, [][]byte), summary string) localCommand {
	return localCommand{name: name, arity: arity, is: is, run: run, summary: summary}
}

var connectionCommands = []localCommand{
	newLocalCommand("auth", -2, public|notInMulti, (*conn).auth, "Logs in with a password, an API key or a JWT."),
	newLocalCommand("hello", -1, public|notInMulti, (*conn).hello, "Chooses the protocol, and may log in."),
	newLocalCommand("reset", 1, public|whileSubscribed|notQueued, (*conn).reset, "Resets the connection to its initial state."),
	newLocalCommand("quit", -1, public|whileSubscribed|notQueued, (*conn).quit, "Closes the connection."),
	newLocalCommand("ping", -1, whileSubscribed, (*conn).ping, "Answers PONG, or with its argument."),
	newLocalCommand("echo", 2, 0, func(c *conn, args [][]byte) { c.w.Bulk(args[1]) }, "Answers with its argument."),
	newLocalCommand("select", 2, 0, (*conn).selectDB, "Chooses a database by its number, or any keyspace by its name."),
	newLocalCommand("client", -2, 0, nil, "Inspects and manages connections."),
	newLocalCommand("client|id", 2, 0, func(c *conn, _ [][]byte) { c.w.Int(int64(c.PID)) }, "Returns the process ID of the session."),
	newLocalCommand("client|setname", 3, 0, (*conn).setName, "Names the connection."),
	newLocalCommand("client|getname", 2, 0, (*conn).getName, "Returns the name of the connection."),
	newLocalCommand("client|setinfo", 4, 0, (*conn).setInfo, "Says which library the client uses."),
	newLocalCommand("client|info", 2, 0, (*conn).clientInfo, "Describes the connection."),
	newLocalCommand("client|list", -2, 0, (*conn).clientList, "Describes the connections of this frontend."),
	newLocalCommand("client|kill", -3, notInMulti, (*conn).clientKill, "Closes connections of this frontend."),
	newLocalCommand("client|no-evict", 3, 0, (*conn).onOrOff, "Changes nothing."),
	newLocalCommand("client|reply", 3, notInMulti, (*conn).clientReply, "Turns replies off or on."),
}

var transactionCommands = []localCommand{
	newLocalCommand("multi", 1, notQueued, (*conn).multi, "Begins a transaction."),
	newLocalCommand("exec", 1, notQueued, (*conn).exec, "Executes the queued commands atomically."),
	newLocalCommand("discard", 1, notQueued, (*conn).discard, "Discards the queued commands."),
	newLocalCommand("watch", -2, notQueued, (*conn).watchKeys, "Aborts the next EXEC if one of the keys changes."),
	newLocalCommand("unwatch", 1, 0, (*conn).unwatch, "Stops watching all keys."),
}

var pubsubCommands = []localCommand{
	newLocalCommand("subscribe", -2, whileSubscribed|notInMulti, (*conn).subscribe, "Listens to channels."),
	newLocalCommand("psubscribe", -2, whileSubscribed|notInMulti, (*conn).subscribe, "Listens to the channels that match patterns."),
	newLocalCommand("ssubscribe", -2, whileSubscribed|notInMulti, (*conn).subscribe, "Listens to channels of SPUBLISH."),
	newLocalCommand("unsubscribe", -1, whileSubscribed|notInMulti, (*conn).unsubscribe, "Ends SUBSCRIBE."),
	newLocalCommand("punsubscribe", -1, whileSubscribed|notInMulti, (*conn).unsubscribe, "Ends PSUBSCRIBE."),
	newLocalCommand("sunsubscribe", -1, whileSubscribed|notInMulti, (*conn).unsubscribe, "Ends SSUBSCRIBE."),
}

var scriptCommands = []localCommand{
	newLocalCommand("evalsha", -3, 0, nil, "Runs the script that has a digest."),
	newLocalCommand("evalsha_ro", -3, 0, nil, "Runs the script that has a digest, and lets it only read."),
	newLocalCommand("script", -2, 0, nil, "Manages the scripts that this frontend knows."),
	newLocalCommand("script|load", 3, 0, (*conn).scriptLoad, "Caches a script, and returns its digest."),
	newLocalCommand("script|exists", -3, 0, (*conn).scriptExists, "Checks which scripts are cached."),
	newLocalCommand("script|flush", -2, 0, (*conn).scriptFlush, "Removes all cached scripts."),
	newLocalCommand("script|kill", 2, 0, func(c *conn, _ [][]byte) { c.w.Error("NOTBUSY No scripts in execution right now.") },
		"Does nothing: a script that runs too long is undone."),
}

func serverCommands() []localCommand {
	ok := func(c *conn, _ [][]byte) { c.w.OK() }
	return []localCommand{
		newLocalCommand("flushall", -1, notInMulti, (*conn).flushAll, "Removes the keys of all numbered databases."),
		newLocalCommand("info", -1, 0, (*conn).info, "Describes the server."),
		newLocalCommand("role", 1, 0, (*conn).role, "Always reports the role master."),
		newLocalCommand("wait", 3, 0, (*conn).wait, "Returns how many more replicas have what was acknowledged."),
		newLocalCommand("save", 1, 0, ok, "Does nothing: what was acknowledged is on disk."),
		newLocalCommand("bgsave", -1, 0, ok, "Does nothing: what was acknowledged is on disk."),
		newLocalCommand("lastsave", 1, 0, (*conn).lastSave, "Returns the time: what was acknowledged is on disk."),
		newLocalCommand("slowlog", -2, 0, nil, "Is empty: no such log is kept."),
		newLocalCommand("slowlog|get", -2, 0, func(c *conn, _ [][]byte) { c.w.Array(0) }, "Returns no entries."),
		newLocalCommand("slowlog|len", 2, 0, func(c *conn, _ [][]byte) { c.w.Int(0) }, "Returns 0."),
		newLocalCommand("slowlog|reset", 2, 0, ok, "Does nothing."),
		newLocalCommand("config", -2, 0, nil, "Reads and changes settings."),
		newLocalCommand("config|get", -3, 0, (*conn).configGet, "Returns the settings that match patterns."),
		newLocalCommand("config|set", -4, notInMulti, (*conn).configSet, "Sets notify-keyspace-events."),
		newLocalCommand("command", -1, 0, (*conn).commandInfo, "Describes commands."),
		newLocalCommand("command|count", 2, 0, func(c *conn, _ [][]byte) { c.w.Count(len(described())) }, "Counts the commands."),
		newLocalCommand("command|list", -2, 0, (*conn).commandList, "Names the commands."),
		newLocalCommand("command|info", -2, 0, (*conn).commandInfo, "Returns arity, flags and keys of commands."),
		newLocalCommand("command|docs", -2, 0, (*conn).commandDocs, "Says what commands do."),
		newLocalCommand("command|getkeys", -4, 0, (*conn).commandKeys, "Returns the keys among the arguments of a command."),
		newLocalCommand("acl", -2, 0, nil, "Shows roles and their privileges."),
		newLocalCommand("acl|whoami", 2, 0, (*conn).whoAmI, "Returns the user's name."),
		newLocalCommand("acl|users", 2, 0, (*conn).aclUsers, "Names the users."),
		newLocalCommand("acl|list", 2, 0, (*conn).aclList, "Says what each user may do in this keyspace."),
		newLocalCommand("acl|getuser", 3, 0, (*conn).aclGetUser, "Says what a user may do in this keyspace."),
		newLocalCommand("acl|cat", -2, 0, (*conn).aclCat, "Names the categories, or the commands of one."),
	}
}

// absent maps unsupported Redis commands to error replies that suggest an alternative.
var absent = map[string]string{}

func init() {
	for advice, names := range map[string]string{
		"every frontend serves all keys; connect as to a single server":                         "cluster readonly readwrite asking sentinel",
		"NodeDB manages its own replication; use `nodedb import redis` to copy data from Redis": "replicaof slaveof sync psync replconf failover",
		"use EVAL and EVALSHA":                                                 "function fcall fcall_ro",
		"see pg_stat_activity and the metrics":                                 "monitor latency acl|log config|resetstat",
		"stop the process with SIGTERM":                                        "shutdown",
		"in SQL, use CREATE ROLE name LOGIN PASSWORD '...', ALTER ROLE, GRANT": "acl|setuser acl|load acl|save",
		"in SQL, use DROP ROLE":                                                "acl|deluser",
		"in SQL, use CREATE API KEY":                                           "acl|genpass",
		"disable client-side caching":                                          "client|tracking client|caching client|trackinginfo client|getredir",
		"": "module debug lolwut bgrewriteaof pfdebug pfselftest config|rewrite script|debug acl|dryrun " +
			"client|pause client|unpause client|unblock command|getkeysandflags",
	} {
		for name := range strings.FieldsSeq(names) {
			absent[name] = strings.TrimSuffix("ERR "+strings.ToUpper(strings.ReplaceAll(name, "|", " "))+" is not supported: "+advice, ": ")
		}
	}
	absent["cluster"] = "ERR This instance has cluster support disabled" // clients recognize this exact message
}

// appendLower appends name in lower case, truncated to a length that no command name exceeds.
func appendLower(dst, name []byte) []byte {
	for _, c := range name[:min(len(name), 24)] {
		switch {
		case c-'A' < 26:
			c += 'a' - 'A'
		case c == '|': // clients must not address a subcommand as "parent|sub"
			c = '?'
		}
		dst = append(dst, c)
	}
	return dst
}

// findLocalCommand returns the listener's command for args, or nil if args is the shard command spec. It
// returns an error reply for an unknown command or a wrong number of arguments.
func findLocalCommand(spec *command.Spec, args [][]byte) (o *localCommand, refusal string) {
	var buf [64]byte
	name := appendLower(buf[:0], args[0])
	if o = localCommands[string(name)]; o != nil && o.subs != nil && len(args) > 1 {
		if command.Is(args[1], "help") {
			return &localCommand{name: o.name + "|help", run: o.help}, ""
		}
		name, spec = appendLower(append(name, '|'), args[1]), nil
		if o = localCommands[string(name)]; o == nil && absent[string(name)] == "" {
			return nil, command.UnknownSubcommand(args)
		}
	}
	switch {
	case o != nil && !o.acceptsArgCount(len(args)):
		return o, command.WrongArity(o.name)
	case o != nil:
		return o, ""
	case spec != nil:
		return nil, spec.UsageError(args)
	case absent[string(name)] != "":
		return nil, absent[string(name)]
	}
	return nil, command.Unknown(args)
}

func (o *localCommand) acceptsArgCount(n int) bool {
	return n == o.arity || o.arity < 0 && n >= -o.arity
}

func (o *localCommand) help(c *conn, _ [][]byte) {
	c.w.Array(len(o.subs))
	for _, sub := range o.subs {
		c.w.Status(strings.ToUpper(strings.Replace(sub.name, "|", " ", 1)) + ": " + sub.summary)
	}
}
