package command

import "time"

// SetPatience overrides the time limit of units.
func (c *Call) SetPatience(d time.Duration) { c.timeLimit = d }
