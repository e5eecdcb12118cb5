package web

import (
	"net/http"
	"net/netip"
	"net/url"
	"path"
	"slices"
	"strings"

	"nodedb.internal/services/base/dberr"
)

// These header values are shared by all responses.
var (
	dataPolicy = []string{"default-src 'none'; frame-ancestors 'none'"}
	pagePolicy = []string{"default-src 'self'; img-src 'self' data:; object-src 'none'; base-uri 'none'; " +
		"form-action 'self'; frame-ancestors 'none'"}
	noSniff  = []string{"nosniff"}
	noStore  = []string{"no-store"}
	jsonType = []string{"application/json"}
)

// checkHost rejects host names that the operator has not configured, to prevent DNS rebinding. The
// owner of a name can point it at this machine, and a browser then treats the owner's page as
// having this server's origin.
func (s *server) checkHost(r *http.Request) error {
	name := strings.ToLower((&url.URL{Host: r.Host}).Hostname())
	if r.Host == "" || name == "localhost" || slices.Contains(s.hosts, name) { // a load balancer's HTTP/1.0 health check has no Host
		return nil
	}
	if _, err := netip.ParseAddr(name); err == nil {
		return nil
	}
	return &withStatus{dberr.New(dberr.InsufficientPrivilege, "the host name in the request is not allowed for this server").
		WithHint("Use the server's IP address, or add the name to --http-hosts."), http.StatusMisdirectedRequest}
}

// checkOrigin rejects requests that a browser sends for a page of another origin, even if only the
// port differs. It does not compare the scheme, because a proxy may have terminated TLS.
func checkOrigin(r *http.Request) error {
	origin, site := r.Header.Get("Origin"), r.Header.Get("Sec-Fetch-Site")
	_, host, _ := strings.Cut(origin, "://")
	if origin != "" && !strings.EqualFold(host, r.Host) || site == "cross-site" || site == "same-site" {
		return dberr.New(dberr.InsufficientPrivilege, "cross-origin requests are not allowed")
	}
	return nil
}

// rejectUncleanPaths rejects the paths that mux would clean and redirect, because a redirected DELETE would
// apply to a different key.
func (s *server) rejectUncleanPaths(mux *http.ServeMux) http.HandlerFunc {
	refuse := s.handler(func(*call) error {
		return dberr.New(dberr.ProtocolViolation, "the path contains an empty segment or a dot segment").
			WithHint("Escape the key, or use /v1/batch.")
	})
	return func(w http.ResponseWriter, r *http.Request) {
		if p := r.URL.EscapedPath(); p != "/" && path.Clean("/"+p) != strings.TrimSuffix(p, "/") {
			refuse(w, r)
		} else {
			mux.ServeHTTP(w, r)
		}
	}
}

// checkQuery rejects unknown query parameters in requests other than GET and HEAD. Ignoring a
// misspelled one could send a write to the wrong schema.
func checkQuery(r *http.Request) error {
	if r.URL.RawQuery == "" {
		return nil
	}
	params, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return errMalformed("the URL is not valid: %v", err)
	}
	for name := range params {
		known := name == "schema" && r.PathValue("name") != "" || r.URL.Path == ingestPath && (name == "schema" || name == "precision")
		if r.Method != http.MethodGet && r.Method != http.MethodHead && !known {
			return errMalformed("unknown query parameter %.40q", name)
		}
	}
	return nil
}
