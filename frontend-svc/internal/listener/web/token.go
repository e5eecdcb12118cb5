package web

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"time"

	"nodedb.internal/services/catalog"
	"nodedb.internal/services/dberr"
)

var errToken = dberr.New(dberr.InvalidAuthorization, "the token is not valid, or not any more").WithHint("Log in again.")

// newToken returns signature, time of expiry and name, in base64. The key of the signature is
// the user's verifier: every frontend has it, and no other password or user has the same.
func newToken(u *catalog.User, expires time.Time) string {
	claim := append(binary.BigEndian.AppendUint64(nil, uint64(expires.Unix())), u.Name...)
	return base64.RawURLEncoding.EncodeToString(append(sign(u, claim), claim...))
}

func sign(u *catalog.User, claim []byte) []byte {
	h := hmac.New(sha256.New, binary.BigEndian.AppendUint32([]byte(u.SCRAM), uint32(u.ID)))
	h.Write(claim)
	return h.Sum(nil)
}

// tokenUser returns whom a token stands for.
func tokenUser(token string, find func(name string) *catalog.User, now time.Time) (*catalog.User, error) {
	b, err := base64.RawURLEncoding.DecodeString(token)
	if err != nil || len(b) < sha256.Size+8 {
		return nil, errToken
	}
	signature, claim := b[:sha256.Size], b[sha256.Size:]
	u := find(string(claim[8:]))
	if u == nil || u.SCRAM == "" || !hmac.Equal(signature, sign(u, claim)) || now.Unix() >= int64(binary.BigEndian.Uint64(claim)) {
		return nil, errToken
	}
	return u, nil
}
