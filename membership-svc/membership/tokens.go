package membership

import (
	"bytes"
	"context"
	"encoding/hex"
	"slices"
	"time"

	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/pki"
	"nodedb.internal/services/rpc/rpcclient"
)

const (
	maxTokens        = 100 // valid at the same time
	maxTokenLifetime = 365 * 24 * time.Hour
	// spendTime is the timeout for committing that a token has been used.
	spendTime = 10 * time.Second
)

// describeToken returns the public description of a token. Its ID is a prefix of its hash.
func describeToken(t metagroup.Token) rpcclient.JoinToken {
	if t.Roles == nil {
		t.Roles = pki.Token{}.Roles()
	}
	return rpcclient.JoinToken{
		ID: hex.EncodeToString(t.Hash[:4]), Created: time.UnixMicro(t.Created), Expires: time.UnixMicro(t.Expires),
		Roles: t.Roles, Once: t.Once, UsedBy: t.Node,
	}
}

// validTokens returns the join tokens that have not expired.
func (s *Service) validTokens(st *metagroup.State) []metagroup.Token {
	if st.Cluster == nil {
		return nil
	}
	now := s.now().UnixMicro()
	return slices.DeleteFunc(slices.Clone(st.Cluster.Tokens), func(t metagroup.Token) bool { return t.Expires <= now })
}

// updateTokens passes the unexpired tokens to edit and stores the result.
func (s *Service) updateTokens(ctx context.Context, edit func([]metagroup.Token) ([]metagroup.Token, error)) error {
	if err := s.checkLeader(); err != nil {
		return err
	}
	_, err := s.group.Update(ctx, func(st *metagroup.State) ([]metagroup.Record, error) {
		if st.Cluster == nil {
			return nil, dberr.New(dberr.CannotConnectNow, "the cluster is still being created")
		}
		tokens, err := edit(s.validTokens(st))
		if err != nil {
			return nil, err
		}
		next := *st.Cluster
		next.Tokens = tokens
		return []metagroup.Record{metagroup.Identity.Put(&next)}, nil
	})
	return err
}

// CreateToken creates a join token. Its text is returned only this once.
func (s *Service) CreateToken(ctx context.Context, r rpcclient.TokenRequest) (*rpcclient.JoinToken, string, error) {
	switch {
	case s.admission == nil:
		return nil, "", dberr.New(dberr.FeatureNotSupported, "other processes cannot join this one, because it runs without certificates")
	case r.Lifetime <= 0 || r.Lifetime > maxTokenLifetime:
		return nil, "", dberr.New(dberr.InvalidParameterValue, "the lifetime of a join token must be positive and at most %v, got %v", maxTokenLifetime, r.Lifetime)
	}
	token, err := pki.NewToken(s.admission.CA()).For(r.Roles...)
	if err != nil {
		return nil, "", dberr.New(dberr.InvalidParameterValue, "%v", err)
	}
	hash, now := token.Hash(), s.now()
	t := metagroup.Token{Hash: hash[:], Created: now.UnixMicro(), Expires: now.Add(r.Lifetime).UnixMicro(), Roles: token.Roles(), Once: r.Once}
	err = s.updateTokens(ctx, func(tokens []metagroup.Token) ([]metagroup.Token, error) {
		if len(tokens) >= maxTokens {
			return nil, dberr.New(dberr.ProgramLimitExceeded, "there are %d join tokens already", len(tokens)).
				WithHint("Revoke some: nodedb cluster token revoke ID")
		}
		return append(tokens, t), nil
	})
	if err != nil {
		return nil, "", err
	}
	made := describeToken(t)
	return &made, token.Text(), nil
}

// Tokens returns the valid join tokens, the oldest first.
func (s *Service) Tokens() ([]rpcclient.JoinToken, error) {
	if err := s.checkLeader(); err != nil {
		return nil, err
	}
	var all []rpcclient.JoinToken
	for _, t := range s.validTokens(s.group.State()) {
		all = append(all, describeToken(t))
	}
	return all, nil
}

// RevokeToken invalidates a join token. Processes that joined with it have certificates and stay in
// the cluster.
func (s *Service) RevokeToken(ctx context.Context, id string) error {
	return s.updateTokens(ctx, func(tokens []metagroup.Token) ([]metagroup.Token, error) {
		n := len(tokens)
		tokens = slices.DeleteFunc(tokens, func(t metagroup.Token) bool { return describeToken(t).ID == id })
		if len(tokens) == n {
			return nil, dberr.New(dberr.UndefinedObject, "there is no join token %q", id).
				WithHint("To list the valid tokens, run: nodedb cluster token list. To revoke the token in the file join-token, remove it from that file.")
		}
		return tokens, nil
	})
}

// isIssuedToken reports whether a token came from CreateToken and is still valid. It requires leadership,
// because a follower may not know yet that the token was created or revoked.
func (s *Service) isIssuedToken(token pki.Token) (bool, error) {
	if err := s.checkLeader(); err != nil {
		return false, err
	}
	return indexOf(s.validTokens(s.group.State()), token) >= 0, nil
}

func indexOf(tokens []metagroup.Token, token pki.Token) int {
	hash := token.Hash()
	return slices.IndexFunc(tokens, func(t metagroup.Token) bool { return bytes.Equal(t.Hash, hash[:]) })
}

// redeemToken binds a single-use token to the process that it admits. That process may use it again,
// because the response may have been lost.
func (s *Service) redeemToken(token pki.Token, g *pki.Grant) error {
	tokens := s.validTokens(s.group.State())
	if i := indexOf(tokens, token); i >= 0 && !tokens[i].Once {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), spendTime)
	defer cancel()
	return s.updateTokens(ctx, func(tokens []metagroup.Token) ([]metagroup.Token, error) {
		i := indexOf(tokens, token)
		if i < 0 || tokens[i].Node != "" && (tokens[i].Node != g.Identity.Node || tokens[i].Key != g.Key) {
			return nil, dberr.New(dberr.InvalidAuthorization, "the join token has already been used").
				WithHint("Create another one: nodedb cluster token create")
		}
		tokens[i].Node, tokens[i].Key = g.Identity.Node, g.Key
		return tokens, nil
	})
}
