package rpcclient

import (
	"context"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	membershipv1 "nodedb.internal/proto/gen/nodedb/membership/v1"
)

// JoinToken describes a join token that was created through the control interface.
type JoinToken struct {
	ID      string    `json:"id"`
	Created time.Time `json:"created"`
	Expires time.Time `json:"expires"`
	// Roles lists the roles of the processes that the token admits.
	Roles []string `json:"roles"`
	// Once is set if the token admits only one process. UsedBy names that process after it has
	// joined.
	Once   bool   `json:"once,omitempty"`
	UsedBy string `json:"used_by,omitempty"`
}

// TokenRequest asks for a join token.
type TokenRequest struct {
	Lifetime time.Duration
	Roles    []string // empty means storage, gateway and frontend
	Once     bool
}

func joinToken(t *membershipv1.JoinToken) JoinToken {
	return JoinToken{
		ID: t.GetId(), Created: t.GetCreated().AsTime(), Expires: t.GetExpires().AsTime(),
		Roles: t.GetRoles(), Once: t.GetOnce(), UsedBy: t.GetUsedBy(),
	}
}

// CreateToken creates a join token. The result text is the secret, which cannot be retrieved later.
func (c *Control) CreateToken(ctx context.Context, req TokenRequest) (t JoinToken, text string, err error) {
	r, err := c.cluster.CreateToken(ctx, &membershipv1.CreateTokenRequest{Lifetime: durationpb.New(req.Lifetime), Roles: req.Roles, Once: req.Once})
	if err != nil {
		return t, "", FromStatus(err)
	}
	return joinToken(r.Created), r.Token, nil
}

// Tokens returns the valid join tokens, oldest first.
func (c *Control) Tokens(ctx context.Context) ([]JoinToken, error) {
	r, err := c.cluster.ListTokens(ctx, &membershipv1.ListTokensRequest{})
	if err != nil {
		return nil, FromStatus(err)
	}
	all := make([]JoinToken, 0, len(r.Tokens))
	for _, t := range r.Tokens {
		all = append(all, joinToken(t))
	}
	return all, nil
}

// RevokeToken invalidates a join token.
func (c *Control) RevokeToken(ctx context.Context, id string) error {
	_, err := c.cluster.RevokeToken(ctx, &membershipv1.RevokeTokenRequest{Id: id})
	return FromStatus(err)
}
