package command

import (
	"fmt"

	"nodedb.internal/services/redis/keyspace/object"
)

// hasSpace tells whether the disk can take more.
func (c *Call) hasSpace() bool {
	err := c.DB.Space()
	if err != nil {
		c.Error("OOM " + err.Error())
	}
	return err == nil
}

// atLimit tells that an object, which may be nil, is to get no more elements.
func (c *Call) atLimit(o *object.Object) bool {
	return o != nil && o.Items != nil && int64(o.Items.Size()) > c.DB.Largest()
}

// mayGrow is asked of the object that is to get elements, and of no other: what is at its limit can be
// read, emptied into another, and replaced.
func (c *Call) mayGrow(o *object.Object) bool {
	if c.atLimit(o) {
		c.Error(fmt.Sprintf("OOM the %s has reached %d MiB, which is what one key may have: raise --kv-memory", o.Kind(), c.DB.Largest()>>20))
		return false
	}
	return true
}
