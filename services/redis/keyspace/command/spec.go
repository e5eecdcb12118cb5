// Package command carries out Redis's commands on a keyspace, with the replies of Redis 7.0. A file has
// the commands of one subject, and a table of them.
//
// Doors and gateways ask the tables which keys a command names and what it does. What concerns a
// connection (AUTH, SELECT, MULTI, SUBSCRIBE, INFO) is the door's own.
package command

import (
	"slices"
	"strings"

	"nodedb.internal/services/schema/catalog"
)

// Spec describes a command.
type Spec struct {
	Name string // in lower case
	// Arity counts the arguments, the name included; -n is n or more.
	Arity int
	// Subcommands, unless nil, has the Arity for each word that argument 1 may be, in lower case.
	Subcommands map[string]int
	Does        Effect
	Keys        KeySpec
	// Run writes one reply, or calls Call.Block with success.
	Run func(*Call)
	// Ready, of a command that Blocks, tells how many such commands would have a reply now because of
	// one of its keys. It changes nothing, and writes no reply.
	Ready func(c *Call, key []byte) int
	// Group is Redis's word for its subject, Summary a sentence for COMMAND DOCS.
	Group, Summary string
}

// Effect is what a command may do. It says which privileges it needs.
type Effect uint16

const (
	// Reads: its reply, or what it writes, tells of values. SELECT.
	Reads Effect = 1 << iota
	// Grows: it makes keys or elements. INSERT and UPDATE; it is refused while the disk is full.
	Grows
	// Alters: it changes what is there, and needs no room for that. UPDATE.
	Alters
	// Removes keys or elements. DELETE.
	Removes
	// Flushes: it removes all keys. TRUNCATE.
	Flushes
	// Publishes messages. INSERT.
	Publishes
	// Scripted: it does what its script does, which needs the privileges.
	Scripted
	// Blocks: it may wait for a key.
	Blocks
	// Signals: it may end the wait of others, who must find what its client has written before.
	Signals
	// Sweeps: it concerns all keys, and names none.
	Sweeps
	// Internal commands are those of package keyspace, which clients cannot name.
	Internal

	// Writes are the effects for which a command must not be carried out twice.
	Writes = Grows | Alters | Removes | Flushes | Publishes | Scripted
)

// Needs returns the privileges on the keyspace without which it is refused.
func (e Effect) Needs() (p catalog.Privileges) {
	if e&Reads != 0 {
		p |= catalog.SelectRight
	}
	if e&(Grows|Publishes) != 0 {
		p |= catalog.InsertRight
	}
	if e&(Grows|Alters) != 0 {
		p |= catalog.UpdateRight
	}
	if e&Removes != 0 {
		p |= catalog.DeleteRight
	}
	if e&Flushes != 0 {
		p |= catalog.TruncateRight
	}
	return p
}

// KeySpec says which arguments are keys.
type KeySpec struct {
	// From First to Last, which counts from the end if it is negative, every Step-th; First 0: none.
	First, Last, Step int
	// More, unless nil, returns further ones: some of args. Arguments that make no sense have none.
	More func(args [][]byte) [][]byte
}

// The usual places of keys.
var (
	oneKey  = KeySpec{First: 1, Last: 1, Step: 1}
	twoKeys = KeySpec{First: 1, Last: 2, Step: 1}
	allKeys = KeySpec{First: 1, Last: -1, Step: 1}
)

// counted is More for keys that follow their number, which is argument at.
func counted(at int) func([][]byte) [][]byte {
	return func(args [][]byte) [][]byte {
		n, ok := parseInt(args[at])
		if !ok || n < 0 || n > int64(len(args)-at-1) {
			return nil
		}
		return args[at+1 : at+1+int(n)]
	}
}

// Fits tells whether a command may have so many arguments.
func (s *Spec) Fits(n int) bool { return n == s.Arity || s.Arity < 0 && n >= -s.Arity }

// Mistake returns the error reply for arguments that are too few or too many, or name no subcommand; "" for
// others. Within MULTI such a command is not queued.
func (s *Spec) Mistake(args [][]byte) string {
	if !s.Fits(len(args)) {
		return WrongArity(s.Name)
	}
	if s.Subcommands == nil {
		return ""
	}
	for word, arity := range s.Subcommands {
		switch sub := (Spec{Arity: arity}); {
		case !Is(args[1], word):
		case sub.Fits(len(args)):
			return ""
		default:
			return WrongArity(s.Name + "|" + word)
		}
	}
	return UnknownSubcommand(args)
}

// AppendKeys appends the keys among arguments that fit.
func (s *Spec) AppendKeys(keys, args [][]byte) [][]byte {
	if k := &s.Keys; k.First > 0 {
		last := k.Last
		if last < 0 {
			last += len(args)
		}
		for i := k.First; i <= last && i < len(args); i += k.Step {
			keys = append(keys, args[i])
		}
	}
	if s.Keys.More != nil {
		keys = append(keys, s.Keys.More(args)...)
	}
	return keys
}

// specs has the commands by bucket. Door and shard look each one up, and a map took a twentieth of a GET.
var specs [1024][]*Spec

// bucket is the same for a name in whatever case, and for few others.
func bucket(name []byte) int {
	n := len(name)
	return (n + 13*int(name[0]|0x20) + 61*int(name[n/2]|0x20) + 199*int(name[n-1]|0x20)) % len(specs)
}

// register is called by the init of each file: scripts look commands up, so that no variable could
// have all tables.
func register(group string, table []Spec) {
	for i := range table {
		s := &table[i]
		b := &specs[bucket([]byte(s.Name))]
		s.Group, *b = group, append(*b, s)
	}
}

// Lookup returns the command of a name, in whatever case; nil if there is none.
func Lookup(name []byte) *Spec {
	if len(name) == 0 {
		return nil
	}
	for _, s := range specs[bucket(name)] {
		if Is(name, s.Name) {
			return s
		}
	}
	return nil
}

// All returns the commands that clients may name, by name.
func All() []*Spec {
	all := slices.DeleteFunc(slices.Concat(specs[:]...), func(s *Spec) bool { return s.Does&Internal != 0 })
	slices.SortFunc(all, func(a, b *Spec) int { return strings.Compare(a.Name, b.Name) })
	return all
}
