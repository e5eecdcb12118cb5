package txn

// Hold protects the row versions that are visible at ts from garbage collection, until release is called.
// The oracle learns of the hold with each request for a timestamp, and forgets it 30 seconds after the last one.
func (c *Coordinator) Hold(ts uint64) (release func()) {
	key := &ts
	c.pinTimestamp(key, ts)
	return func() { c.unpinTimestamp(key) }
}
