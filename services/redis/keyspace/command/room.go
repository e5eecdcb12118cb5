package command

import (
	"fmt"

	"nodedb.internal/services/redis/keyspace/object"
)

// hasSpace reports whether the disk has free space, and writes an error reply if not.
func (c *Call) hasSpace() bool {
	err := c.DB.Space()
	if err != nil {
		c.Error("OOM " + err.Error())
	}
	return err == nil
}

// atLimit reports whether an object, which may be nil, has reached the size limit.
func (c *Call) atLimit(o *object.Object) bool {
	return o != nil && o.Items != nil && int64(o.Items.Size()) > c.DB.Largest()
}

// mayGrow checks the size limit of an object that is about to receive elements. It must not be
// called for other objects, because an object at the limit can still be read, moved from and
// replaced.
func (c *Call) mayGrow(o *object.Object) bool {
	if c.atLimit(o) {
		c.Error(fmt.Sprintf("OOM the %s has reached %d MiB, the size limit for one key: raise --kv-memory", o.Kind(), c.DB.Largest()>>20))
		return false
	}
	return true
}
