package command

import (
	"nodedb.internal/services/keyspace"
	"nodedb.internal/services/keyspace/object"
)

func init() {
	register("internal", []Spec{
		{Name: keyspace.Mark, Arity: 2, Does: Internal | Reads, Keys: oneKey, Run: func(c *Call) { c.Int(c.DB.Mark(c.Args[1])) }},
		{Name: keyspace.Unchanged, Arity: 3, Does: Internal, Keys: oneKey, Run: func(c *Call) { c.Error(errSyntax) }}, // see Call.atomic
		{Name: keyspace.Echo, Arity: 2, Does: Internal, Run: func(c *Call) { c.Buf = append(c.Buf, c.Args[1]...) }},
		{Name: keyspace.Restore, Arity: -3, Does: Internal | Grows, Keys: oneKey, Run: restore},
		{Name: keyspace.Census, Arity: 1, Does: Internal | Reads | Sweeps, Run: census},
	})
}

func restore(c *Call) {
	key, piece := c.Args[1], c.Args[2]
	if len(c.Args) == 3 {
		o, err := object.Decode(piece)
		if err != nil || o.Items != nil && o.Items.Empty() {
			c.Error("ERR " + object.ErrDamaged.Error())
			return
		}
		c.DB.Put(key, o)
	} else if o := c.DB.Get(key); o != nil { // else it has expired meanwhile
		err := o.Extend(piece)
		if c.DB.Changed(key); err != nil {
			c.Undo("ERR " + err.Error())
		}
	}
	c.OK()
}

func census(c *Call) {
	keys, expiring := c.DB.Census()
	c.Array(2)
	c.Int(keys)
	c.Int(expiring)
}
