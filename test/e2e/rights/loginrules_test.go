package rights

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/client"
	"nodedb.internal/embedded"
	"nodedb.internal/services/schema/backup"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/testkit/length"
)

// testCA signs certificates and JWTs.
type testCA struct {
	key  ed25519.PrivateKey
	cert *x509.Certificate
}

func newTestCA(t *testing.T) *testCA {
	a := &testCA{}
	_, a.key, _ = ed25519.GenerateKey(nil)
	a.cert = a.certify(t, "authority").Leaf
	return a
}

// certify issues a certificate that reuses the CA's own key. The first one issued is the CA
// certificate.
func (a *testCA) certify(t *testing.T, name string) tls.Certificate {
	c := &x509.Certificate{Subject: pkix.Name{CommonName: name}, NotAfter: time.Now().Add(time.Hour), BasicConstraintsValid: true}
	parent := a.cert
	if c.IsCA = parent == nil; c.IsCA {
		parent = c
	}
	der, err := x509.CreateCertificate(rand.Reader, c, parent, a.key.Public(), a.key)
	if err == nil {
		c, err = x509.ParseCertificate(der)
	}
	if err != nil {
		t.Fatal(err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: a.key, Leaf: c}
}

func (a *testCA) jwt(user string) string {
	token, _ := jwt.NewWithClaims(jwt.SigningMethodEdDSA, jwt.MapClaims{
		"iss": "idp", "aud": "db", "sub": user, "exp": time.Now().Add(time.Hour).Unix(),
	}).SignedString(a.key)
	return token
}

// flags returns the flags that make a frontend trust the CA.
func (a *testCA) flags(t *testing.T) []string {
	file := func(content []byte) string {
		name := filepath.Join(t.TempDir(), "file")
		if err := os.WriteFile(name, content, 0o600); err != nil {
			t.Fatal(err)
		}
		return name
	}
	x := base64.RawURLEncoding.EncodeToString(a.key.Public().(ed25519.PublicKey))
	return []string{
		"--client-ca", file(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: a.cert.Raw})),
		"--jwt-keys", file(fmt.Appendf(nil, `{"keys":[{"kty":"OKP","crv":"Ed25519","x":%q}]}`, x)),
		"--jwt-issuer=idp", "--jwt-audience=db", "--jwt-algorithms=EdDSA",
	}
}

// overTLS returns on how many of the four ports a user can log in with a JWT or with certificates.
func (s *server) overTLS(t *testing.T, user, token string, certs ...tls.Certificate) (in int) {
	over := &tls.Config{InsecureSkipVerify: true, Certificates: certs}
	cfg, _ := pgconn.ParseConfig(embedded.DSN(s.addr("pgwire"), token))
	cfg.User, cfg.TLSConfig, cfg.Fallbacks = user, over, nil
	if c, err := pgconn.ConnectConfig(bounded(t), cfg); err == nil {
		in++
		c.Close(t.Context())
	}
	if c, err := client.Connect(bounded(t), client.Config{Addrs: []string{s.addr("native")}, User: user, JWT: token, TLS: over}); err == nil {
		in++
		c.Close()
	}
	var header []string
	if token != "" {
		header = []string{"Authorization", "Bearer " + token}
	}
	if s.ask(t, over, "/v1/session", "", header...).User == user {
		in++
	}
	if c, err := tls.Dial("tcp", s.addr("resp"), over); err == nil {
		if token != "" {
			fmt.Fprintf(c, "AUTH %s %s\r\n", user, token)
		}
		fmt.Fprint(c, "ACL WHOAMI\r\nQUIT\r\n")
		c.SetDeadline(time.Now().Add(time.Minute))
		if replies, _ := io.ReadAll(c); strings.Contains(string(replies), "\r\n"+user+"\r\n") {
			in++
		}
		c.Close()
	}
	return in
}

func TestCertificatesAndJWTs(t *testing.T) {
	length.Long(t)
	t.Parallel()
	trusted, stranger := newTestCA(t), newTestCA(t)
	s := startPrivateServer(t, t.TempDir(), trusted.flags(t)...)
	admin := s.admin(t)
	admin.must(t, "CREATE USER app; CREATE USER ada")
	want := func(what string, got, want int) {
		t.Helper()
		if got != want {
			t.Errorf("%s: in at %d ports, want %d", what, got, want)
		}
	}
	app, ada := trusted.certify(t, "app"), trusted.jwt("ada")
	s.bearerIs(t, ada, "28000")
	want("a certificate without a rule", s.overTLS(t, "app", "", app), 0)
	admin.must(t, `CREATE LOGIN RULE 1 FOR nodedb USING PASSWORD;
		CREATE LOGIN RULE 2 FOR app USING CERTIFICATE; CREATE LOGIN RULE 3 WITH TLS USING JWT`)

	want("a certificate", s.overTLS(t, "app", "", app), 4)
	want("none", s.overTLS(t, "app", ""), 0)
	want("another's", s.overTLS(t, "app", "", trusted.certify(t, "ada")), 0)
	want("of another authority", s.overTLS(t, "app", "", stranger.certify(t, "app")), 0)
	want("a JWT", s.overTLS(t, "ada", ada), 4)
	want("of another issuer", s.overTLS(t, "ada", stranger.jwt("ada")), 0)
	want("another's", s.overTLS(t, "ada", trusted.jwt("app")), 0)
	want("against the rule", s.overTLS(t, "nodedb", trusted.jwt("nodedb")), 0)
	want("of nobody", s.overTLS(t, "nobody", trusted.jwt("nobody")), 0)
	s.bearerIs(t, ada, "28000") // without TLS

	admin.must(t, "DENY USER app; DENY USER ada")
	want("who is denied", s.overTLS(t, "app", "", app)+s.overTLS(t, "ada", ada), 0)
	if log := s.logged(t); strings.Contains(log, "eyJ") || !strings.Contains(log, "signature is invalid") {
		t.Errorf("want what is wrong with tokens, and none of them:\n%s", log)
	}
}

func TestLoginRules(t *testing.T) {
	t.Parallel()
	s := startPrivateServer(t, t.TempDir())
	admin := s.admin(t)
	admin.must(t, `CREATE ROLE staff; CREATE USER ada PASSWORD 'sesame' IN ROLE staff; CREATE USER bob PASSWORD 'sesame'`)
	key, token := admin.newKey(t, "CREATE API KEY hers ROLE ada"), s.token(t, "bob", password)
	admin.fails(t, "55000", "CREATE LOGIN RULE 1 FOR ada USING PASSWORD")
	admin.fails(t, "55000", "CREATE LOGIN RULE 1 FROM '192.0.2.0/24' USING PASSWORD")
	admin.fails(t, "55000", "CREATE LOGIN RULE 1 USING JWT")
	admin.fails(t, "22023", "CREATE LOGIN RULE 1 USING trust")
	admin.must(t, `CREATE LOGIN RULE 30 FOR nodedb FROM '127.0.0.0/8', '::1' USING PASSWORD;
		CREATE LOGIN RULE 10 FOR GROUP staff USING PASSWORD; CREATE LOGIN RULE 20 FOR bob, ghost WITHOUT TLS REJECT`)
	admin.fails(t, "42710", "CREATE LOGIN RULE 10 REJECT")
	admin.fails(t, "55000", "DROP LOGIN RULE 30")
	if got, want := admin.must(t, "SHOW LOGIN RULES"),
		"[[10 group staff all any password] [20 bob, ghost all without reject] [30 nodedb 127.0.0.0/8, ::1/128 any password]]"; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	s.logsIn(t, "ada", password, "ada")
	s.logsIn(t, "key.hers", key, `28000 pg_hba.conf rejects connection for host "127.0.0.1", user "ada"`)
	for _, user := range []string{"bob", "ghost"} {
		s.logsIn(t, user, password, `28000 pg_hba.conf rejects connection for host "127.0.0.1", user "`+user+`", database "nodedb", no encryption`)
	}
	s.logsIn(t, "nobody", password, "28000 no pg_hba.conf entry")
	s.bearerIs(t, token, "28000")
	admin.must(t, "DROP LOGIN RULE 10; CREATE LOGIN RULE 10 FOR ada USING KEY")
	s.logsIn(t, "ada", password, "28000 pg_hba.conf rejects")
	s.logsIn(t, "key.hers", key, "ada")

	for _, everybody := range []string{"public", "ghost, GROUP public"} {
		admin.fails(t, "55000", "CREATE LOGIN RULE 5 FOR "+everybody+" REJECT")
		admin.must(t, "CREATE LOGIN RULE 5 FOR "+everybody+" USING PASSWORD")
		s.logsIn(t, "bob", password, "bob")
		admin.must(t, "DROP LOGIN RULE 5")
	}

	// The superuser is locked out of a server without TLS.
	admin.must(t, "CREATE LOGIN RULE 25 FOR nodedb WITHOUT TLS REJECT")
	s.logsIn(t, embedded.User, password, "28000")
	s.Stop(t.Context())
	s = startPrivateServer(t, s.dir, "--pg-tls=false", "--login-rescue")
	s.logsIn(t, "bob", password, "28000")
	s.admin(t).must(t, "DROP LOGIN RULE 25")
}

func TestABackupHasWhoMayLogIn(t *testing.T) {
	t.Parallel()
	from, to := startPrivateServer(t, t.TempDir()), startPrivateServer(t, t.TempDir())
	admin := from.admin(t)
	admin.must(t, `CREATE USER ada; CREATE USER bob PASSWORD 'sesame'; DENY USER bob; DENY ADDRESS '192.0.2.0/24';
		CREATE LOGIN RULE 1 FOR nodedb, ada, bob USING PASSWORD, KEY`)
	key := admin.newKey(t, "CREATE API KEY hers ROLE ada")
	rows, err := admin.Query(bounded(t), fmt.Sprintf("SET %s = %d; BACKUP CATALOG", backup.FormatSetting, catalog.Format))
	if err != nil {
		t.Fatal(err)
	}
	var objects []string
	for _, row := range rows[1:] {
		objects = append(objects, row[0].(string))
	}
	restorer := to.admin(t)
	restorer.must(t, "CREATE USER early") // so that roles get other IDs
	restorer.must(t, "CREATE API KEY hers ROLE early; CREATE LOGIN RULE 7 USING PASSWORD")
	for range 2 {
		restorer.must(t, "RESTORE CATALOG", "["+strings.Join(objects, ",")+"]")
	}
	to.logsIn(t, "key.hers", key, "ada")
	to.logsIn(t, "bob", password, `28000 role "bob" is denied`)
	to.logsIn(t, "early", password, "28000 no pg_hba.conf entry")
	if got := restorer.must(t, "SHOW DENIED"); !strings.Contains(got, "192.0.2.0/24") {
		t.Errorf("SHOW DENIED: got %s", got)
	}
}
