package resp

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"

	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/command"
)

// described returns the specs of all commands by name, including the commands that the listener
// handles itself.
var described = sync.OnceValue(func() map[string]*command.Spec {
	all := map[string]*command.Spec{}
	for _, s := range command.All() {
		all[s.Name] = s
	}
	for name, o := range localCommands {
		if !strings.Contains(name, "|") {
			all[name] = o.spec()
		}
	}
	return all
})

// spec returns a Spec with the fields that COMMAND reports.
func (o *localCommand) spec() *command.Spec {
	s := &command.Spec{Name: o.name, Arity: o.arity, Group: o.group, Summary: o.summary}
	switch like := command.Lookup(evalNames[o.name]); {
	case like != nil:
		s.Does, s.Keys = like.Does, like.Keys
	case o.name == "watch":
		s.Keys = command.KeySpec{First: 1, Last: -1, Step: 1}
	case o.name == "flushall":
		s.Does = command.Flushes | command.Sweeps
	}
	return s
}

func subcommands(s *command.Spec) (subs []*command.Spec) {
	if o := localCommands[s.Name]; o != nil {
		for _, sub := range o.subs {
			subs = append(subs, sub.spec())
		}
	}
	return subs
}

// maxNamed limits how many commands one request can ask about, because descriptions are far longer
// than names.
const maxNamed = 4096

// specsNamed returns the specs of the named commands, with nil for unknown names. Without arguments it
// returns all commands.
func specsNamed(args [][]byte) (specs []*command.Spec) {
	if len(args) == 0 {
		return slices.SortedFunc(maps.Values(described()), func(a, b *command.Spec) int { return cmp.Compare(a.Name, b.Name) })
	}
	for _, arg := range args[:min(len(args), maxNamed)] {
		name := strings.ToLower(truncateArg(arg))
		s := described()[name]
		if o := localCommands[name]; s == nil && o != nil {
			s = o.spec()
		}
		specs = append(specs, s)
	}
	return specs
}

const changes = command.Grows | command.Alters | command.Removes | command.Flushes

// sortedTrueKeys returns the keys whose value is true, sorted.
func sortedTrueKeys(words map[string]bool) []string {
	maps.DeleteFunc(words, func(_ string, is bool) bool { return !is })
	return slices.Sorted(maps.Keys(words))
}

func flagsOf(s *command.Spec) []string {
	o := localCommands[s.Name]
	return sortedTrueKeys(map[string]bool{
		"write": s.Does&changes != 0, "readonly": s.Does&command.Reads != 0 && s.Does&command.Writes == 0,
		"denyoom": s.Does&command.Grows != 0, "blocking": s.Does&command.Blocks != 0, "pubsub": s.Group == "pubsub",
		"movablekeys": s.Keys.More != nil, "noscript": o != nil && command.Lookup([]byte(s.Name)) == nil,
		"no_auth": o != nil && o.is&public != 0,
	})
}

// groupCategories maps command groups to ACL categories where the names differ.
var groupCategories = map[string]string{"generic": "keyspace", "sorted-set": "sortedset", "transactions": "transaction", "server": "admin"}

func categoriesOf(s *command.Spec) []string {
	return sortedTrueKeys(map[string]bool{
		cmp.Or(groupCategories[s.Group], s.Group): true, "write": s.Does&changes != 0,
		"read": s.Does&command.Reads != 0 && s.Does&command.Writes == 0, "blocking": s.Does&command.Blocks != 0,
	})
}

func (c *conn) commandInfo(args [][]byte) {
	specs := specsNamed(args[min(2, len(args)):])
	c.writeLargeReply(extraDescribeBytes(specs), func() {
		c.w.Array(len(specs))
		for _, s := range specs {
			c.writeCommandInfo(s)
		}
	})
}

// extraDescribeBytes estimates how much more memory it takes to describe specs than to describe every command
// once.
func extraDescribeBytes(specs []*command.Spec) int {
	const each = 256 // bytes
	n := len(specs)
	for _, s := range specs {
		if s != nil && localCommands[s.Name] != nil {
			n += len(localCommands[s.Name].subs)
		}
	}
	return (n - len(described()) - len(localCommands)) * each
}

func (c *conn) writeCommandInfo(s *command.Spec) {
	if s == nil {
		c.w.Null()
		return
	}
	words := func(prefix string, all []string) {
		c.w.Set(len(all))
		for _, word := range all {
			c.w.Status(prefix + word)
		}
	}
	c.w.Array(10)
	c.w.String(s.Name)
	c.w.Count(s.Arity)
	words("", flagsOf(s))
	c.w.Count(s.Keys.First)
	c.w.Count(s.Keys.Last)
	c.w.Count(s.Keys.Step)
	words("@", categoriesOf(s))
	c.w.Set(0) // tips and key specifications matter only to Redis Cluster clients
	c.w.Set(0)
	subs := subcommands(s)
	c.w.Array(len(subs))
	for _, sub := range subs {
		c.writeCommandInfo(sub)
	}
}

func (c *conn) commandDocs(args [][]byte) {
	specs := slices.DeleteFunc(specsNamed(args[2:]), func(s *command.Spec) bool { return s == nil })
	c.writeLargeReply(extraDescribeBytes(specs), func() { c.writeCommandDocs(specs) })
}

func (c *conn) writeCommandDocs(specs []*command.Spec) {
	c.w.Map(len(specs))
	for _, s := range specs {
		subs := subcommands(s)
		c.w.String(s.Name)
		c.w.Map(2 + min(len(subs), 1))
		if c.writeStrings("summary", s.Summary, "group", s.Group); len(subs) > 0 {
			c.w.String("subcommands")
			c.writeCommandDocs(subs)
		}
	}
}

// commandNames returns the names of the commands and subcommands for which keep returns true.
func commandNames(keep func(*command.Spec) bool) (names []string) {
	for _, s := range specsNamed(nil) {
		for _, s := range append([]*command.Spec{s}, subcommands(s)...) {
			if keep(s) {
				names = append(names, s.Name)
			}
		}
	}
	return names
}

func (c *conn) commandList(args [][]byte) {
	if len(args) == 2 {
		c.writeStringArray(commandNames(func(*command.Spec) bool { return true })...)
		return
	}
	if len(args) != 5 || !command.Is(args[2], "filterby") {
		c.w.Error(errSyntax)
		return
	}
	switch arg := strings.ToLower(truncateArg(args[4])); {
	case command.Is(args[3], "pattern"):
		c.writeStringArray(commandNames(func(s *command.Spec) bool { return keyspace.Match(arg, s.Name) })...)
	case command.Is(args[3], "aclcat"):
		c.writeStringArray(commandNames(func(s *command.Spec) bool { return slices.Contains(categoriesOf(s), arg) })...)
	case command.Is(args[3], "module"):
		c.writeStringArray()
	default:
		c.w.Error(errSyntax)
	}
}

func (c *conn) commandKeys(args [][]byte) {
	args = args[2:]
	switch s := specsNamed(args[:1])[0]; {
	case s == nil:
		c.w.Error("ERR Invalid command specified")
	case s.Keys.First == 0 && s.Keys.More == nil:
		c.w.Error("ERR The command has no key arguments")
	case !s.Fits(len(args)):
		c.w.Error("ERR Invalid number of arguments specified for command")
	default:
		keys := s.AppendKeys(nil, args)
		if len(keys) == 0 && s.Group != "scripting" {
			c.w.Error("ERR Invalid arguments specified for command")
			return
		}
		c.w.Array(len(keys))
		for _, key := range keys {
			c.w.Bulk(key)
		}
	}
}
