package listener

import (
	"context"

	"github.com/xdg-go/scram"

	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/dberr"
)

// ErrMalformed answers what is no message of SCRAM.
var ErrMalformed = dberr.New(dberr.ProtocolViolation, "malformed SCRAM message")

// Challenge has a client prove its password, or its API key, by SCRAM-SHA-256 (RFC 5802, RFC 7677).
// A user that does not exist goes through the same exchange as one whose password is wrong, and
// gets the same answer.
type Challenge struct {
	// Binds tells whether the client may bind its proof to the certificate.
	Binds bool

	claim        *Claim
	stored       security.Verifier
	conversation *scram.ServerConversation
}

// Challenges tells whether the client may have a Challenge.
func (cl *Claim) Challenges() bool { return cl.Methods&cl.login.Method != 0 }

// Challenge begins the exchange. The name within it does not count: libpq leaves it empty.
func (cl *Claim) Challenge() (*Challenge, error) {
	if !cl.Challenges() {
		return nil, cl.otherMethod(cl.login.Method)
	}
	c, v := cl.c, cl.rights.Verifier(&cl.login.Account)
	stored := scram.StoredCredentials{
		KeyFactors: scram.KeyFactors{Salt: string(v.Salt), Iters: v.Iterations}, StoredKey: v.StoredKey, ServerKey: v.ServerKey,
	}
	server, err := scram.SHA256.NewServer(func(string) (scram.StoredCredentials, error) { return stored, nil })
	if err != nil {
		return nil, err
	}
	ch := &Challenge{Binds: c.TLS != nil && len(c.Door.binding) > 0, claim: cl, stored: v, conversation: server.NewConversation()}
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
func (ch *Challenge) Final(ctx context.Context, message string) (*security.Login, string, error) {
	answer, err := ch.conversation.Step(message)
	cl := ch.claim
	right := err == nil && ch.conversation.Valid() && !cl.c.Door.Logins.passwords.empty(cl.login.SCRAM, ch.stored)
	login, err := cl.conclude(ctx, right)
	if err != nil {
		return nil, "", err
	}
	return login, answer, nil
}
