package command

import (
	"bytes"

	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/object"
)

func init() {
	registerCommands("hyperloglog", []Spec{
		{Name: "pfadd", Arity: -2, Does: Grows, Keys: oneKey, Run: pfadd, Summary: "Adds values to a HyperLogLog."},
		{Name: "pfcount", Arity: -2, Does: Reads, Keys: allKeys, Run: pfcount, Summary: "Estimates how many different values HyperLogLogs have seen."},
		{Name: "pfmerge", Arity: -2, Does: Reads | Grows, Keys: allKeys, Run: pfmerge, Summary: "Merges HyperLogLogs into one."},
	})
}

const errCorruptSketch = "INVALIDOBJ Corrupted HLL object detected"

// sketchOf returns the HyperLogLog stored in o, or nil if o is nil.
func (c *Call) sketchOf(o *object.Object) (s sketch, ok bool) {
	if s, ok = c.stringOf(o); ok && o != nil && !s.hasValidHeader() {
		c.Error("WRONGTYPE Key is not a valid HyperLogLog string value.")
		return nil, false
	}
	return s, ok
}

// putSketch stores a modified sketch. o is the key's existing object, or nil for a new key.
func (c *Call) putSketch(key []byte, o *object.Object, s sketch) {
	if s.forgetCount(); o == nil {
		c.DB.Put(key, object.Object{Bytes: s})
	} else {
		o.Bytes = s
		c.DB.Changed(key)
	}
	c.DB.Notify(keyspace.StringEvents, "pfadd", key)
}

func pfadd(c *Call) {
	o := c.DB.Get(c.Args[1])
	s, ok := c.sketchOf(o)
	if !ok {
		return
	}
	if o == nil {
		s = newSketch()
	} else if !s.isDense() { // work on a copy, because a sparse sketch may turn out to be corrupt
		s = bytes.Clone(s)
	}
	changed := o == nil
	var done sketchRegisters // avoids rescanning a sparse sketch for each value
	for _, value := range c.Args[2:] {
		i, least := sketchRegister(value)
		if done[i] >= least {
			continue
		}
		done[i] = least
		raised, whole := s.raiseRegister(i, least)
		if !whole {
			c.Error(errCorruptSketch)
			return
		}
		changed = changed || raised
	}
	if c.Flag(changed); changed {
		c.putSketch(c.Args[1], o, s)
	}
}

// mergeSketches merges the registers of all keys into r, and reports whether any of the sketches is dense.
func (c *Call) mergeSketches(r *sketchRegisters) (dense, ok bool) {
	seen := map[*object.Object]bool{}
	for _, key := range c.Args[1:] {
		o := c.getForRead(key)
		if o == nil || seen[o] {
			continue
		}
		s, ok := c.sketchOf(o)
		if !ok {
			return false, false
		}
		if !r.mergeSketch(s) {
			c.Error(errCorruptSketch)
			return false, false
		}
		seen[o], dense = true, dense || s.isDense()
	}
	return dense, true
}

// pfcount does not cache the count in the string as Redis does, because that would turn a read into
// a write.
func pfcount(c *Call) {
	if o := c.DB.Get(c.Args[1]); o != nil && len(c.Args) == 2 {
		if n, noted := sketch(o.Bytes).notedCount(); noted {
			c.Int(n)
			return
		}
	}
	var r sketchRegisters
	if _, ok := c.mergeSketches(&r); ok {
		c.Int(r.estimate())
	}
}

func pfmerge(c *Call) {
	var r sketchRegisters
	dense, ok := c.mergeSketches(&r)
	if !ok {
		return
	}
	o, s := c.DB.Get(c.Args[1]), newSketch()
	if o != nil {
		s = o.Bytes
	}
	if dense && !s.isDense() {
		s.makeDense()
	}
	for i, value := range r {
		if value > 0 {
			s.raiseRegister(i, value)
		}
	}
	c.putSketch(c.Args[1], o, s)
	c.OK()
}
