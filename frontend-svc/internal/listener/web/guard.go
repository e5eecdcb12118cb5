package web

import (
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"nodedb.internal/services/dberr"
)

// Values of headers, which all answers share.
var (
	dataPolicy = []string{"default-src 'none'; frame-ancestors 'none'"}
	pagePolicy = []string{"default-src 'self'; img-src 'self' data:; object-src 'none'; base-uri 'none'; " +
		"form-action 'self'; frame-ancestors 'none'"}
	noSniff  = []string{"nosniff"}
	noStore  = []string{"no-store"}
	jsonType = []string{"application/json"}
)

// checkHost refuses names that the operator has not given: whoever owns a name can have it lead
// to this machine, and a browser then takes his page for one of this server.
func (s *server) checkHost(r *http.Request) error {
	name := strings.ToLower((&url.URL{Host: r.Host}).Hostname())
	if name == "localhost" || slices.Contains(s.hosts, name) {
		return nil
	}
	if _, err := netip.ParseAddr(name); err == nil {
		return nil
	}
	return &withStatus{dberr.New(dberr.InsufficientPrivilege, "this server is not known by that name").
		WithHint("Call it by its address, or add the name to --http-hosts."), http.StatusMisdirectedRequest}
}

// checkOrigin refuses what a browser sends for another's page, be it of another port only. The
// scheme is not compared: a proxy may have ended TLS.
func checkOrigin(r *http.Request) error {
	origin, site := r.Header.Get("Origin"), r.Header.Get("Sec-Fetch-Site")
	_, host, _ := strings.Cut(origin, "://")
	if origin != "" && !strings.EqualFold(host, r.Host) || site == "cross-site" || site == "same-site" {
		return dberr.New(dberr.InsufficientPrivilege, "pages of other origins may not use this server")
	}
	return nil
}
