package control

import (
	"context"
	"crypto/x509"
	"slices"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"nodedb.internal/services/base/telemetry"
	"nodedb.internal/services/rpc/pki"
)

// access specifies which callers may call a method.
type access struct {
	roles []pki.Role
	// anonymous allows callers without a certificate. The method must authenticate them itself.
	anonymous bool
	// plain allows loopback callers when the interface runs without TLS. gated extends that to the
	// callers that Config.Gate admits.
	plain, gated bool
}

var (
	plain = access{roles: pki.Roles(), plain: true, gated: true}
	// everybody allows any caller with a certificate of the cluster.
	everybody        = access{roles: pki.Roles()}
	anonymousAllowed = access{roles: pki.Roles(), anonymous: true}
	// viewers may read the cluster's state. Frontends need this for the console.
	viewers = access{roles: []pki.Role{pki.Admin, pki.Membership, pki.Frontend}}
	// admins may change the cluster. Membership processes need this to forward requests to the
	// leader.
	admins = access{roles: []pki.Role{pki.Admin, pki.Membership}}
)

// methods holds the access rule of each method. Calls to other methods are refused.
var methods = map[string]access{
	"/grpc.health.v1.Health/Check":                                   plain,
	"/grpc.health.v1.Health/List":                                    plain,
	"/grpc.health.v1.Health/Watch":                                   plain,
	"/grpc.reflection.v1.ServerReflection/ServerReflectionInfo":      plain,
	"/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo": plain,

	"/nodedb.lifecycle.v1.LifecycleService/Get":   plain,
	"/nodedb.lifecycle.v1.LifecycleService/Drain": admins,

	"/nodedb.membership.v1.RecoveryService/Check": {roles: admins.roles, plain: true},

	"/nodedb.membership.v1.CatalogService/Watch":          everybody,
	"/nodedb.membership.v1.ClusterService/Join":           anonymousAllowed,
	"/nodedb.membership.v1.ClusterService/ListNodes":      viewers,
	"/nodedb.membership.v1.ClusterService/GetLiveness":    viewers,
	"/nodedb.membership.v1.ClusterService/ListShards":     viewers,
	"/nodedb.membership.v1.ClusterService/GetStatus":      viewers,
	"/nodedb.membership.v1.ClusterService/ListMembers":    viewers,
	"/nodedb.membership.v1.ClusterService/AddMember":      admins,
	"/nodedb.membership.v1.ClusterService/RemoveMember":   admins,
	"/nodedb.membership.v1.ClusterService/TransferLeader": admins,
	"/nodedb.membership.v1.ClusterService/Drain":          admins,
	"/nodedb.membership.v1.ClusterService/Leave":          admins,
	"/nodedb.membership.v1.ClusterService/Decommission":   admins,
	"/nodedb.membership.v1.ClusterService/MoveReplica":    admins,
	"/nodedb.membership.v1.ClusterService/SplitShard":     admins,
	"/nodedb.membership.v1.ClusterService/Explain":        viewers,
	"/nodedb.membership.v1.ClusterService/CreateToken":    admins,
	"/nodedb.membership.v1.ClusterService/ListTokens":     admins,
	"/nodedb.membership.v1.ClusterService/RevokeToken":    admins,
}

// authorize rejects callers that may not call a method. If the interface uses TLS and the caller
// presented a certificate, TLS has already verified it.
func authorize(ctx context.Context, method string, cfg *Config) error {
	a, known := methods[method]
	if !known {
		return status.Errorf(codes.PermissionDenied, "method %s cannot be called: it has no access rule", method)
	}
	if cfg.Keys == nil {
		if a.plain {
			return admitPlain(ctx, method, a, cfg.Gate)
		}
		return status.Errorf(codes.Unauthenticated, "%s requires an authenticated caller, but this process runs without certificates; see `nodedb certs init --help`", method)
	}
	cert := PeerCertificate(ctx)
	if cert == nil {
		if a.anonymous {
			return nil
		}
		return status.Errorf(codes.Unauthenticated, "%s needs a certificate of the cluster; with grpcurl: -cert admin.crt -key admin.key", method)
	}
	id, err := pki.IdentityOf(cert)
	if err != nil {
		return status.Errorf(codes.Unauthenticated, "%s: %v", method, err)
	}
	if !slices.ContainsFunc(a.roles, id.Role.Hosts) {
		return status.Errorf(codes.PermissionDenied, "%v may not call %s: it requires one of the roles %v", id, method, a.roles)
	}
	if cfg.Admit != nil {
		if err := cfg.Admit(id, cert); err != nil {
			return status.Error(codes.PermissionDenied, err.Error())
		}
	}
	return nil
}

// admitPlain authorizes a call when the interface runs without certificates.
func admitPlain(ctx context.Context, method string, a access, gate telemetry.Gate) error {
	addr, authorization := "", ""
	if p, ok := peer.FromContext(ctx); ok {
		addr = p.Addr.String()
	}
	if given := metadata.ValueFromIncomingContext(ctx, "authorization"); len(given) > 0 {
		authorization = given[0]
	}
	switch {
	case telemetry.Loopback(addr), a.gated && gate.Admits(addr, authorization):
		return nil
	case a.gated:
		return status.Error(codes.Unauthenticated, telemetry.Refusal)
	}
	return status.Errorf(codes.Unauthenticated, "%s can be called only from loopback while the process runs without certificates", method)
}

// PeerCertificate returns the caller's verified certificate, or nil if it presented none.
func PeerCertificate(ctx context.Context) *x509.Certificate {
	p, ok := peer.FromContext(ctx)
	if !ok {
		return nil
	}
	info, ok := p.AuthInfo.(credentials.TLSInfo)
	if !ok || len(info.State.PeerCertificates) == 0 {
		return nil
	}
	return info.State.PeerCertificates[0]
}

// Peer returns the caller's identity, or false if it presented no valid certificate.
func Peer(ctx context.Context) (pki.Identity, bool) {
	cert := PeerCertificate(ctx)
	if cert == nil {
		return pki.Identity{}, false
	}
	id, err := pki.IdentityOf(cert)
	return id, err == nil
}

// interceptors returns the interceptors that count and authorize calls and convert errors to gRPC
// statuses.
func interceptors(cfg *Config, calls *atomic.Int64) []grpc.ServerOption {
	return []grpc.ServerOption{
		grpc.ChainUnaryInterceptor(func(ctx context.Context, req any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
			calls.Add(1)
			defer calls.Add(-1)
			if err := authorize(ctx, info.FullMethod, cfg); err != nil {
				return nil, err
			}
			resp, err := handler(ctx, req)
			return resp, Status(err)
		}),
		grpc.ChainStreamInterceptor(func(srv any, s grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
			calls.Add(1)
			defer calls.Add(-1)
			if err := authorize(s.Context(), info.FullMethod, cfg); err != nil {
				return err
			}
			return Status(handler(srv, s))
		}),
	}
}
