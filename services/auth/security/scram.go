package security

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/xdg-go/stringprep"
)

// ScramIterations is the iteration count of the hash, the same as in PostgreSQL.
const ScramIterations = 4096

const saltBytes = 16

// ScramVerifier returns the stored form of a password for SCRAM-SHA-256 (RFC 5802, RFC 7677), with
// a new random salt. The format is the same as in PostgreSQL:
// SCRAM-SHA-256$<iterations>:<salt>$<stored key>:<server key>.
func ScramVerifier(password string) (string, error) {
	salt := make([]byte, saltBytes)
	if _, err := rand.Read(salt); err != nil {
		return "", fmt.Errorf("generate a salt: %w", err)
	}
	return scramVerifier(password, salt, ScramIterations)
}

func scramVerifier(password string, salt []byte, iterations int) (string, error) {
	client, server, err := ScramKeys(password, salt, iterations)
	if err != nil {
		return "", err
	}
	stored, b64 := sha256.Sum256(client), base64.StdEncoding.EncodeToString
	return fmt.Sprintf("SCRAM-SHA-256$%d:%s$%s:%s", iterations, b64(salt), b64(stored[:]), b64(server)), nil
}

// ScramKeys derives the client and server keys of a password. Only a hash of the client key is ever
// stored.
func ScramKeys(password string, salt []byte, iterations int) (client, server []byte, err error) {
	// RFC 4013 lists U+200B both as a space and as a character that is mapped to nothing. PostgreSQL
	// and its clients treat it as a space. They also use a password unchanged if SASLprep rejects
	// it.
	prepared, err := stringprep.SASLprep.Prepare(strings.ReplaceAll(password, "\u200b", " "))
	if err != nil {
		prepared = password
	}
	salted, err := pbkdf2.Key(sha256.New, prepared, salt, iterations, sha256.Size)
	if err != nil {
		return nil, nil, fmt.Errorf("derive a key from the password: %w", err)
	}
	return computeHMAC(salted, "Client Key"), computeHMAC(salted, "Server Key"), nil
}

// Verifier is the parsed form of the result of ScramVerifier.
type Verifier struct {
	Iterations                 int
	Salt, StoredKey, ServerKey []byte
}

// ParseVerifier parses a SCRAM password verifier in the format that PostgreSQL stores.
func ParseVerifier(s string) (v Verifier, ok bool) {
	rest, ok := strings.CutPrefix(s, "SCRAM-SHA-256$")
	head, keys, _ := strings.Cut(rest, "$")
	rounds, salt, _ := strings.Cut(head, ":")
	stored, server, _ := strings.Cut(keys, ":")
	var errs [4]error
	v.Iterations, errs[0] = strconv.Atoi(rounds)
	v.Salt, errs[1] = base64.StdEncoding.DecodeString(salt)
	v.StoredKey, errs[2] = base64.StdEncoding.DecodeString(stored)
	v.ServerKey, errs[3] = base64.StdEncoding.DecodeString(server)
	return v, ok && errors.Join(errs[:]...) == nil && v.Iterations > 0 && len(v.Salt) > 0 &&
		len(v.StoredKey) == sha256.Size && len(v.ServerKey) == sha256.Size
}

// Accepts reports whether clientKey is the client key of the password.
func (v Verifier) Accepts(clientKey []byte) bool {
	stored := sha256.Sum256(clientKey)
	return hmac.Equal(stored[:], v.StoredKey)
}

func computeHMAC(key []byte, message string) []byte {
	m := hmac.New(sha256.New, key)
	m.Write([]byte(message))
	return m.Sum(nil)
}
