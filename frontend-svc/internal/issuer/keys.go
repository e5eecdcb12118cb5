package issuer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/MicahParks/jwkset"
	"github.com/MicahParks/keyfunc/v3"
)

const (
	maxKeys      = 256 << 10 // bytes
	fetchTimeout = 5 * time.Second
	// minReloadInterval is the minimum time between two loads, so that tokens with unknown key IDs cannot flood
	// the provider with requests.
	minReloadInterval = 10 * time.Second
	// staleKeyGrace is how long cached keys stay valid past their refresh time if they cannot be reloaded.
	staleKeyGrace = time.Hour
)

// keySet contains the keys from one load, and the time of that load.
type keySet struct {
	keyfunc.Keyfunc
	read time.Time
}

func isURL(source string) bool { return strings.Contains(source, "://") }

// checkSource rejects a URL from which the keys could be tampered with in transit.
func checkSource(source string) error {
	if !isURL(source) {
		return nil
	}
	if u, err := url.Parse(source); err == nil {
		if host, _ := netip.ParseAddr(u.Hostname()); u.Scheme == "https" && u.Host != "" || u.Scheme == "http" && host.IsLoopback() {
			return nil
		}
	}
	return errors.New("jwt-keys: want a file, an https URL, or an http URL with a loopback address")
}

func openSource(source string) (io.ReadCloser, error) {
	if !isURL(source) {
		return os.Open(source)
	}
	client := http.Client{
		Timeout:       fetchTimeout,
		Transport:     &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true, MaxResponseHeaderBytes: 64 << 10},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	resp, err := client.Get(source)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK {
		resp.Body.Close()
		return nil, fmt.Errorf("the server responded with status %d", resp.StatusCode)
	}
	return resp.Body, nil
}

// readKeys loads a JWKS. It skips keys that are not for signatures or that it cannot parse (RFC
// 7517, section 5).
func readKeys(source string) (*keySet, error) {
	r, err := openSource(source)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	var set jwkset.JWKSMarshal
	if err := json.NewDecoder(http.MaxBytesReader(nil, r, maxKeys)).Decode(&set); err != nil || set.Keys == nil {
		return nil, errors.Join(fmt.Errorf("want a JWKS of up to %d bytes", maxKeys), err)
	}
	store := jwkset.NewMemoryStorage()
	for _, m := range set.Keys {
		key, err := jwkset.NewJWKFromMarshal(m, jwkset.JWKMarshalOptions{}, jwkset.JWKValidateOptions{})
		if err != nil || m.USE == jwkset.UseEnc {
			continue
		}
		if err := store.KeyWrite(context.Background(), key); err != nil {
			return nil, err
		}
	}
	keys, err := keyfunc.New(keyfunc.Options{Storage: store})
	return &keySet{keys, time.Now()}, err
}
