package command

import (
	"errors"

	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/object"
)

func init() {
	registerCommands("internal", []Spec{
		{Name: keyspace.KeyVersion, Arity: 2, Does: Internal | Reads, Keys: oneKey, Run: func(c *Call) { c.Int(c.DB.KeyVersion(c.Args[1])) }},
		{Name: keyspace.Unchanged, Arity: 3, Does: Internal, Keys: oneKey, Run: func(c *Call) { c.Error(errSyntax) }}, // see Call.atomic
		{Name: keyspace.Echo, Arity: 2, Does: Internal, Run: func(c *Call) { c.Buf = append(c.Buf, c.Args[1]...) }},
		{Name: keyspace.Restore, Arity: -3, Does: Internal | Grows, Keys: oneKey, Run: restore},
		{Name: keyspace.CountKeys, Arity: 1, Does: Internal | Reads | Sweeps, Run: replyKeyCounts},
	})
}

func restore(c *Call) {
	key, piece := c.Args[1], c.Args[2]
	var o *object.Object
	var before int64
	if len(c.Args) > 3 {
		var ok bool
		if before, ok = c.parseIntArg(3); !ok {
			return
		}
		if o = c.DB.Get(key); !c.mayGrow(o) {
			return
		}
	}
	_, expires, _, err := object.Head(piece)
	switch {
	case err != nil:
	case o == nil && before == 0:
		var first object.Object
		if first, err = object.Decode(piece); err == nil && first.Items != nil && first.Items.Empty() {
			err = object.ErrCorrupt
		} else if err == nil {
			c.DB.Put(key, first)
		}
	case o == nil && expires != 0 && expires < c.DB.Now():
	case o == nil || o.Extent() < before:
		err = errors.New("earlier pieces of the key's dump are missing")
	case o.Extent() == before:
		err := o.Extend(piece)
		if c.DB.Changed(key); err != nil {
			c.Undo("ERR " + err.Error())
		}
	}
	if err != nil {
		c.Error("ERR " + err.Error())
		return
	}
	c.OK()
}

func replyKeyCounts(c *Call) {
	keys, expiring := c.DB.CountKeys()
	c.Array(2)
	c.Int(keys)
	c.Int(expiring)
}
