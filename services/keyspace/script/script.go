// Package script runs Lua scripts as Redis 7.0 does.
package script

import (
	"bytes"
	"errors"

	"github.com/yuin/gopher-lua/parse"
)

// Check compiles a script. The text of its error is the error reply.
func Check(body []byte) error {
	if _, err := parse.Parse(bytes.NewReader(body), "user_script"); err != nil {
		return errors.New("ERR Error compiling script (new function): " + err.Error())
	}
	return nil
}
