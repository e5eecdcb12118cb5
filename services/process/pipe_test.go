package process

import (
	"bufio"
	"os/exec"
	"testing"
)

// mustPipe returns a function that reads the next line of cmd's output, or returns "" at the end of
// the output.
func mustPipe(t *testing.T, cmd *exec.Cmd) func() string {
	t.Helper()
	cmd.Stdout = nil
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewScanner(out)
	return func() string {
		if !lines.Scan() {
			return ""
		}
		return lines.Text()
	}
}
