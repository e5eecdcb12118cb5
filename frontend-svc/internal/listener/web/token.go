package web

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/binary"
	"time"
	"unicode/utf8"

	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/dberr"
)

var errToken = dberr.New(dberr.InvalidAuthorization, "the token is invalid or has expired").WithHint("Log in again.")

// newToken returns a login token: a proof, the expiry time and the user name, in base64. The proof
// is computed like SCRAM's (RFC 5802, section 3). Every frontend can check it with the user's
// stored verifier, but creating it requires the client key, which can be derived only from the
// password.
func newToken(a *security.Account, clientKey []byte, expires time.Time) string {
	claim := append(binary.BigEndian.AppendUint64(nil, uint64(expires.Unix())), a.Name...)
	return base64.RawURLEncoding.EncodeToString(append(maskKey(clientKey, a, claim), claim...))
}

// maskKey XORs key with a signature of the claim. That turns a client key into a proof, and a proof
// back into the client key.
func maskKey(key []byte, a *security.Account, claim []byte) []byte {
	h := hmac.New(sha256.New, binary.BigEndian.AppendUint32([]byte(a.SCRAM), uint32(a.Role.ID)))
	h.Write(claim)
	signature := h.Sum(nil)
	subtle.XORBytes(signature, signature, key)
	return signature
}

// token is a parsed login token that has not expired.
type token struct{ proof, claim []byte }

func readToken(text string, now time.Time) (t token, ok bool) {
	b, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || len(b) < sha256.Size+8 {
		return t, false
	}
	t = token{b[:sha256.Size], b[sha256.Size:]}
	// The user name may be logged, so reject a token whose name looks like part of another binary
	// secret.
	return t, now.Unix() < int64(binary.BigEndian.Uint64(t.claim)) && utf8.Valid(t.claim[8:])
}

// user returns the unverified user name in the token.
func (t token) user() string { return string(t.claim[8:]) }

// matchesAccount reports whether the token was created with the account's password or API key.
func (t token) matchesAccount(a *security.Account) bool {
	v, ok := security.ParseVerifier(a.SCRAM)
	return ok && v.Accepts(maskKey(t.proof, a, t.claim))
}
