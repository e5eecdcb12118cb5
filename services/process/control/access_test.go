package control

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	lifecyclev1 "nodedb.internal/proto/gen/nodedb/lifecycle/v1"
	membershipv1 "nodedb.internal/proto/gen/nodedb/membership/v1"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/lifecycle"
	"nodedb.internal/services/base/telemetry"
	"nodedb.internal/services/rpc/pki"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// cluster is a test service that serves Join and a method that has no entry in the access table.
type cluster struct {
	membershipv1.UnimplementedClusterServiceServer
	join func(context.Context, *membershipv1.JoinRequest) (*membershipv1.JoinResponse, error)
}

func (c *cluster) Join(ctx context.Context, r *membershipv1.JoinRequest) (*membershipv1.JoinResponse, error) {
	return c.join(ctx, r)
}

var secret = grpc.ServiceDesc{
	ServiceName: "nodedb.test.v1.Secret", HandlerType: (*any)(nil),
	Methods: []grpc.MethodDesc{{MethodName: "Tell", Handler: func(_ any, ctx context.Context, dec func(any) error, chain grpc.UnaryServerInterceptor) (any, error) {
		in := new(lifecyclev1.GetRequest)
		if err := dec(in); err != nil {
			return nil, err
		}
		return chain(ctx, in, &grpc.UnaryServerInfo{FullMethod: "/nodedb.test.v1.Secret/Tell"}, func(context.Context, any) (any, error) {
			return &lifecyclev1.GetResponse{Phase: "told"}, nil
		})
	}}},
	Streams: []grpc.StreamDesc{{StreamName: "Sing", ServerStreams: true, Handler: func(_ any, s grpc.ServerStream) error {
		return s.SendMsg(&lifecyclev1.GetResponse{Phase: "sung"})
	}}},
}

// server runs a Server until the test ends.
func server(t *testing.T, keys *pki.Keyring, c *cluster) *Server {
	t.Helper()
	seq := lifecycle.NewSequencer(nil)
	s := New(Config{Addr: "127.0.0.1:0", Keys: keys}, Probes{
		Startup: seq.Snapshot, Draining: func() bool { return false }, Drain: func() {},
	})
	s.Register(func(r grpc.ServiceRegistrar) {
		membershipv1.RegisterClusterServiceServer(r, c)
		membershipv1.RegisterCatalogServiceServer(r, membershipv1.UnimplementedCatalogServiceServer{})
		membershipv1.RegisterRecoveryServiceServer(r, membershipv1.UnimplementedRecoveryServiceServer{})
		r.RegisterService(&secret, nil)
	})
	if err := s.Listen(); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- s.Serve(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return s
}

func dial(t *testing.T, s *Server, creds credentials.TransportCredentials) *grpc.ClientConn {
	t.Helper()
	conn, err := grpc.NewClient(s.Addr(), grpc.WithTransportCredentials(creds))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

func keys(t *testing.T, a *pki.CA, role pki.Role, node string) *pki.Keyring {
	t.Helper()
	key, err := pki.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	leaf, err := a.Issue(pki.Identity{Cluster: a.Cluster(), Role: role, Node: node}, key.Public(), pki.LocalNames(), time.Hour, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	k := pki.NewKeyring(nil)
	if err := k.Install(&pki.Credentials{Key: key, Leaf: leaf, CAs: certificates(a)}); err != nil {
		t.Fatal(err)
	}
	return k
}

// call calls any method without arguments.
func call(ctx context.Context, conn *grpc.ClientConn, method string) codes.Code {
	if strings.HasSuffix(method, "/Sing") || strings.HasSuffix(method, "/Watch") || strings.HasSuffix(method, "Info") {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true, ClientStreams: true}, method)
		if err != nil {
			return status.Code(err)
		}
		// An empty message is valid for every method, and the status shows whether the call was
		// allowed. If the server has already refused the call, SendMsg returns io.EOF and RecvMsg
		// returns the reason.
		if err := stream.SendMsg(&lifecyclev1.GetRequest{}); err != nil && err != io.EOF {
			return status.Code(err)
		}
		stream.CloseSend()
		return status.Code(stream.RecvMsg(&lifecyclev1.GetRequest{}))
	}
	return status.Code(conn.Invoke(ctx, method, &lifecyclev1.GetRequest{}, &lifecyclev1.GetRequest{}))
}

// Every registered method has an access entry, and every entry names a method. Each role can call
// exactly the methods that the entries allow.
func TestWhoMayCallWhat(t *testing.T) {
	a := authority(t)
	s := server(t, keys(t, a, pki.Membership, "m1"), &cluster{join: func(ctx context.Context, _ *membershipv1.JoinRequest) (*membershipv1.JoinResponse, error) {
		return &membershipv1.JoinResponse{}, nil
	}})
	registered := map[string]bool{}
	for name, service := range s.grpc.GetServiceInfo() {
		for _, m := range service.Methods {
			registered["/"+name+"/"+m.Name] = true
		}
	}
	// Include the methods that only some processes serve.
	protoregistry.GlobalFiles.RangeFiles(func(f protoreflect.FileDescriptor) bool {
		for i := range f.Services().Len() {
			service := f.Services().Get(i)
			for j := range service.Methods().Len() {
				registered["/"+string(service.FullName())+"/"+string(service.Methods().Get(j).Name())] = true
			}
		}
		return true
	})
	for method := range registered {
		_, known := methods[method]
		if in := strings.HasPrefix(method, "/nodedb.test."); in == known {
			t.Errorf("%s: in the table %v", method, known)
		}
	}
	for method := range methods {
		if !registered[method] {
			t.Errorf("%s is in the table, and no method", method)
		}
	}

	serverCAs := dial(t, s, credentials.NewTLS(pki.JoinClient(pki.NewToken(a), nil, "h2")))
	conns := map[pki.Role]*grpc.ClientConn{"": serverCAs}
	for _, role := range pki.Roles() {
		conns[role] = dial(t, s, credentials.NewTLS(keys(t, a, role, "x").Client(pki.Expect{Node: "m1"}, "h2")))
	}
	for method := range registered {
		for role, conn := range conns {
			entry := methods[method]
			want := codes.PermissionDenied
			for _, r := range entry.roles {
				if role.Hosts(r) {
					want = codes.OK
				}
			}
			if role == "" && method != "/nodedb.test.v1.Secret/Tell" && method != "/nodedb.test.v1.Secret/Sing" {
				want = codes.Unauthenticated
				if entry.anonymous {
					want = codes.OK
				}
			}
			got := call(t.Context(), conn, method)
			refused := got == codes.PermissionDenied || got == codes.Unauthenticated
			if want == codes.OK && refused || want != codes.OK && got != want {
				t.Errorf("%s as %q: %v, want %v", method, role, got, want)
			}
		}
	}
}

// Without TLS, callers cannot be identified.
func TestWithoutCertificatesOnlyHealthIsServed(t *testing.T) {
	s := server(t, nil, &cluster{})
	conn := dial(t, s, insecure.NewCredentials())
	for method, entry := range methods {
		got := call(t.Context(), conn, method)
		if refused := got == codes.Unauthenticated || got == codes.PermissionDenied; refused == entry.plain {
			t.Errorf("%s: %v", method, got)
		}
	}
	if got := call(t.Context(), conn, "/nodedb.test.v1.Secret/Tell"); got != codes.PermissionDenied {
		t.Errorf("a method without an entry: %v", got)
	}
}

// The server rejects a process of another cluster, and the client certificate of a database user.
func TestOtherCertificatesAreRefused(t *testing.T) {
	a, other := authority(t), authority(t)
	s := server(t, keys(t, a, pki.Storage, "s1"), &cluster{})
	stranger := keys(t, other, pki.Admin, "admin")
	own := stranger.Client(pki.Expect{}, "h2")
	own.VerifyConnection = nil // Do not verify the server.
	_, err := healthpb.NewHealthClient(dial(t, s, credentials.NewTLS(own))).Check(t.Context(), &healthpb.HealthCheckRequest{})
	if status.Code(err) != codes.Unavailable {
		t.Errorf("another cluster's admin: %v", err)
	}
	_, err = healthpb.NewHealthClient(dial(t, s, insecure.NewCredentials())).Check(t.Context(), &healthpb.HealthCheckRequest{})
	if status.Code(err) != codes.Unavailable {
		t.Errorf("without TLS: %v", err)
	}
	old := keys(t, a, pki.Admin, "admin").Client(pki.Expect{}, "h2")
	old.MinVersion, old.MaxVersion = tls.VersionTLS12, tls.VersionTLS12
	_, err = healthpb.NewHealthClient(dial(t, s, credentials.NewTLS(old))).Check(t.Context(), &healthpb.HealthCheckRequest{})
	if status.Code(err) != codes.Unavailable {
		t.Errorf("TLS 1.2: %v", err)
	}
}

// An open stream survives the replacement of the certificate and the CA.
func TestCertificatesAreReplacedUnderAStream(t *testing.T) {
	before, after := authority(t), authority(t)
	k := keys(t, before, pki.Storage, "s1")
	s := server(t, k, &cluster{})
	admin := keys(t, before, pki.Admin, "admin")
	conn := dial(t, s, credentials.NewTLS(admin.Client(pki.Expect{Node: "s1"}, "h2")))
	watch, err := healthpb.NewHealthClient(conn).Watch(t.Context(), &healthpb.HealthCheckRequest{})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := watch.Recv(); err != nil {
		t.Fatal(err)
	}
	if err := k.Install(keys(t, after, pki.Storage, "s1").Credentials()); err != nil {
		t.Fatal(err)
	}
	s.health.SetServingStatus("", healthpb.HealthCheckResponse_SERVING)
	if r, err := watch.Recv(); err != nil || r.Status != healthpb.HealthCheckResponse_SERVING {
		t.Errorf("the stream: %v, %v", r, err)
	}
	newer := dial(t, s, credentials.NewTLS(keys(t, after, pki.Admin, "admin").Client(pki.Expect{Node: "s1"}, "h2")))
	if _, err := healthpb.NewHealthClient(newer).Check(t.Context(), &healthpb.HealthCheckRequest{}); err != nil {
		t.Errorf("the new authority: %v", err)
	}
	late := dial(t, s, credentials.NewTLS(admin.Client(pki.Expect{Node: "s1"}, "h2")))
	if _, err := healthpb.NewHealthClient(late).Check(t.Context(), &healthpb.HealthCheckRequest{}); err == nil {
		t.Error("the old authority is still good for new connections")
	}
}

func TestEveryCodeHasAStatus(t *testing.T) {
	for _, c := range dberr.Codes() {
		err := Status(dberr.New(c, "said %s", c).WithHint("do it"))
		got := status.Code(err)
		if got == codes.OK {
			t.Errorf("%v is no error", c)
		}
		// Unavailable makes clients retry.
		if got == codes.Unavailable && c.Safety() != dberr.Safe {
			t.Errorf("%v: %v, though it may have taken effect", c, got)
		}
	}
	for _, c := range []struct {
		err  error
		want codes.Code
	}{
		{nil, codes.OK},
		{dberr.New(dberr.NotLeader, "no"), codes.Unavailable},
		{dberr.New(dberr.InvalidAuthorization, "no"), codes.Unauthenticated},
		{dberr.New(dberr.StatementCompletionUnknown, "perhaps"), codes.Unknown},
		{status.Error(codes.NotFound, "no"), codes.NotFound},
		{context.DeadlineExceeded, codes.DeadlineExceeded},
		{errors.New("no"), codes.Internal},
	} {
		if got := status.Code(Status(c.err)); got != c.want {
			t.Errorf("%v: got %v, want %v", c.err, got, c.want)
		}
	}
}

func authority(t *testing.T) *pki.CA {
	t.Helper()
	a, err := pki.NewCA("prod", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return a
}

func certificates(authorities ...*pki.CA) []*x509.Certificate {
	var all []*x509.Certificate
	for _, a := range authorities {
		all = append(all, a.Certificate())
	}
	return all
}

// Without TLS, a remote caller must pass the gate, and can then read only health and startup
// progress.
func TestWithoutCertificatesOtherMachinesAreRefused(t *testing.T) {
	cfg := &Config{Gate: telemetry.Gate{Password: "the password"}}
	from := peer.NewContext(t.Context(), &peer.Peer{Addr: &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 1}})
	for method := range methods {
		for _, password := range []string{"", "another one", "the password"} {
			ctx := metadata.NewIncomingContext(from, metadata.Pairs("authorization", "Bearer "+password))
			watches := strings.HasPrefix(method, "/grpc.") || strings.HasSuffix(method, "LifecycleService/Get")
			if err := authorize(ctx, method, cfg); (err == nil) != (watches && password == "the password") {
				t.Errorf("%s with %q: %v", method, password, err)
			}
		}
	}
}
