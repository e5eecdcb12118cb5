package listener

import (
	"crypto/hmac"
	"crypto/sha256"
	"fmt"

	"github.com/xdg-go/scram"

	"nodedb.internal/services/catalog"
	"nodedb.internal/services/dberr"
	"nodedb.internal/services/security"
)

// scramRounds is PostgreSQL's number of iterations.
const scramRounds = 4096

// ErrMalformed answers what is no message of SCRAM.
var ErrMalformed = dberr.New(dberr.ProtocolViolation, "malformed SCRAM message")

func errPassword(user string) error {
	return dberr.New(dberr.InvalidPassword, "password authentication failed for user %.63q", user)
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
	known, v := credentials(snap, user)
	stored := scram.StoredCredentials{
		KeyFactors: scram.KeyFactors{Salt: string(v.Salt), Iters: v.Iterations}, StoredKey: v.StoredKey, ServerKey: v.ServerKey,
	}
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
func credentials(snap *catalog.Snapshot, name string) (*catalog.User, security.Verifier) {
	if user := snap.User(name); user != nil {
		if c, ok := security.ParseVerifier(user.SCRAM); ok {
			return user, c
		}
	}
	return nil, mockCredentials(snap, name)
}

// mockCredentials are a user's who does not exist. The salt is the same each
// time, at every frontend and after a restart, as a real user's is; it follows
// from what no client knows, the oldest user's verifier.
func mockCredentials(snap *catalog.Snapshot, user string) security.Verifier {
	secret, rounds := "", scramRounds
	var oldest *catalog.User
	for _, u := range snap.Users() {
		if oldest == nil || u.ID < oldest.ID {
			oldest = u
		}
	}
	if oldest != nil {
		secret = oldest.SCRAM
		if c, ok := security.ParseVerifier(secret); ok {
			rounds = c.Iterations
		}
	}
	derive := func(what string) []byte {
		h := hmac.New(sha256.New, []byte(secret))
		fmt.Fprintf(h, "%s of nobody: %s", what, user)
		return h.Sum(nil)
	}
	return security.Verifier{
		Iterations: rounds,
		Salt:       derive("salt")[:16],
		StoredKey:  derive("stored key"),
		ServerKey:  derive("server key"),
	}
}
