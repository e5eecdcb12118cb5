package issuer

import (
	"crypto/ed25519"
	"encoding/base64"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

type signer struct {
	kid    string
	public ed25519.PublicKey
	secret ed25519.PrivateKey
}

func newSigner(kid string) *signer {
	public, secret, _ := ed25519.GenerateKey(nil)
	return &signer{kid, public, secret}
}

func (s *signer) jwks() string {
	return fmt.Sprintf(`{"keys":[{"kty":"unheard of"},{"kty":"OKP","crv":"Ed25519","kid":%q,"x":%q}]}`, s.kid, base64.RawURLEncoding.EncodeToString(s.public))
}

// sign returns a token with valid claims, overridden by those in other. A nil value removes a
// claim.
func (s *signer) sign(method jwt.SigningMethod, key any, other jwt.MapClaims) string {
	claims := jwt.MapClaims{"iss": "idp", "aud": "db", "sub": "ada", "exp": time.Now().Add(time.Hour).Unix()}
	maps.Copy(claims, other)
	maps.DeleteFunc(claims, func(_ string, v any) bool { return v == nil })
	t := jwt.NewWithClaims(method, claims)
	t.Header["kid"] = s.kid
	token, _ := t.SignedString(key)
	return token
}

func (s *signer) token(other jwt.MapClaims) string {
	return s.sign(jwt.SigningMethodEdDSA, s.secret, other)
}

// provider is an identity provider that serves its keys on a loopback port.
type provider struct {
	*Issuer
	keys  atomic.Pointer[string]
	asked atomic.Int32
}

func serve(t *testing.T, keys string) *provider {
	p := &provider{}
	p.keys.Store(&keys)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		p.asked.Add(1)
		io.WriteString(w, *p.keys.Load())
	}))
	t.Cleanup(server.Close)
	cfg := Config{Keys: server.URL, Issuer: "idp", Audience: "db", Algorithms: "EdDSA", UserClaim: "sub", Refresh: time.Hour}
	err := cfg.Validate()
	if err == nil {
		p.Issuer, err = New(cfg, slog.New(slog.DiscardHandler))
	}
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// pass simulates the passing of time by moving the Issuer's timestamps back.
func (p *provider) pass(d time.Duration) {
	keys := p.Issuer.keys.Load()
	p.tried, keys.read = p.tried.Add(-d), keys.read.Add(-d)
}

func TestOnlyGoodTokensCount(t *testing.T) {
	s := newSigner("1")
	p := serve(t, s.jwks())
	if user, err := p.User(s.token(nil)); user != "ada" || err != nil {
		t.Fatalf("got %q, %v", user, err)
	}
	for name, token := range map[string]string{
		"expired":                  s.token(jwt.MapClaims{"exp": time.Now().Add(-time.Hour).Unix()}),
		"without an expiry":        s.token(jwt.MapClaims{"exp": nil}),
		"not yet valid":            s.token(jwt.MapClaims{"nbf": time.Now().Add(time.Hour).Unix()}),
		"from another issuer":      s.token(jwt.MapClaims{"iss": "other"}),
		"without an issuer":        s.token(jwt.MapClaims{"iss": nil}),
		"for another audience":     s.token(jwt.MapClaims{"aud": "other"}),
		"without an audience":      s.token(jwt.MapClaims{"aud": nil}),
		"without a user name":      s.token(jwt.MapClaims{"sub": 7}),
		"too long":                 s.token(jwt.MapClaims{"more": strings.Repeat("x", maxToken)}),
		"with a wrong signature":   newSigner("1").token(nil),
		"by an unknown key":        newSigner("2").token(nil),
		"not signed":               s.sign(jwt.SigningMethodNone, jwt.UnsafeAllowNoneSignatureType, nil),
		"signed by the public key": s.sign(jwt.SigningMethodHS256, []byte(s.public), nil),
	} {
		if user, err := p.User(token); err == nil || !IsToken(token) {
			t.Errorf("%s: got %q", name, user)
		}
	}
	if n := p.asked.Load(); n != 1 {
		t.Errorf("the provider was asked %d times", n)
	}
}

func TestKeysAreReadAgain(t *testing.T) {
	first, second := newSigner("1"), newSigner("2")
	p := serve(t, first.jwks())
	want := func(what string, s *signer, good bool) {
		t.Helper()
		if _, err := p.User(s.token(nil)); (err == nil) != good {
			t.Fatalf("%s: got %v, want good = %v", what, err, good)
		}
	}
	want("at first", first, true)
	p.keys.Store(new(second.jwks()))
	p.pass(minReloadInterval)
	want("a new key", second, true)
	want("the old one", first, false)

	p.keys.Store(new(first.jwks()))
	p.pass(p.cfg.Refresh)
	want("one that was withdrawn", second, false)

	p.keys.Store(new(strings.Repeat(" ", maxKeys) + first.jwks()))
	p.pass(p.cfg.Refresh)
	want("while the JWKS is too long", first, true)
	p.pass(staleKeyGrace)
	want("after the grace period", first, false)
}

func TestSettingsThatWouldLetStrangersIn(t *testing.T) {
	for name, change := range map[string]func(*Config){
		"no issuer":       func(c *Config) { c.Issuer = "" },
		"no audience":     func(c *Config) { c.Audience = "" },
		"no algorithm":    func(c *Config) { c.Algorithms = "" },
		"a shared secret": func(c *Config) { c.Algorithms = "RS256,HS256" },
		"plain HTTP":      func(c *Config) { c.Keys = "http://idp.invalid/keys" },
	} {
		c := DefaultConfig()
		c.Keys, c.Issuer, c.Audience = "keys.json", "idp", "db"
		if err := c.Validate(); err != nil {
			t.Fatal(err)
		}
		if change(&c); c.Validate() == nil {
			t.Errorf("%s is accepted", name)
		}
	}
}
