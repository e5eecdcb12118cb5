// Package command executes Redis commands on a keyspace, with the same replies as Redis 7.0. Each
// file implements one group of commands and registers a table of their specs.
//
// Listeners and gateways use the specs to find a command's keys and effects. Commands about the
// connection, such as AUTH, SELECT, MULTI, SUBSCRIBE and INFO, are handled by the listener.
package command

import (
	"slices"
	"strings"

	"nodedb.internal/services/schema/catalog"
)

// Spec describes a command.
type Spec struct {
	Name string // in lower case
	// Arity is the number of arguments, including the name. A negative value -n means at least n.
	Arity int
	// Subcommands, if not nil, maps each lower-case subcommand name to its arity.
	Subcommands map[string]int
	Does        Effect
	Keys        KeySpec
	// Run must either write one reply or call Call.Block successfully.
	Run func(*Call)
	// Ready is set for blocking commands. It returns the number of such commands that the given key
	// could serve now. It must not modify anything or write a reply.
	Ready func(c *Call, key []byte) int
	// Group is Redis's name for the command's group, and Summary is the description for COMMAND
	// DOCS.
	Group, Summary string
}

// Effect is a set of things that a command may do. It determines the required privileges.
type Effect uint16

const (
	// Reads means that the reply, or the data written, reveals stored values. It requires SELECT.
	Reads Effect = 1 << iota
	// Grows means that the command creates keys or elements. It requires INSERT and UPDATE, and is
	// rejected while the disk is full.
	Grows
	// Alters means that the command modifies existing data without needing space. It requires
	// UPDATE.
	Alters
	// Removes means that the command deletes keys or elements. It requires DELETE.
	Removes
	// Flushes means that the command deletes all keys. It requires TRUNCATE.
	Flushes
	// Publishes means that the command publishes messages. It requires INSERT.
	Publishes
	// Scripted means that the command runs a script. Privileges are checked for each command that
	// the script calls.
	Scripted
	// Blocks means that the command may wait for a key.
	Blocks
	// Signals means that the command may wake other clients, which must then see this client's
	// earlier writes.
	Signals
	// Sweeps means that the command applies to all keys and names none.
	Sweeps
	// Internal marks the commands defined in package keyspace, which clients cannot send.
	Internal

	// Writes is the set of effects that make it unsafe to execute a command twice.
	Writes = Grows | Alters | Removes | Flushes | Publishes | Scripted
)

// RequiredPrivileges returns the privileges on the keyspace that the effects require.
func (e Effect) RequiredPrivileges() (p catalog.Privileges) {
	if e&Reads != 0 {
		p |= catalog.SelectPrivilege
	}
	if e&(Grows|Publishes) != 0 {
		p |= catalog.InsertPrivilege
	}
	if e&(Grows|Alters) != 0 {
		p |= catalog.UpdatePrivilege
	}
	if e&Removes != 0 {
		p |= catalog.DeletePrivilege
	}
	if e&Flushes != 0 {
		p |= catalog.TruncatePrivilege
	}
	return p
}

// KeySpec says which arguments are keys.
type KeySpec struct {
	// The keys are every Step-th argument from First to Last. A negative Last counts from the end,
	// and a First of 0 means that there are no such keys.
	First, Last, Step int
	// More, if not nil, returns the arguments that are additional keys. It returns none for invalid
	// arguments.
	More func(args [][]byte) [][]byte
}

// Common key positions.
var (
	oneKey  = KeySpec{First: 1, Last: 1, Step: 1}
	twoKeys = KeySpec{First: 1, Last: 2, Step: 1}
	allKeys = KeySpec{First: 1, Last: -1, Step: 1}
)

// keysAfterCount returns a More function for keys that follow their count, which is argument at.
func keysAfterCount(at int) func([][]byte) [][]byte {
	return func(args [][]byte) [][]byte {
		n, ok := parseInt(args[at])
		if !ok || n < 0 || n > int64(len(args)-at-1) {
			return nil
		}
		return args[at+1 : at+1+int(n)]
	}
}

// Fits reports whether n is a valid number of arguments for the command.
func (s *Spec) Fits(n int) bool { return n == s.Arity || s.Arity < 0 && n >= -s.Arity }

// UsageError returns the error reply for a wrong number of arguments or an unknown subcommand, and ""
// otherwise. Such a command is not queued inside MULTI.
func (s *Spec) UsageError(args [][]byte) string {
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

// AppendKeys appends the arguments that are keys. The number of arguments must be valid.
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

// specs is a hash table of all commands. The listener and the shard both look up every command, and
// a Go map would take a twentieth of the time of a GET.
var specs [1024][]*Spec

// hashCommandName is a cheap case-insensitive hash of a command name.
func hashCommandName(name []byte) int {
	n := len(name)
	return (n + 13*int(name[0]|0x20) + 61*int(name[n/2]|0x20) + 199*int(name[n-1]|0x20)) % len(specs)
}

// registerCommands is called from each file's init function. A variable that lists all tables would be an
// initialization cycle, because scripts look up commands.
func registerCommands(group string, table []Spec) {
	for i := range table {
		s := &table[i]
		b := &specs[hashCommandName([]byte(s.Name))]
		s.Group, *b = group, append(*b, s)
	}
}

// Lookup returns the command with the given name, ignoring case, or nil if there is none.
func Lookup(name []byte) *Spec {
	if len(name) == 0 {
		return nil
	}
	for _, s := range specs[hashCommandName(name)] {
		if Is(name, s.Name) {
			return s
		}
	}
	return nil
}

// All returns the commands that clients can send, sorted by name.
func All() []*Spec {
	all := slices.DeleteFunc(slices.Concat(specs[:]...), func(s *Spec) bool { return s.Does&Internal != 0 })
	slices.SortFunc(all, func(a, b *Spec) int { return strings.Compare(a.Name, b.Name) })
	return all
}
