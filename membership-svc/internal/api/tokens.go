package api

import (
	"context"

	"google.golang.org/protobuf/types/known/timestamppb"

	membershipv1 "nodedb.internal/proto/gen/nodedb/membership/v1"
	"nodedb.internal/services/rpc/rpcclient"
)

// CreateToken creates a join token.
func (s *Server) CreateToken(ctx context.Context, r *membershipv1.CreateTokenRequest) (*membershipv1.CreateTokenResponse, error) {
	t, text, err := s.cluster.CreateToken(ctx, rpcclient.TokenRequest{Lifetime: r.Lifetime.AsDuration(), Roles: r.Roles, Once: r.Once})
	if err != nil {
		return forwardToLeader(ctx, s, err, func(ctx context.Context, c membershipv1.ClusterServiceClient) (*membershipv1.CreateTokenResponse, error) {
			return c.CreateToken(ctx, r)
		})
	}
	return &membershipv1.CreateTokenResponse{Created: joinToken(t), Token: text}, nil
}

func joinToken(t *rpcclient.JoinToken) *membershipv1.JoinToken {
	return &membershipv1.JoinToken{
		Id: t.ID, Created: timestamppb.New(t.Created), Expires: timestamppb.New(t.Expires), Roles: t.Roles, Once: t.Once, UsedBy: t.UsedBy,
	}
}

// ListTokens returns the valid join tokens.
func (s *Server) ListTokens(ctx context.Context, r *membershipv1.ListTokensRequest) (*membershipv1.ListTokensResponse, error) {
	tokens, err := s.cluster.Tokens()
	if err != nil {
		return forwardToLeader(ctx, s, err, func(ctx context.Context, c membershipv1.ClusterServiceClient) (*membershipv1.ListTokensResponse, error) {
			return c.ListTokens(ctx, r)
		})
	}
	resp := &membershipv1.ListTokensResponse{}
	for i := range tokens {
		resp.Tokens = append(resp.Tokens, joinToken(&tokens[i]))
	}
	return resp, nil
}

// RevokeToken invalidates a join token.
func (s *Server) RevokeToken(ctx context.Context, r *membershipv1.RevokeTokenRequest) (*membershipv1.RevokeTokenResponse, error) {
	if err := s.cluster.RevokeToken(ctx, r.Id); err != nil {
		return forwardToLeader(ctx, s, err, func(ctx context.Context, c membershipv1.ClusterServiceClient) (*membershipv1.RevokeTokenResponse, error) {
			return c.RevokeToken(ctx, r)
		})
	}
	return &membershipv1.RevokeTokenResponse{}, nil
}
