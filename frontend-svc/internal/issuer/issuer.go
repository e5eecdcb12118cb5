// Package issuer verifies the JSON Web Tokens (RFC 7519) of one identity provider against the
// provider's public keys (JWKS, RFC 7517), which it reads from a file or a URL.
//
// The package only determines which user a token identifies. The listener decides whether that user
// may log in. Keys are loaded when a token needs them. An Issuer is safe for concurrent use.
package issuer

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/base/config"
)

const (
	maxToken = 16 << 10
	leeway   = 30 * time.Second // tolerated clock skew
)

// algorithms lists the supported signature algorithms. All use public keys, because with a shared
// secret anyone who can verify a token can also forge one.
var algorithms = []string{"RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512", "EdDSA"}

// Config specifies which tokens are accepted.
type Config struct {
	Keys             string // a file or a URL; empty disables JWTs
	Issuer, Audience string
	Algorithms       string // comma-separated
	UserClaim        string
	Refresh          time.Duration
}

// DefaultConfig returns the defaults.
func DefaultConfig() Config {
	return Config{Algorithms: "RS256,ES256", UserClaim: "sub", Refresh: 5 * time.Minute}
}

// Configure registers the settings.
func (c *Config) Configure(set *config.Set) {
	set.String(&c.Keys, "jwt-keys", "file or https URL with the public keys (JWKS) that verify client JWTs")
	set.String(&c.Issuer, "jwt-issuer", "required value of a JWT's iss claim")
	set.String(&c.Audience, "jwt-audience", "required value of a JWT's aud claim")
	set.String(&c.Algorithms, "jwt-algorithms", "comma-separated signature algorithms that are accepted for JWTs")
	set.String(&c.UserClaim, "jwt-user-claim", "JWT claim that contains the role name")
	set.Duration(&c.Refresh, "jwt-refresh", "how long the keys from --jwt-keys are cached before they are reloaded")
}

// Validate rejects settings that are incomplete or insecure.
func (c *Config) Validate() error {
	switch {
	case c.Keys == "":
		return nil
	case c.Issuer == "" || c.Audience == "" || c.UserClaim == "":
		return errors.New("jwt-keys requires jwt-issuer, jwt-audience and jwt-user-claim")
	case c.Refresh <= 0:
		return errors.New("jwt-refresh must be positive")
	}
	for a := range strings.SplitSeq(c.Algorithms, ",") {
		if !slices.Contains(algorithms, a) {
			return fmt.Errorf("jwt-algorithms %q: want one or more of %s", c.Algorithms, strings.Join(algorithms, ","))
		}
	}
	return checkSource(c.Keys)
}

// Issuer verifies the tokens of one identity provider.
type Issuer struct {
	cfg    Config
	log    *slog.Logger
	parser *jwt.Parser
	keys   atomic.Pointer[keySet] // nil until the first successful load

	mu    sync.Mutex // held while loading the keys; guards tried
	tried time.Time
}

// New returns the Issuer for a valid Config, or nil if cfg.Keys is empty. If the keys are in a
// file, New loads it immediately and fails if it cannot.
func New(cfg Config, log *slog.Logger) (*Issuer, error) {
	if cfg.Keys == "" {
		return nil, nil
	}
	i := &Issuer{cfg: cfg, log: log, parser: jwt.NewParser(
		jwt.WithValidMethods(strings.Split(cfg.Algorithms, ",")), jwt.WithIssuer(cfg.Issuer), jwt.WithAudience(cfg.Audience),
		jwt.WithExpirationRequired(), jwt.WithLeeway(leeway), jwt.WithTimeFunc(clock.Now),
	)}
	if !isURL(cfg.Keys) {
		keys, err := readKeys(cfg.Keys)
		if err != nil {
			return nil, fmt.Errorf("jwt-keys: %w", err)
		}
		i.keys.Store(keys)
	}
	return i, nil
}

// IsToken reports whether s looks like a JWT.
func IsToken(s string) bool { return strings.HasPrefix(s, "eyJ") && strings.Count(s, ".") == 2 }

// User verifies a token and returns the user name in it. Its errors are meant for the server log,
// and never contain the token.
func (i *Issuer) User(token string) (string, error) {
	switch {
	case i == nil:
		return "", errors.New("--jwt-keys is not set on this frontend")
	case len(token) > maxToken:
		return "", errors.New("the token is too long")
	}
	claims := jwt.MapClaims{}
	t, err := i.parser.ParseWithClaims(token, claims, i.verificationKey)
	if err != nil {
		return "", err
	}
	if _, ok := t.Header["crit"]; ok { // RFC 7515, section 4.1.11
		return "", errors.New("the token requires unsupported extensions (crit header)")
	}
	user, _ := claims[i.cfg.UserClaim].(string)
	if user == "" {
		return "", fmt.Errorf("the token has no claim %q", i.cfg.UserClaim)
	}
	return user, nil
}

var errNoKeys = errors.New("the keys from --jwt-keys cannot be loaded")

// verificationKey returns the public key that verifies a token. When the cached keys are due for a refresh, one
// caller reloads them while the others keep using the cache.
func (i *Issuer) verificationKey(t *jwt.Token) (any, error) {
	if keys := i.keys.Load(); keys != nil && time.Since(keys.read) > i.cfg.Refresh && i.mu.TryLock() {
		i.refreshKeys()
		i.mu.Unlock()
	}
	key, unknown := i.findKey(t)
	if unknown == nil {
		return key, nil
	}
	i.mu.Lock() // the provider may have added the key since the last load
	defer i.mu.Unlock()
	failed := i.refreshKeys()
	key, err := i.findKey(t)
	if err != nil {
		return nil, cmp.Or(failed, err)
	}
	return key, nil
}

func (i *Issuer) findKey(t *jwt.Token) (any, error) {
	keys := i.keys.Load()
	if keys == nil || time.Since(keys.read) > i.cfg.Refresh+staleKeyGrace {
		return nil, errNoKeys
	}
	return keys.Keyfunc.Keyfunc(t)
}

// refreshKeys reloads the keys, unless the last attempt was very recent. The caller holds i.mu.
func (i *Issuer) refreshKeys() error {
	if time.Since(i.tried) < min(minReloadInterval, i.cfg.Refresh) {
		return nil
	}
	keys, err := readKeys(i.cfg.Keys)
	if i.tried = time.Now(); err != nil {
		i.log.Warn("cannot load the keys that verify JWTs", "err", err)
		return errNoKeys
	}
	i.keys.Store(keys)
	return nil
}
