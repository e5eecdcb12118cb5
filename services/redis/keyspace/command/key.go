package command

import (
	"bytes"
	"math/rand/v2"
	"strings"

	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/object"
	"nodedb.internal/services/schema/catalog"
)

func init() {
	const moves = Reads | Grows | Removes | Signals
	registerCommands("generic", []Spec{
		{Name: "del", Arity: -2, Does: Removes, Keys: allKeys, Run: del, Summary: "Removes keys."},
		{Name: "unlink", Arity: -2, Does: Removes, Keys: allKeys, Run: del, Summary: "Alias of DEL."},
		{Name: "exists", Arity: -2, Does: Reads, Keys: allKeys, Run: exists, Summary: "Counts how many of the given keys exist."},
		{Name: "touch", Arity: -2, Does: Reads, Keys: allKeys, Run: exists, Summary: "Alias of EXISTS."},
		{Name: "type", Arity: 2, Does: Reads, Keys: oneKey, Run: typeCommand, Summary: "Returns the type of a key's value."},
		{Name: "rename", Arity: 3, Does: moves, Keys: twoKeys, Run: rename, Summary: "Renames a key."},
		{Name: "renamenx", Arity: 3, Does: moves, Keys: twoKeys, Run: rename, Summary: "Renames a key only if the new name does not exist."},
		{Name: "copy", Arity: -3, Does: Reads | Grows | Signals, Keys: twoKeys, Run: copyKey, Summary: "Copies the value of a key to another key."},
		{Name: "scan", Arity: -2, Does: Reads | Sweeps, Run: scanKeys, Summary: "Iterates over the keys."},
		{Name: "keys", Arity: 2, Does: Reads | Sweeps, Run: matchKeys, Summary: "Returns all keys that match a pattern."},
		{Name: "randomkey", Arity: 1, Does: Reads | Sweeps, Run: randomKey, Summary: "Returns a random key."},
		{Name: "object", Arity: -2, Subcommands: objectArities, Does: Reads, Keys: keyOfSubcommand, Run: objectCommand, Summary: "Returns the encoding that Redis would use for a value."},
		{Name: "move", Arity: 3, Keys: oneKey, Run: replyUnsupported, Summary: "Not supported."},
		{Name: "dump", Arity: 2, Keys: oneKey, Run: replyUnsupported, Summary: "Not supported."},
		{Name: "restore", Arity: -4, Keys: oneKey, Run: replyUnsupported, Summary: "Not supported."},
		{Name: "migrate", Arity: -6, Keys: KeySpec{First: 3, Last: 3, Step: 1}, Run: replyUnsupported, Summary: "Not supported."},
	})
	registerCommands("server", []Spec{
		{Name: "dbsize", Arity: 1, Does: Reads | Sweeps, Run: dbsize, Summary: "Counts the keys."},
		{Name: "flushdb", Arity: -1, Does: Flushes | Sweeps, Run: flushdb, Summary: "Removes all keys of the keyspace."},
		{Name: "memory", Arity: -2, Subcommands: memoryArities, Does: Reads, Keys: keyOfSubcommand, Run: memoryCommand, Summary: "Returns the memory usage of a key."},
		{Name: "swapdb", Arity: 3, Run: replyUnsupported, Summary: "Not supported."},
	})
}

func replyUnsupported(c *Call) { c.Error("ERR " + strings.ToUpper(c.spec.Name) + " is not supported") }

// deleteKey removes a key and publishes the del event.
func (c *Call) deleteKey(key []byte) (was bool) {
	if was = c.DB.Delete(key); was {
		c.DB.Notify(keyspace.GenericEvents, "del", key)
	}
	return was
}

func del(c *Call) {
	n := 0
	for _, key := range c.Args[1:] {
		if c.deleteKey(key) {
			n++
		}
	}
	c.Count(n)
}

func exists(c *Call) {
	n := 0
	for _, key := range c.Args[1:] {
		if c.getForRead(key) != nil {
			n++
		}
	}
	c.Count(n)
}

func typeCommand(c *Call) {
	if o := c.getForRead(c.Args[1]); o != nil {
		c.Status(o.Kind().String())
	} else {
		c.Status("none")
	}
}

func rename(c *Call) {
	from, to, nx := c.Args[1], c.Args[2], c.spec.Name == "renamenx"
	o := c.DB.Get(from)
	if o == nil {
		c.Error(errNoSuchKey)
		return
	}
	moved := *o
	moves := !bytes.Equal(from, to) && (!nx || c.DB.Get(to) == nil)
	if moves {
		c.DB.Delete(to)
		// Two keys must never share Items, so a container's source is deleted first. A string's
		// source is deleted last, because deleting it may invalidate its Bytes.
		if moved.Items != nil {
			c.DB.Delete(from)
		}
		if c.DB.Put(to, moved); moved.Items == nil {
			c.DB.Delete(from)
		}
		c.DB.Notify(keyspace.GenericEvents, "rename_from", from)
		c.DB.Notify(keyspace.GenericEvents, "rename_to", to)
	}
	if nx {
		c.Flag(moves)
	} else {
		c.OK()
	}
}

func copyKey(c *Call) {
	from, to, replace := c.Args[1], c.Args[2], false
	for i := 3; i < len(c.Args); i++ {
		switch {
		case Is(c.Args[i], "replace"):
			replace = true
		case Is(c.Args[i], "db") && i+1 < len(c.Args):
			c.Error("ERR COPY with DB is not supported")
			return
		default:
			c.Error(errSyntax)
			return
		}
	}
	if replace && !c.requirePrivileges(catalog.DeletePrivilege) {
		return
	}
	if bytes.Equal(from, to) {
		c.Error("ERR source and destination objects are the same")
		return
	}
	o := c.getForRead(from)
	if o == nil || !replace && c.DB.Get(to) != nil {
		c.Int(0)
		return
	}
	twin := object.Object{Bytes: o.Bytes, Items: object.New(o.Kind()), Expires: o.Expires}
	if o.Items != nil {
		for name, value := range o.Items.Each {
			if !c.spendOnElement(len(name) + len(value)) {
				return
			} else if err := twin.Items.Add(name, value); err != nil {
				c.Undo("ERR " + err.Error())
				return
			}
		}
	}
	c.DB.Delete(to)
	c.DB.Put(to, twin)
	c.DB.Notify(keyspace.GenericEvents, "copy_to", to)
	c.Int(1)
}

func scanKeys(c *Call) {
	cursor, ok := c.parseCursor(1)
	if !ok {
		return
	}
	s, ok := c.scanOptions(cursor, 1)
	if !ok {
		return
	}
	at := len(c.Buf)
	n, next := c.writeKeys(&s)
	c.finishScanReply(at, n, next)
}

// writeKeys writes the keys that one step of a scan finds.
func (c *Call) writeKeys(s *Scan) (n int, next uint64) {
	next = uint64(c.DB.Scan(uint32(s.Cursor), s.Count, func(key []byte, k object.Kind) {
		if (s.Type == nil || Is(s.Type, k.String())) && matchesScan(c, s, key) {
			c.Bulk(key)
			n++
		}
	}))
	return n, next
}

func matchKeys(c *Call) {
	s := Scan{Count: 1024, Pattern: append([]byte{}, c.Args[1]...)}
	at, total := len(c.Buf), 0
	for more := true; more && !c.Stopped(); more = s.Cursor != 0 {
		var n int
		n, s.Cursor = c.writeKeys(&s)
		total += n
	}
	c.ArrayAt(at, total)
}

// randomKey picks one of the keys that follow a random hash, or one of the first keys if none
// follow. It chooses among several, because the gaps between hashes are uneven.
func randomKey(c *Call) {
	var chosen []byte
	seen := 0
	visit := func(key []byte, _ object.Kind) {
		if seen++; rand.IntN(seen) == 0 {
			chosen = append(chosen[:0], key...)
		}
	}
	for _, cursor := range []uint32{rand.Uint32(), 0} {
		for more := true; more && seen == 0 && !c.Stopped(); more = cursor != 0 {
			cursor = c.DB.Scan(cursor, 16, visit)
		}
	}
	if seen > 0 {
		c.Bulk(chosen)
	} else {
		c.Null()
	}
}

func dbsize(c *Call) {
	keys, _ := c.DB.CountKeys()
	c.Int(keys)
}

func flushdb(c *Call) {
	if len(c.Args) > 2 || len(c.Args) == 2 && !Is(c.Args[1], "sync") && !Is(c.Args[1], "async") {
		c.Error(errSyntax)
		return
	}
	c.DB.Flush()
	c.OK()
}
