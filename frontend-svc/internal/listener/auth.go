package listener

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/xdg-go/scram"

	"nodedb.internal/services/catalog"
	"nodedb.internal/services/dberr"
)

// scramRounds is PostgreSQL's number of iterations.
const scramRounds = 4096

// ErrMalformed answers what is no message of SCRAM.
var ErrMalformed = dberr.New(dberr.ProtocolViolation, "malformed SCRAM message")

func errPassword(user string) error {
	return dberr.New(dberr.InvalidPassword, "password authentication failed for user %q", user)
}

// Challenge has a client prove who it is by SCRAM-SHA-256 (RFC 5802, RFC 7677). A user
// that does not exist goes through the same exchange as one whose password is wrong, and
// gets the same answer.
type Challenge struct {
	// Binds tells whether the client may bind its proof to the certificate.
	Binds bool

	name         string
	user         *catalog.User // nil if nobody can log in by that name
	conversation *scram.ServerConversation
}

// Challenge begins the exchange with a client that says it is user. The name within the
// exchange does not count: libpq leaves it empty.
func (c *Conn) Challenge(user string) (*Challenge, error) {
	snap := c.Door.Catalog()
	if snap.Version == 0 {
		return nil, ErrStarting
	}
	known, stored := credentials(snap, user)
	server, err := scram.SHA256.NewServer(func(string) (scram.StoredCredentials, error) { return stored, nil })
	if err != nil {
		return nil, err
	}
	ch := &Challenge{Binds: c.TLS != nil && len(c.Door.binding) > 0, name: user, user: known, conversation: server.NewConversation()}
	if ch.Binds {
		ch.conversation = server.NewConversationWithChannelBinding(scram.ChannelBinding{
			Type: scram.ChannelBindingTLSServerEndpoint, Data: c.Door.binding,
		})
	}
	return ch, nil
}

// First answers the client's first message.
func (ch *Challenge) First(message string) (string, error) {
	answer, err := ch.conversation.Step(message)
	if err != nil {
		return "", ErrMalformed
	}
	return answer, nil
}

// Final checks the client's proof, and returns the server's.
func (ch *Challenge) Final(message string) (*catalog.User, string, error) {
	answer, err := ch.conversation.Step(message)
	if err != nil || !ch.conversation.Valid() || ch.user == nil {
		return nil, "", errPassword(ch.name)
	}
	return ch.user, answer, nil
}

// credentials returns what a proof is checked against, and the user if one of that name
// has a password.
func credentials(snap *catalog.Snapshot, name string) (*catalog.User, scram.StoredCredentials) {
	if user := snap.User(name); user != nil {
		if c, ok := parseVerifier(user.SCRAM); ok {
			return user, c
		}
	}
	return nil, mockCredentials(snap, name)
}

// parseVerifier reads PostgreSQL's stored form of a password.
func parseVerifier(s string) (scram.StoredCredentials, bool) {
	var c scram.StoredCredentials
	rest, ok := strings.CutPrefix(s, "SCRAM-SHA-256$")
	if !ok {
		return c, false
	}
	head, keys, ok1 := strings.Cut(rest, "$")
	rounds, salt, ok2 := strings.Cut(head, ":")
	stored, server, ok3 := strings.Cut(keys, ":")
	if !ok1 || !ok2 || !ok3 {
		return c, false
	}
	n, err := strconv.Atoi(rounds)
	if err != nil || n < 1 {
		return c, false
	}
	var errs [3]error
	var rawSalt []byte
	rawSalt, errs[0] = base64.StdEncoding.DecodeString(salt)
	c.StoredKey, errs[1] = base64.StdEncoding.DecodeString(stored)
	c.ServerKey, errs[2] = base64.StdEncoding.DecodeString(server)
	if errors.Join(errs[:]...) != nil || len(c.StoredKey) != sha256.Size || len(c.ServerKey) != sha256.Size {
		return c, false
	}
	c.Salt, c.Iters = string(rawSalt), n
	return c, true
}

// mockCredentials are a user's who does not exist. The salt is the same each
// time, at every frontend and after a restart, as a real user's is; it follows
// from what no client knows, the oldest user's verifier.
func mockCredentials(snap *catalog.Snapshot, user string) scram.StoredCredentials {
	secret, rounds := "", scramRounds
	var oldest *catalog.User
	for _, u := range snap.Users() {
		if oldest == nil || u.ID < oldest.ID {
			oldest = u
		}
	}
	if oldest != nil {
		secret = oldest.SCRAM
		if c, ok := parseVerifier(secret); ok {
			rounds = c.Iters
		}
	}
	derive := func(what string) []byte {
		h := hmac.New(sha256.New, []byte(secret))
		fmt.Fprintf(h, "%s of nobody: %s", what, user)
		return h.Sum(nil)
	}
	return scram.StoredCredentials{
		KeyFactors: scram.KeyFactors{Salt: string(derive("salt")[:16]), Iters: rounds},
		StoredKey:  derive("stored key"),
		ServerKey:  derive("server key"),
	}
}
