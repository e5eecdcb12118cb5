package fn

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

// Memory accounts for an execution's memory. Use charges n bytes to the consumer named by what. A
// negative n releases memory.
type Memory interface {
	Use(n int, what string) error
}

// elemBytes is the memory used per element while an array is being built.
const elemBytes = 48

// Room returns an error if the execution lacks the memory for an array of n elements. Arrays are
// short-lived, so the memory is checked but does not stay charged.
func (c *Ctx) Room(n int) error {
	if c.Memory == nil || n < 1<<10 {
		return nil
	}
	err := c.Memory.Use(n*elemBytes, "array")
	_ = c.Memory.Use(-n*elemBytes, "array")
	return err
}

// Long returns an error if a string of n bytes would exceed MaxString or the execution's memory, or
// if the execution was canceled. Call it at each step when building a string incrementally.
func (c *Ctx) Long(n int) error {
	if n < 1<<16 {
		return nil
	}
	return c.checkSize(n, "string")
}

func (c *Ctx) checkSize(n int, what string) error {
	if n > MaxString {
		return ErrTooLong()
	}
	if err := c.checkCanceled(); err != nil || c.Memory == nil {
		return err
	}
	err := c.Memory.Use(n, what)
	_ = c.Memory.Use(-n, what)
	return err
}

// DecodeEnv is TextEnv for decoding a text of n bytes. If the text is long, the jsonb value or
// array that it becomes has to fit the execution's memory, and decoding ends when the execution does.
func (c *Ctx) DecodeEnv(n int) *value.Env {
	env := c.TextEnv()
	if n < 1<<12 || c.Memory == nil {
		return env
	}
	metered := *env
	metered.Meter = func(size int) error { return c.checkSize(size, "decoded value") }
	return &metered
}

// More returns an error if the execution was canceled or lacks the memory for n elements. Loops
// that collect elements call it periodically.
func (c *Ctx) More(n int) error {
	if err := c.checkCanceled(); err != nil {
		return err
	}
	return c.Room(n)
}

func (c *Ctx) checkCanceled() error {
	if c.Context != nil && c.Context.Err() != nil {
		return dberr.Wrap(c.Context.Err(), dberr.QueryCanceled, "canceling statement due to user request")
	}
	return nil
}
