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

// newToken returns a proof, time of expiry and name, in base64. The proof is made as SCRAM's
// (RFC 5802, section 3): the user's verifier, which every frontend has, is enough to check it,
// but to make it takes the key that only the password yields.
func newToken(a *security.Account, clientKey []byte, expires time.Time) string {
	claim := append(binary.BigEndian.AppendUint64(nil, uint64(expires.Unix())), a.Name...)
	return base64.RawURLEncoding.EncodeToString(append(mask(clientKey, a, claim), claim...))
}

// mask makes a proof of a key, and the key of a proof.
func mask(key []byte, a *security.Account, claim []byte) []byte {
	h := hmac.New(sha256.New, binary.BigEndian.AppendUint32([]byte(a.SCRAM), uint32(a.Role.ID)))
	h.Write(claim)
	signature := h.Sum(nil)
	subtle.XORBytes(signature, signature, key)
	return signature
}

// token is one that has not expired.
type token struct{ proof, claim []byte }

func readToken(text string, now time.Time) (t token, ok bool) {
	b, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || len(b) < sha256.Size+8 {
		return t, false
	}
	t = token{b[:sha256.Size], b[sha256.Size:]}
	// The name may be logged, so it must not be a piece of some other secret.
	return t, now.Unix() < int64(binary.BigEndian.Uint64(t.claim)) && utf8.Valid(t.claim[8:])
}

// user returns whose it claims to be.
func (t token) user() string { return string(t.claim[8:]) }

// proves tells whether it was made with the account's password, or API key.
func (t token) proves(a *security.Account) bool {
	v, ok := security.ParseVerifier(a.SCRAM)
	return ok && v.Accepts(mask(t.proof, a, t.claim))
}
