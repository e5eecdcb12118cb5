package fn

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

// Memory is charged with what an execution keeps, by the name of what keeps it;
// negative gives back.
type Memory interface {
	Use(n int, what string) error
}

// elemBytes is what an element of an array takes while the array is made.
const elemBytes = 48

// Room refuses an array of n elements that the execution has no memory for. An
// array is soon gone, so that it is not charged for longer.
func (c *Ctx) Room(n int) error {
	if c.Memory == nil || n < 1<<10 {
		return nil
	}
	err := c.Memory.Use(n*elemBytes, "array")
	_ = c.Memory.Use(-n*elemBytes, "array")
	return err
}

// Long refuses a string of n bytes that is longer than MaxString, that the execution
// has no memory for, or that comes after its end. Who builds one in steps asks at each.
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
	if err := c.ended(); err != nil || c.Memory == nil {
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

// More is asked now and then by loops that have gathered n elements: they end when
// the execution does, or its memory.
func (c *Ctx) More(n int) error {
	if err := c.ended(); err != nil {
		return err
	}
	return c.Room(n)
}

func (c *Ctx) ended() error {
	if c.Context != nil && c.Context.Err() != nil {
		return dberr.Wrap(c.Context.Err(), dberr.QueryCanceled, "canceling statement due to user request")
	}
	return nil
}
