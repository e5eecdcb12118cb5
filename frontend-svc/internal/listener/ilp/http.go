package ilp

import (
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/frontend-svc/internal/session"
	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/product"
)

type route struct {
	methods    []string
	needsLogin bool
	// serve sends the response, unless it returns an error.
	serve func(*request) error
}

var (
	get  = []string{http.MethodGet, http.MethodHead}
	post = []string{http.MethodPost}
)

var routes = map[string]route{
	"/write":        {post, true, func(r *request) error { return r.serveWrite("db") }},
	"/api/v2/write": {post, true, func(r *request) error { return r.serveWrite("bucket") }},
	"/query":        {[]string{http.MethodGet, http.MethodPost}, true, (*request).serveQuery},
	"/api/v2/me":    {get, true, (*request).describeUser},
	"/ping":         {get, false, (*request).servePing},
	"/health":       {get, false, (*request).serveHealth},
	"/ready":        {get, false, (*request).serveReady},
}

// request is one HTTP request and its response.
type request struct {
	*http.Request
	server *server
	conn   *listener.Conn
	w      http.ResponseWriter
	params url.Values

	login   *security.Login  // nil until the client has logged in
	session *session.Session // nil until it is needed
}

// ServeHTTP serves one request.
func (s *server) ServeHTTP(w http.ResponseWriter, httpRequest *http.Request) {
	r := &request{Request: httpRequest, server: s, conn: listener.ConnOf(httpRequest.Context()), w: w}
	w.Header().Set("X-Influxdb-Version", product.Version)
	w.Header().Set("X-Influxdb-Build", "NodeDB")
	if r.ContentLength != 0 { // This also covers a body that net/http only discards.
		r.setReadDeadline(time.Now().Add(s.cfg.StartTimeout))
	}
	err := r.conn.Guard(r.dispatch)
	// The response is still buffered, so the client's next request does not find this login counted.
	if r.session != nil {
		r.conn.CloseSession(r.session)
	}
	r.conn.Logout()
	if err != nil {
		r.sendError(err)
	}
}

func (r *request) dispatch() (err error) {
	route, ok := routes[r.URL.Path]
	if !ok {
		return newStatusError(http.StatusNotFound, "there is no such path; send lines to /write or /api/v2/write")
	}
	if !slices.Contains(route.methods, r.Method) {
		r.w.Header().Set("Allow", strings.Join(route.methods, ", "))
		return newStatusError(http.StatusMethodNotAllowed, "this path does not accept that method")
	}
	// A parameter that is skipped could send the lines to another schema.
	if r.params, err = url.ParseQuery(r.URL.RawQuery); err != nil {
		return newStatusError(http.StatusBadRequest, "the parameters of the URL are not correctly escaped")
	}
	if route.needsLogin {
		if err := r.logIn(); err != nil {
			return err
		}
	}
	return route.serve(r)
}

func (r *request) logIn() error {
	// A browser adds a client certificate or a saved password to the requests of any page.
	if site := r.Header.Get("Sec-Fetch-Site"); r.Header.Get("Origin") != "" || site != "" && site != "none" {
		return dberr.New(dberr.InsufficientPrivilege, "web pages may not use this port")
	}
	if err := r.conn.Admit(); err != nil {
		return err
	}
	user, secret, ok := r.credentials()
	if !ok && r.conn.CommonName() == "" {
		return errNoCredentials
	}
	login, err := r.conn.Login(r.Context(), user, secret)
	if err != nil {
		return err
	}
	if err := r.conn.Register(login); err != nil {
		return err
	}
	r.login = login
	return nil
}

var errNoCredentials = dberr.New(dberr.InvalidAuthorization,
	`the request has no credentials: use Basic authentication, the parameters u and p, or "Authorization: Token" with an API key or user:password`)

// credentials returns the user and the secret of the request. API keys and JWTs have no user.
func (r *request) credentials() (user, secret string, ok bool) {
	if user, secret, ok := r.BasicAuth(); ok {
		return user, secret, true
	}
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if token != "" && (strings.EqualFold(scheme, "Token") || strings.EqualFold(scheme, "Bearer")) {
		if user, password, ok := strings.Cut(token, ":"); ok {
			return user, password, true
		}
		return "", token, true
	}
	user, secret = r.params.Get("u"), r.params.Get("p")
	return user, secret, user != "" || secret != ""
}

func (r *request) setReadDeadline(t time.Time) { http.NewResponseController(r.w).SetReadDeadline(t) }

func sendJSON[T any](w http.ResponseWriter, status int, body T) {
	text, _ := json.Marshal(body) // The bodies have only strings and integers.
	text = append(text, '\n')
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Content-Length", strconv.Itoa(len(text)))
	if status == http.StatusServiceUnavailable {
		w.Header().Set("Retry-After", "1")
	}
	w.WriteHeader(status)
	w.Write(text)
}

func (r *request) describeUser() error {
	role := r.login.Role
	sendJSON(r.w, http.StatusOK, map[string]string{"id": strconv.FormatUint(uint64(role.ID), 10), "name": role.Name, "status": "active"})
	return nil
}

// checkReady returns an error unless the server accepts writes.
func (r *request) checkReady() error {
	if state := r.server.listener.Status().State; state != "ready" {
		return dberr.New(dberr.CannotConnectNow, "the server is not ready: its state is %q", state)
	}
	return nil
}

func (r *request) servePing() error {
	if err := r.checkReady(); err != nil {
		return err
	}
	if verbose, _ := strconv.ParseBool(r.params.Get("verbose")); verbose {
		sendJSON(r.w, http.StatusOK, map[string]string{"version": product.Version})
	} else {
		r.w.WriteHeader(http.StatusNoContent)
	}
	return nil
}

func (r *request) serveHealth() error {
	status, body := http.StatusOK, map[string]string{"name": "nodedb", "version": product.Version, "status": "pass", "message": "ready for writes"}
	if err := r.checkReady(); err != nil {
		status, body["status"], body["message"] = http.StatusServiceUnavailable, "fail", dberr.From(err).Message
	}
	sendJSON(r.w, status, body)
	return nil
}

func (r *request) serveReady() error {
	if err := r.checkReady(); err != nil {
		return err
	}
	started := r.server.started
	sendJSON(r.w, http.StatusOK, map[string]string{
		"status": "ready", "started": started.UTC().Format(time.RFC3339Nano), "up": time.Since(started).String(),
	})
	return nil
}
