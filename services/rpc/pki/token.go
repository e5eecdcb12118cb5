package pki

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Fingerprint is the SHA-256 hash of a CA certificate.
type Fingerprint [sha256.Size]byte

// FingerprintOf returns a certificate's fingerprint.
func FingerprintOf(cert *x509.Certificate) Fingerprint { return sha256.Sum256(cert.Raw) }

// String returns a prefix of the fingerprint that is short enough to compare by eye.
func (f Fingerprint) String() string { return fmt.Sprintf("%x", f[:8]) }

const (
	tokenPrefix = "nodedb-join-"
	tokenV1     = tokenPrefix + "1"
	tokenV2     = tokenPrefix + "2" // this version lists the admitted roles
	secretBytes = 24
	maxToken    = 256
)

// Token allows its holder to join a cluster. The zero Token is invalid.
type Token struct {
	Cluster string
	CA      Fingerprint
	roles   string // admitted roles joined by "+"; empty means all Joiners
	secret  [secretBytes]byte
}

// NewToken generates a token for the cluster of a CA.
func NewToken(a *CA) Token {
	t := Token{Cluster: a.Cluster(), CA: FingerprintOf(a.Certificate())}
	rand.Read(t.secret[:])
	return t
}

// Joiners returns the roles that can join with a token.
func Joiners() []Role { return []Role{Storage, Gateway, Frontend} }

// For returns a token that admits only the given roles, or all Joiners if none are given. The
// result is a different token from t, because members also compare the roles.
func (t Token) For(roles ...string) (Token, error) {
	var names []string
	for _, r := range Joiners() {
		if slices.Contains(roles, string(r)) {
			names = append(names, string(r))
		}
	}
	for _, r := range roles {
		if !slices.Contains(names, r) {
			return Token{}, fmt.Errorf("a join token is for some of %v, not for %.20q", Joiners(), r)
		}
	}
	t.roles = strings.Join(names, "+")
	return t, nil
}

// Admits reports whether a process of a role may join by the token.
func (t Token) Admits(r Role) bool { return slices.Contains(t.Roles(), string(r)) }

// Roles returns the names of the roles that the token admits.
func (t Token) Roles() (names []string) {
	for _, r := range Joiners() {
		if t.roles == "" || slices.Contains(strings.Split(t.roles, "+"), string(r)) {
			names = append(names, string(r))
		}
	}
	return names
}

// String returns the token without its secret; see Text.
func (t Token) String() string {
	return "join token of cluster " + t.Cluster + ", authority " + t.CA.String()
}

// Text returns the complete token, which must be kept secret.
func (t Token) Text() string {
	enc := base64.RawURLEncoding
	parts := []string{tokenV1, t.Cluster, enc.EncodeToString(t.CA[:]), enc.EncodeToString(t.secret[:])}
	if t.roles != "" {
		parts = append([]string{tokenV2, t.roles}, parts[1:]...)
	}
	return strings.Join(parts, ".")
}

// Hash returns the token's SHA-256. The hash need not be kept secret, because the token has too
// much entropy for a brute-force search.
func (t Token) Hash() [sha256.Size]byte { return sha256.Sum256([]byte(t.Text())) }

// ParseToken decodes the output of Text. Errors do not show the token.
func ParseToken(s string) (Token, error) {
	if len(s) > maxToken {
		return Token{}, fmt.Errorf("join token: %d characters are too many", len(s))
	}
	parts := strings.Split(s, ".")
	if !strings.HasPrefix(parts[0], tokenPrefix) {
		return Token{}, errors.New("join token: invalid format; a token begins with " + tokenV1)
	}
	want, known := map[string]int{tokenV1: 4, tokenV2: 5}[parts[0]]
	if !known {
		return Token{}, fmt.Errorf("join token: version %.20q is not known here, 1 and 2 are", strings.TrimPrefix(parts[0], tokenPrefix))
	}
	if len(parts) != want {
		return Token{}, fmt.Errorf("join token: %d parts, want %d: it was not copied whole", len(parts), want)
	}
	var t Token
	if parts[0] == tokenV2 {
		var err error
		if t, err = t.For(strings.Split(parts[1], "+")...); err != nil || t.roles != parts[1] {
			return Token{}, errors.New("join token: it was not copied whole")
		}
		parts = parts[1:]
	}
	t.Cluster = parts[1]
	if err := validateCluster(t.Cluster); err != nil {
		return Token{}, fmt.Errorf("join token: cluster: %w", err)
	}
	if !decodeExactly(t.CA[:], parts[2]) || !decodeExactly(t.secret[:], parts[3]) {
		return Token{}, errors.New("join token: it was not copied whole")
	}
	return t, nil
}

// decodeExactly fills dst from unpadded base64url and accepts only the canonical encoding.
func decodeExactly(dst []byte, s string) bool {
	enc := base64.RawURLEncoding.Strict()
	if len(s) != enc.EncodedLen(len(dst)) || strings.ContainsAny(s, "\r\n") {
		return false
	}
	n, err := enc.Decode(dst, []byte(s))
	return err == nil && n == len(dst)
}

// Equal compares two tokens, using a constant-time comparison for the secret.
func (t Token) Equal(o Token) bool {
	return t.Cluster == o.Cluster && t.CA == o.CA && t.roles == o.roles && subtle.ConstantTimeCompare(t.secret[:], o.secret[:]) == 1
}
