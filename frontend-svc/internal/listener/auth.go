package listener

import (
	"context"

	"github.com/xdg-go/scram"

	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/dberr"
)

// ErrMalformed is the error for an invalid SCRAM message.
var ErrMalformed = dberr.New(dberr.ProtocolViolation, "malformed SCRAM message")

// Challenge is a SCRAM-SHA-256 exchange (RFC 5802, RFC 7677) in which a client proves that it knows
// its password or API key. A user that does not exist goes through the same exchange, and gets the
// same error, as one whose password is wrong.
type Challenge struct {
	// Binds reports whether the client may use channel binding.
	Binds bool

	claim        *LoginAttempt
	stored       security.Verifier
	conversation *scram.ServerConversation
}

// Challenges reports whether the login rules let the client authenticate with a password or API
// key, and so with a Challenge.
func (cl *LoginAttempt) Challenges() bool { return cl.Methods&cl.login.Method != 0 }

// Challenge begins a SCRAM exchange. The user name inside the SCRAM messages is ignored, because
// libpq leaves it empty.
func (cl *LoginAttempt) Challenge() (*Challenge, error) {
	if !cl.Challenges() {
		return nil, cl.errMethodNotAllowed(cl.login.Method)
	}
	c, v := cl.c, cl.privileges.Verifier(&cl.login.Account)
	stored := scram.StoredCredentials{
		KeyFactors: scram.KeyFactors{Salt: string(v.Salt), Iters: v.Iterations}, StoredKey: v.StoredKey, ServerKey: v.ServerKey,
	}
	server, err := scram.SHA256.NewServer(func(string) (scram.StoredCredentials, error) { return stored, nil })
	if err != nil {
		return nil, err
	}
	ch := &Challenge{Binds: c.TLS != nil && len(c.Listener.binding) > 0, claim: cl, stored: v, conversation: server.NewConversation()}
	if ch.Binds {
		ch.conversation = server.NewConversationWithChannelBinding(scram.ChannelBinding{
			Type: scram.ChannelBindingTLSServerEndpoint, Data: c.Listener.binding,
		})
	}
	return ch, nil
}

// First returns the response to the client's first message.
func (ch *Challenge) First(message string) (string, error) {
	answer, err := ch.conversation.Step(message)
	if err != nil {
		return "", ErrMalformed
	}
	return answer, nil
}

// Final verifies the client's proof. It returns the login and the server's final message.
func (ch *Challenge) Final(ctx context.Context, message string) (*security.Login, string, error) {
	answer, err := ch.conversation.Step(message)
	cl := ch.claim
	right := err == nil && ch.conversation.Valid() && !cl.c.Listener.Logins.passwords.isEmptyPassword(cl.login.SCRAM, ch.stored)
	login, err := cl.finishPasswordLogin(ctx, right)
	if err != nil {
		return nil, "", err
	}
	return login, answer, nil
}
