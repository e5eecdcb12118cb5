package command

import "time"

// SetPatience gives units another time.
func (c *Call) SetPatience(d time.Duration) { c.patience = d }
