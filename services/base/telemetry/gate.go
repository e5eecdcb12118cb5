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

// Gate says who beside this machine is told health and metrics. Its zero value: nobody.
type Gate struct {
	// From are networks that are asked for nothing.
	From []netip.Prefix
	// Password lets in from anywhere; empty: there is none.
	Password string
}

// minPassword is so long that guessing need not be slowed.
const minPassword = 16

// ParseGate reads the settings of a Gate: networks, of which "local" stands for those that this
// machine is on, and the file with the password, if there is one.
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

// ReadPassword reads the password of a Gate; without a file there is none.
func ReadPassword(file string) (string, error) {
	if file == "" {
		return "", nil
	}
	b, err := os.ReadFile(file)
	password := strings.TrimSpace(string(b))
	if err == nil && len(password) < minPassword {
		err = fmt.Errorf("%s: a password has at least %d characters", file, minPassword)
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
	a, _ := netip.ParseAddrPort(addr) // else it is in no network
	return a.Addr().Unmap().WithZone("")
}

// Loopback tells whether a peer's address, host:port, is this machine's.
func Loopback(addr string) bool { return hostOf(addr).IsLoopback() }

// Admits tells whether a peer is answered. authorization is the header of that name: the password
// as a bearer token, or by basic authentication with any user.
func (g Gate) Admits(addr, authorization string) bool {
	return Loopback(addr) || slices.ContainsFunc(g.From, func(p netip.Prefix) bool { return p.Contains(hostOf(addr)) }) || g.knows(authorization)
}

func (g Gate) knows(authorization string) bool {
	given, ok := strings.CutPrefix(authorization, "Bearer ")
	if !ok {
		_, given, _ = (&http.Request{Header: http.Header{"Authorization": {authorization}}}).BasicAuth()
	}
	a, b := sha256.Sum256([]byte(given)), sha256.Sum256([]byte(g.Password))
	return g.Password != "" && subtle.ConstantTimeCompare(a[:], b[:]) == 1
}

// Refusal is what is said to whom a Gate does not admit.
const Refusal = "this process answers its own machine, the networks of --scrape-from, and who shows the password of --scrape-password-file"

// guard puts the gate before a handler. Profiles tell what is in memory, so that no network is enough for them.
func (g Gate) guard(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case !g.Admits(r.RemoteAddr, r.Header.Get("Authorization")):
			w.Header().Set("WWW-Authenticate", `Basic realm="nodedb"`)
			http.Error(w, Refusal, http.StatusUnauthorized)
		case strings.HasPrefix(r.URL.Path, "/debug/") && !Loopback(r.RemoteAddr) && !g.knows(r.Header.Get("Authorization")):
			http.Error(w, "profiles are for this machine, and for who shows the password of --scrape-password-file", http.StatusForbidden)
		default:
			h.ServeHTTP(w, r)
		}
	})
}
