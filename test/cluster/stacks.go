package cluster

import (
	"fmt"
	"io"
	"net/http"
	"time"
)

// LogStacks writes the goroutine stacks of all processes to the test log, to show what a statement
// is waiting for.
func (c *Cluster) LogStacks() {
	client := http.Client{Timeout: 3 * time.Second} // a process may be paused
	for _, p := range c.All() {
		res, err := client.Get(fmt.Sprintf("http://127.0.0.1:%d/debug/pprof/goroutine?debug=1", p.metrics))
		if err != nil {
			c.t.Logf("== stacks of %s: %v", p.Name, err)
			continue
		}
		stacks, _ := io.ReadAll(res.Body) // partial output is useful too
		res.Body.Close()
		c.t.Logf("== stacks of %s\n%s", p.Name, stacks)
	}
}
