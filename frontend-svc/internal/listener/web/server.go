// Package web is the listener for HTTP and WebSocket clients. openapi.yaml lists its routes, and
// docs/reference/http.md is its manual.
//
// Each request gets its own session, and a WebSocket keeps one session until it closes. The package
// holds no client state between requests: tokens are verified against the catalog, and the
// responses for idempotency keys are stored in a table. Any frontend can therefore serve the next
// request.
package web

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/services/base/config"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
)

// Protocol describes the HTTP protocol.
var Protocol = listener.Protocol{Name: "http", Prefix: "http", Clients: "HTTP clients", Port: 6480, ALPN: "http/1.1", Lowest: '\n'}

// Config contains the settings of the HTTP listener. MaxMessage limits request bodies, and
// responses that are not streamed.
type Config struct {
	listener.Config
	// Hosts is a comma-separated list of the host names that clients may use for the server. IP
	// addresses and localhost are always allowed.
	Hosts string
	// TokenLife is how long a login token is valid.
	TokenLife time.Duration
}

// DefaultConfig returns the defaults.
func DefaultConfig() Config {
	c := Config{Config: listener.DefaultConfig(), TokenLife: 12 * time.Hour}
	c.MaxConnections, c.MaxMessage = 2000, 16<<20
	return c
}

// Configure registers the settings that are specific to HTTP.
func (c *Config) Configure(set *config.Set) {
	set.StartGroup(Protocol.Clients)
	set.String(&c.Hosts, "http-hosts", "host names that HTTP clients may use for this server, in addition to IP addresses and localhost")
	set.Duration(&c.TokenLife, "http-token-ttl", "how long the token or cookie of an HTTP login is valid")
	set.Alias("http-token-life", "http-token-ttl")
	set.Check(func() error {
		if c.TokenLife < time.Second {
			return errors.New("http-token-ttl must be at least 1s")
		}
		return nil
	})
}

// Deps contains the dependencies that this listener needs in addition to listener.Options.
type Deps struct {
	// Overview fetches the state of the cluster.
	Overview func(context.Context) (*rpcclient.Overview, error)
	// Console serves the paths outside /v1/, without authentication. It may be nil.
	Console http.Handler
}

type server struct {
	listener           *listener.Listener
	cfg                Config
	deps               Deps
	hosts              []string
	overview           overviewCache
	idempotentRequests atomic.Uint64 // counts requests with an idempotency key
}

// access specifies who may use a route.
type access uint8

const (
	always access = iota // any client, even during startup and shutdown
	anybody
	users
)

// methods maps HTTP methods to the handlers of a route. If a handler succeeds, the contents of
// call.out are sent as the response.
type methods map[string]func(*call) error

type route struct {
	path    string
	access  access
	methods methods
}

var routes = []route{
	{"/v1/status", always, methods{"GET": (*call).getStatus}},
	{"/v1/openapi.json", always, methods{"GET": (*call).getOpenAPI}},
	{"/v1/login", anybody, methods{"POST": (*call).serveLogin}},
	{"/v1/logout", always, methods{"POST": (*call).serveLogout}},
	{"/v1/session", users, methods{"GET": (*call).getSession}},
	{"/v1/cluster", users, methods{"GET": (*call).getCluster}},
	{"/v1/query", users, methods{"POST": (*call).serveQuery}},
	{"/v1/query/stream", users, methods{"POST": (*call).serveStream}},
	{"/v1/batch", users, methods{"POST": (*call).serveBatch}},
	{ingestPath, users, methods{"POST": (*call).serveIngest}},
	{"/v1/collections", users, methods{"GET": (*call).listCollections}},
	{"/v1/collections/{name}", users, methods{"GET": (*call).listDocuments, "POST": documentHandler(rpcclient.Insert)}},
	{"/v1/collections/{name}/{key...}", users, methods{
		"GET": documentHandler(rpcclient.Get), "PUT": documentHandler(rpcclient.Put),
		"PATCH": documentHandler(rpcclient.Patch), "DELETE": documentHandler(rpcclient.Delete),
	}},
	{"/v1/search/{name}", users, methods{"POST": (*call).serveSearch}},
	{"/v1/graphs/{name}/neighbors", users, methods{"POST": graphHandler(rpcclient.Neighbors)}},
	{"/v1/graphs/{name}/paths", users, methods{"POST": graphHandler(rpcclient.Path)}},
	{"/v1/streams/{name}/poll", users, methods{"POST": onStream((*call).servePoll)}},
	{"/v1/streams/{name}/commit", users, methods{"POST": onStream((*call).serveCommit)}},
	{"/v1/streams/{name}/events", users, methods{"GET": onStream((*call).serveEvents)}},
	{"/v1/topics/{name}/poll", users, methods{"POST": onTopic((*call).servePoll)}},
	{"/v1/topics/{name}/commit", users, methods{"POST": onTopic((*call).serveCommit)}},
	{"/v1/topics/{name}/events", users, methods{"GET": onTopic((*call).serveEvents)}},
	{"/v1/topics/{name}/publish", users, methods{"POST": onTopic((*call).servePublish)}},
	{"/v1/ws", users, methods{"GET": (*call).upgradeToWebSocket}},
}

// New returns the HTTP listener, which has no socket yet.
func New(cfg Config, o listener.Options, deps Deps) (_ *listener.Listener, err error) {
	s := &server{cfg: cfg, deps: deps, hosts: strings.Fields(strings.ReplaceAll(strings.ToLower(cfg.Hosts), ",", " "))}
	mux := http.NewServeMux()
	for _, r := range routes {
		mux.Handle(r.path, s.handler(r.serve))
	}
	mux.Handle("/", s.handler((*call).serveConsole))
	s.listener, err = listener.NewHTTP(Protocol, cfg.Config, o, s.rejectUncleanPaths(mux))
	return s.listener, err
}

func (r route) serve(c *call) error {
	if err := checkOrigin(c.r); err != nil {
		return err
	}
	f := r.methods[c.r.Method]
	if c.r.Method == http.MethodHead {
		f = r.methods[http.MethodGet]
	}
	if f == nil {
		c.header.Set("Allow", strings.Join(slices.Sorted(maps.Keys(r.methods)), ", "))
		return newStatusError(http.StatusMethodNotAllowed, "the method is not allowed for this path")
	}
	if err := checkQuery(c.r); err != nil {
		return err
	}
	if keys := c.r.Header["Idempotency-Key"]; len(keys) > 1 || slices.Contains(keys, "") {
		return errMalformed("the Idempotency-Key header must not be empty or repeated") // the client relies on the key, so it cannot be ignored
	}
	if err := c.admit(r.access); err != nil {
		return err
	}
	return f(c)
}

func (c *call) serveConsole() error {
	if c.s.deps.Console == nil || strings.HasPrefix(c.r.URL.Path, "/v1/") || c.r.Method != http.MethodGet && c.r.Method != http.MethodHead {
		return dberr.New(dberr.UndefinedObject, "there is no such path").WithHint("/v1/openapi.json lists all paths.")
	}
	c.sent = true
	c.header["Content-Security-Policy"] = pagePolicy
	c.s.deps.Console.ServeHTTP(c.w, c.r)
	return nil
}
