package cluster

import (
	"fmt"
	"io"
	"net/http"
	"time"
)

// LogStacks puts into the test's log where the goroutines of all processes are: that tells
// what a statement waits for.
func (c *Cluster) LogStacks() {
	client := http.Client{Timeout: 3 * time.Second} // one may be paused
	for _, p := range c.All() {
		res, err := client.Get(fmt.Sprintf("http://127.0.0.1:%d/debug/pprof/goroutine?debug=1", p.metrics))
		if err != nil {
			c.t.Logf("== stacks of %s: %v", p.Name, err)
			continue
		}
		stacks, _ := io.ReadAll(res.Body) // a part of them is of use, too
		res.Body.Close()
		c.t.Logf("== stacks of %s\n%s", p.Name, stacks)
	}
}
