package keyspace

import (
	"slices"

	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/command"
	"nodedb.internal/services/schema/catalog"
)

// strategy is the strategy for executing a unit in a spread keyspace.
type strategy uint8

const (
	oneShard    strategy = iota
	echoed               // keyspace.Echo, which carries its own reply
	byShard              // each shard gets the command with its own keys, and the replies are merged
	keyByKey             // a blocking pop, answered by the first key that has data
	allShards            // a command that covers the whole keyspace
	transaction          // an atomic unit whose keys are in several shards
)

// route describes where the first unit of a segment is executed. A route can be reused.
type route struct {
	strategy strategy
	size     int // size of the unit in bytes
	does     command.Effect
	shard    *catalog.Shard // the destination for oneShard
	// undeclaredKeys is set if the unit may access keys that it does not declare.
	undeclaredKeys bool

	// These describe the unit's last command. name is empty if the command is unknown or has the
	// wrong number of arguments.
	name       string
	args, keys [][]byte
}

// computeFor computes the route of the first unit of a segment.
func (r *route) computeFor(a *access, t keyspace.Segment) (err error) {
	*r = route{args: r.args, keys: r.keys}
	atomic, several := t.Flags&keyspace.Atomic != 0, false
	for rest := t.Commands; len(rest) > 0 && (atomic || r.size == 0); r.size = len(t.Commands) - len(rest) {
		if rest, err = r.addCommand(rest); err != nil {
			return err
		}
		for _, key := range r.keys {
			several = r.addVShard(a, a.vshard(key)) || several
		}
	}
	switch {
	case atomic && several:
		r.strategy = transaction
	case !atomic && r.does&command.Sweeps != 0:
		r.strategy = allShards
	case several:
		r.strategy = r.overShards()
	case !atomic && r.name == keyspace.Echo:
		r.strategy = echoed
	case r.shard == nil:
		r.shard, err = shardOf(a.snap, keyspace.Home)
	}
	return err
}

// addCommand parses one command and adds its effects to the route.
func (r *route) addCommand(commands []byte) (rest []byte, err error) {
	if r.args, rest, err = keyspace.NextCommand(commands, r.args[:0]); err != nil {
		return nil, err
	}
	r.name, r.keys = "", r.keys[:0]
	if s := command.Lookup(r.args[0]); s != nil && s.Fits(len(r.args)) {
		r.name, r.keys, r.does = s.Name, s.AppendKeys(r.keys, r.args), r.does|s.Does
		r.undeclaredKeys = r.undeclaredKeys || s.Group == "scripting" || s.Name == "sort" || s.Name == "sort_ro"
	}
	return rest, nil
}

// addVShard records that the unit needs a vshard, and reports whether it is in a different shard than
// the unit's first key.
func (r *route) addVShard(a *access, vshard uint16) bool {
	if r.shard == nil {
		r.shard = a.snap.ShardOf(vshard)
	}
	return r.shard != nil && (vshard < r.shard.First || vshard > r.shard.Last)
}

// overShards returns the strategy for a command whose keys are in several shards.
func (r *route) overShards() strategy {
	if slices.ContainsFunc(r.keys, func(key []byte) bool { return len(key) > keyspace.MaxKey }) {
		return transaction // a transaction rejects the command before any part is executed
	}
	switch r.name {
	case "mget", "del", "unlink", "exists", "touch":
		return byShard
	case "blpop", "brpop", "bzpopmin", "bzpopmax":
		return keyByKey
	case "blmpop", "bzmpop":
		if len(r.args) > 3+len(r.keys) { // otherwise the direction is missing, and the single-key form would have too few arguments
			return keyByKey
		}
	}
	return transaction
}

// withKey returns the single-key form of a keyByKey command.
func (r *route) withKey(key []byte) []byte {
	if r.name == "blmpop" || r.name == "bzmpop" { // timeout, number of keys, keys, options
		return keyspace.AppendCommand(nil, append([][]byte{r.args[0], r.args[1], []byte("1"), key}, r.args[3+len(r.keys):]...)...)
	}
	return keyspace.AppendCommand(nil, r.args[0], key, r.args[len(r.args)-1])
}

// cut is a byShard command, split into one command per shard.
type cut struct {
	shards   []*catalog.Shard
	commands [][]byte // one per shard
	places   []int    // for MGET, the index of each key's shard
	writes   bool
}

func (r *route) splitByShard(a *access) *cut {
	c := &cut{writes: r.does&command.Writes != 0}
	var args [][][]byte
	for _, key := range r.keys {
		d := a.snap.ShardOf(a.vshard(key))
		i := slices.Index(c.shards, d)
		if i < 0 {
			i, c.shards, args = len(args), append(c.shards, d), append(args, [][]byte{r.args[0]})
		}
		if args[i] = append(args[i], key); r.name == "mget" {
			c.places = append(c.places, i)
		}
	}
	for _, some := range args {
		c.commands = append(c.commands, keyspace.AppendCommand(nil, some...))
	}
	return c
}
