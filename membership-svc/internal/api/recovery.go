package api

import (
	"context"

	"google.golang.org/grpc"

	membershipv1 "nodedb.internal/proto/gen/nodedb/membership/v1"
	"nodedb.internal/services/rpc/rpcclient"
)

// RegisterRecovery adds the recovery check to a gRPC server.
func RegisterRecovery(r grpc.ServiceRegistrar, leader rpcclient.SecurityAdmin) {
	membershipv1.RegisterRecoveryServiceServer(r, &recoveryServer{leader: leader})
}

type recoveryServer struct {
	membershipv1.UnimplementedRecoveryServiceServer

	leader rpcclient.SecurityAdmin
}

// Check runs the recovery check in all processes.
func (s *recoveryServer) Check(ctx context.Context, _ *membershipv1.CheckRequest) (*membershipv1.CheckResponse, error) {
	found, err := s.leader.CheckAll(ctx)
	resp := &membershipv1.CheckResponse{}
	for _, r := range found {
		resp.Repairs = append(resp.Repairs, &membershipv1.Repair{Node: r.Node, Subject: r.Subject, Problem: r.Problem, Action: string(r.Action)})
	}
	return resp, err
}
