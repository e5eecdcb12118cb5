package web

import (
	"context"
	_ "embed"
	"net/http"
	"sync"
	"time"

	"gopkg.in/yaml.v3"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/product"
	"nodedb.internal/services/rpc/rpcclient"
)

// serverStatus is the body of GET /v1/status: the fields of listener.Status, and the version.
type serverStatus struct {
	State   string   `json:"state"`
	Phase   string   `json:"phase"`
	Waiting []string `json:"waiting,omitempty"`
	Version string   `json:"version"`
}

func (c *call) getStatus() error {
	status := c.s.listener.Status()
	if status.State != "ready" {
		c.status = http.StatusServiceUnavailable
		c.header.Set("Retry-After", "1")
	}
	c.out.writeJSON(serverStatus{status.State, status.Phase, status.Waiting, product.Version})
	return nil
}

//go:embed openapi.yaml
var openAPIText []byte

var openAPI = sync.OnceValues(func() (doc map[string]any, err error) {
	err = yaml.Unmarshal(openAPIText, &doc)
	return doc, err
})

func (c *call) getOpenAPI() error {
	doc, err := openAPI()
	c.out.writeJSON(doc)
	return err
}

func (c *call) getCluster() error {
	if !c.user.Superuser {
		return dberr.New(dberr.InsufficientPrivilege, "must be superuser to view the cluster status")
	}
	o, err := c.s.overview.get(c.ctx, c.s.deps.Overview)
	c.out.writeJSON(o)
	return err
}

// overviewCache caches the last overview, so that the cluster is queried at most once per second however
// many clients ask.
type overviewCache struct {
	mu       sync.Mutex // guards the fields below
	at       time.Time
	overview *rpcclient.Overview
	err      error
}

func (r *overviewCache) get(ctx context.Context, ask func(context.Context) (*rpcclient.Overview, error)) (*rpcclient.Overview, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.at) >= time.Second {
		if r.overview, r.err = ask(ctx); ctx.Err() == nil {
			r.at = time.Now()
		}
	}
	return r.overview, r.err
}
