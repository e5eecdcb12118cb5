package telemetry

import (
	"crypto/sha256"
	"crypto/subtle"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strings"
)

// Gate decides which remote clients may read health checks and metrics. The zero value admits only
// loopback.
type Gate struct {
	// From lists the networks that need no password.
	From []netip.Prefix
	// Password, if not empty, admits clients from any address.
	Password string
}

// minPassword is the minimum password length. It is long enough that guessing does not need to be
// rate limited.
const minPassword = 16

// ParseGate builds a Gate from a list of networks and an optional password file. The network
// "local" stands for all networks of this machine.
func ParseGate(networks []string, passwordFile string) (g Gate, err error) {
	for _, n := range networks {
		more, err := parseNetwork(n)
		if err != nil {
			return g, fmt.Errorf("scrape-from: %q: want a network such as 10.0.0.0/8, an address, or local: %w", n, err)
		}
		g.From = append(g.From, more...)
	}
	if g.Password, err = ReadPassword(passwordFile); err != nil {
		return g, fmt.Errorf("scrape-password-file: %w", err)
	}
	return g, nil
}

// ReadPassword reads a Gate's password from a file. It returns "" if file is empty.
func ReadPassword(file string) (string, error) {
	if file == "" {
		return "", nil
	}
	b, err := os.ReadFile(file)
	password := strings.TrimSpace(string(b))
	if err == nil && len(password) < minPassword {
		err = fmt.Errorf("%s: the password must have at least %d characters", file, minPassword)
	}
	return password, err
}

func parseNetwork(s string) (all []netip.Prefix, _ error) {
	if addr, err := netip.ParseAddr(s); err == nil {
		return []netip.Prefix{netip.PrefixFrom(addr.Unmap(), addr.Unmap().BitLen())}, nil
	}
	if s != "local" {
		p, err := netip.ParsePrefix(s)
		return []netip.Prefix{p}, err
	}
	own, err := net.InterfaceAddrs()
	for _, a := range own {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			all = append(all, p)
		}
	}
	return all, err
}

func hostOf(addr string) netip.Addr {
	a, _ := netip.ParseAddrPort(addr) // An invalid address matches no network.
	return a.Addr().Unmap().WithZone("")
}

// Loopback reports whether addr, a host:port, is a loopback address.
func Loopback(addr string) bool { return hostOf(addr).IsLoopback() }

// Admits reports whether a peer may be served. The authorization argument is the Authorization
// header. It can carry the password as a bearer token, or as basic authentication with any user
// name.
func (g Gate) Admits(addr, authorization string) bool {
	return Loopback(addr) || slices.ContainsFunc(g.From, func(p netip.Prefix) bool { return p.Contains(hostOf(addr)) }) || g.hasPassword(authorization)
}

func (g Gate) hasPassword(authorization string) bool {
	given, ok := strings.CutPrefix(authorization, "Bearer ")
	if !ok {
		_, given, _ = (&http.Request{Header: http.Header{"Authorization": {authorization}}}).BasicAuth()
	}
	a, b := sha256.Sum256([]byte(given)), sha256.Sum256([]byte(g.Password))
	return g.Password != "" && subtle.ConstantTimeCompare(a[:], b[:]) == 1
}

// Refusal is the message for clients that a Gate does not admit.
const Refusal = "access denied: connect from this machine or a network in --scrape-from, or send the password from --scrape-password-file"

// guardHandler wraps a handler with the gate's check. Profiles reveal memory contents, so remote clients
// need the password for them even if their network is allowed.
func (g Gate) guardHandler(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case !g.Admits(r.RemoteAddr, r.Header.Get("Authorization")):
			w.Header().Set("WWW-Authenticate", `Basic realm="nodedb"`)
			http.Error(w, Refusal, http.StatusUnauthorized)
		case strings.HasPrefix(r.URL.Path, "/debug/") && !Loopback(r.RemoteAddr) && !g.hasPassword(r.Header.Get("Authorization")):
			http.Error(w, "access denied: to read profiles, connect from this machine or send the password from --scrape-password-file", http.StatusForbidden)
		default:
			h.ServeHTTP(w, r)
		}
	})
}
