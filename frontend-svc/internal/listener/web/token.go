package web

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/binary"
	"time"

	"nodedb.internal/services/catalog"
	"nodedb.internal/services/dberr"
	"nodedb.internal/services/security"
)

var errToken = dberr.New(dberr.InvalidAuthorization, "the token is not valid, or not any more").WithHint("Log in again.")

// newToken returns a proof, time of expiry and name, in base64. The proof is made as SCRAM's
// (RFC 5802, section 3): the user's verifier, which every frontend has, is enough to check it,
// but to make it takes the key that only the password yields.
func newToken(u *catalog.User, clientKey []byte, expires time.Time) string {
	claim := append(binary.BigEndian.AppendUint64(nil, uint64(expires.Unix())), u.Name...)
	return base64.RawURLEncoding.EncodeToString(append(mask(clientKey, u, claim), claim...))
}

// mask makes a proof of a key, and the key of a proof.
func mask(key []byte, u *catalog.User, claim []byte) []byte {
	h := hmac.New(sha256.New, binary.BigEndian.AppendUint32([]byte(u.SCRAM), uint32(u.ID)))
	h.Write(claim)
	signature := h.Sum(nil)
	subtle.XORBytes(signature, signature, key)
	return signature
}

// tokenUser returns whom a token stands for.
func tokenUser(token string, find func(name string) *catalog.User, now time.Time) (*catalog.User, error) {
	b, err := base64.RawURLEncoding.DecodeString(token)
	if err != nil || len(b) < sha256.Size+8 {
		return nil, errToken
	}
	proof, claim := b[:sha256.Size], b[sha256.Size:]
	u := find(string(claim[8:]))
	if u == nil || now.Unix() >= int64(binary.BigEndian.Uint64(claim)) {
		return nil, errToken
	}
	if v, ok := security.ParseVerifier(u.SCRAM); !ok || !v.Accepts(mask(proof, u, claim)) {
		return nil, errToken
	}
	return u, nil
}
