package cluster

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"nodedb.internal/services/rpc/pki"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/testkit/length"
)

// health runs a gRPC health check against a process with the given TLS configuration.
func health(t *testing.T, addr string, c *tls.Config) error {
	t.Helper()
	conn, err := grpc.NewClient(addr, grpc.WithTransportCredentials(credentials.NewTLS(c)))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	r, err := healthpb.NewHealthClient(conn).Check(ctx, &healthpb.HealthCheckRequest{})
	if err == nil && r.Status != healthpb.HealthCheckResponse_SERVING {
		err = fmt.Errorf("it is %v", r.Status)
	}
	return err
}

// genericClientTLS returns the TLS configuration of a generic client, which verifies only the host name and the
// CA, and not NodeDB's process identities.
func genericClientTLS(t *testing.T, certs string, pair ...tls.Certificate) *tls.Config {
	t.Helper()
	ca, err := os.ReadFile(filepath.Join(certs, pki.CACertFile))
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	c := &tls.Config{RootCAs: roots, ServerName: "localhost"}
	if len(pair) > 0 { // present the certificate even if the server does not list its CA
		c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair[0], nil }
	}
	return c
}

func admin(t *testing.T, certs string) tls.Certificate {
	t.Helper()
	pair, err := tls.LoadX509KeyPair(filepath.Join(certs, pki.AdminCertFile), filepath.Join(certs, pki.AdminKeyFile))
	if err != nil {
		t.Fatal(err)
	}
	return pair
}

// issue returns a certificate signed by the cluster's CA.
func issue(t *testing.T, certs string, role pki.Role, node string) tls.Certificate {
	t.Helper()
	f, err := pki.LoadFiles(certs)
	if err != nil {
		t.Fatal(err)
	}
	key, err := pki.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	id := pki.Identity{Cluster: f.CA.Cluster(), Role: role, Node: node}
	leaf, err := f.CA.Issue(id, key.Public(), pki.LocalNames(), pki.ProcessLifetime, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return tls.Certificate{Certificate: [][]byte{leaf.Raw}, PrivateKey: key, Leaf: leaf}
}

// Processes accept only certificates from the cluster's CA. Client-facing credentials do not
// authenticate a process, and cluster certificates do not authenticate a user.
func TestWhoIsLetIn(t *testing.T) {
	t.Parallel()
	c := Start(t, Config{Storage: 1})
	pair := admin(t, c.certs)
	front := c.Of(Frontend)[0]
	users := filepath.Join(front.Dir, "frontend", "tls.pem") // the certificate of the client port
	user, err := tls.LoadX509KeyPair(users, users)
	if err != nil {
		t.Fatal(err)
	}
	elsewhere := filepath.Join(t.TempDir(), "certs")
	c.mustRun("certs", "init", "--out", elsewhere)
	for _, p := range c.All() {
		if err := health(t, p.Control(), genericClientTLS(t, c.certs, pair)); err != nil {
			t.Errorf("%s: the admin: %v", p.Name, err)
		}
		if err := health(t, p.Control(), genericClientTLS(t, c.certs)); status.Code(err) != codes.Unauthenticated {
			t.Errorf("%s: no certificate: %v", p.Name, err)
		}
		for name, other := range map[string]tls.Certificate{"the client port's certificate": user, "another cluster's admin": admin(t, elsewhere)} {
			if err := health(t, p.Control(), genericClientTLS(t, c.certs, other)); status.Code(err) != codes.Unavailable {
				t.Errorf("%s: %s: %v", p.Name, name, err)
			}
		}
	}

	// A node name is bound to the key that it was registered with, so a certificate with the same
	// name and another key is rejected.
	taken := issue(t, c.certs, pki.Membership, "membership-1")
	for _, p := range c.All() {
		err := health(t, p.Control(), genericClientTLS(t, c.certs, taken))
		if status.Code(err) != codes.PermissionDenied || !strings.Contains(err.Error(), "differs from its registered key") {
			t.Errorf("%s: a name with another key: %v", p.Name, err)
		}
	}

	secretsAreWithheld(t, c)

	// A cluster certificate does not replace a password.
	connect := func(password string) error {
		cfg, err := pgx.ParseConfig(fmt.Sprintf("postgres://nodedb:%s@%s/nodedb?sslmode=require", password, front.SQL()))
		if err != nil {
			t.Fatal(err)
		}
		cfg.TLSConfig = &tls.Config{InsecureSkipVerify: true, GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }}
		ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
		defer cancel()
		conn, err := pgx.ConnectConfig(ctx, cfg)
		if err == nil {
			conn.Close(ctx)
		}
		return err
	}
	var refused *pgconn.PgError
	if err := connect("wrong"); !errors.As(err, &refused) || refused.Code != "28P01" {
		t.Errorf("an admin's certificate for a password: %v", err)
	}
	if err := connect(Password); err != nil {
		t.Errorf("with the password: %v", err)
	}
}

// secretsAreWithheld requests the catalog from a member as each kind of process, and checks which
// of them receive secrets. A backup must contain the secrets although it goes through a gateway.
func secretsAreWithheld(t *testing.T, c *Cluster) {
	for _, x := range []struct {
		role         pki.Role
		behalf, want string
	}{
		{pki.Frontend, "", "SCRAM-SHA-256"},
		{pki.Storage, "", catalog.Withheld},
		{pki.Gateway, "", catalog.Withheld},
		{pki.Gateway, "nodedb", "SCRAM-SHA-256"},
		{pki.Gateway, "nobody", "may not read secrets"},
		{pki.Storage, "nodedb", "may not read secrets"},
	} {
		conn, err := rpcclient.DialControl(c.Of(Membership)[0].Control(), credentials.NewTLS(genericClientTLS(t, c.certs, issue(t, c.certs, x.role, "another"))))
		if err != nil {
			t.Fatal(err)
		}
		snap, err := rpcclient.NewControl(conn).Secrets(t.Context(), x.behalf, 0)
		conn.Close()
		got := fmt.Sprint(err)
		if err == nil {
			got = snap.User("nodedb").SCRAM
		}
		if !strings.Contains(got, x.want) {
			t.Errorf("a %s on behalf of %q gets %q, want %q", x.role, x.behalf, got, x.want)
		}
	}
	dir := filepath.Join(t.TempDir(), "backups")
	c.mustRun("backup", dir, "--url", c.DSN())
	manifests, _ := filepath.Glob(filepath.Join(dir, "backups", "*"))
	if !slices.ContainsFunc(manifests, func(path string) bool {
		b, _ := os.ReadFile(path)
		return strings.Contains(string(b), "SCRAM-SHA-256")
	}) {
		t.Errorf("none of %v has a verifier", manifests)
	}
}

// A process that has lost its data directory cannot reuse its old name.
func TestWipedDirectoryIsRefusedUnderItsOldName(t *testing.T) {
	t.Parallel()
	c := Start(t, Config{Storage: 1})
	p := c.Of(Gateway)[0]
	p.Kill()
	p.Wipe()
	p.launch()
	select {
	case <-p.Done():
	case <-time.After(waitTimeout):
		t.Fatalf("it is not refused:\n%s", p.logTail(20))
	}
	if all := p.logTail(5); !strings.Contains(all, "already exists with a different key; if its data directory was lost, start it with a different --node") {
		t.Errorf("it is refused with\n%s", all)
	}
	p.Name = "gateway-again"
	p.Start()
}

// A member that has lost its data directory has also lost its Raft votes, so the others reject it
// under its old name.
func TestWipedMemberHasNoVote(t *testing.T) {
	length.Long(t)
	t.Parallel()
	c := Start(t, Config{Members: 3, Storage: 1})
	p := c.Of(Membership)[1]
	p.Kill()
	p.Wipe()
	p.launch()
	for deadline := time.Now().Add(waitTimeout); !strings.Contains(p.logTail(maxLines), "its data directory was lost"); {
		if time.Now().After(deadline) {
			t.Fatalf("it is not refused:\n%s", p.logTail(20))
		}
		select {
		case <-p.Done():
			t.Fatalf("it ended:\n%s", p.logTail(20))
		case <-time.After(50 * time.Millisecond):
		}
	}
	select {
	case <-p.currentRun().ready:
		t.Error("it is ready")
	default:
	}
	pool := c.Pool(1)
	defer pool.Close()
	if _, err := pool.Exec(t.Context(), "CREATE TABLE t (id int PRIMARY KEY)"); err != nil {
		t.Errorf("the other members: %v", err)
	}
}
