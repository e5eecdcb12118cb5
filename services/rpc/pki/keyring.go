package pki

import (
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// Credentials are a certificate with its key, and whom its owner trusts. They are
// not changed once they are made.
type Credentials struct {
	Key  crypto.Signer
	Leaf *x509.Certificate
	// Authorities are trusted; one of them signed Leaf.
	Authorities []*x509.Certificate
}

// maxAuthorities are trusted at once.
const maxAuthorities = 8

// ErrNoCertificate means that a process has no certificate yet.
var ErrNoCertificate = errors.New("this process has no certificate yet")

// Keyring holds the credentials of a process. It is empty at first: connections
// fail with ErrNoCertificate until Install is called.
type Keyring struct {
	now     func() time.Time
	mu      sync.Mutex // one Install at a time
	current atomic.Pointer[held]
}

// held is what connections that begin now use.
type held struct {
	*Credentials
	id    Identity
	pool  *x509.CertPool
	chain *tls.Certificate
	first *x509.Certificate // the authority whose time ends first
}

// NewKeyring returns an empty Keyring; now is the clock, nil is the machine's.
func NewKeyring(now func() time.Time) *Keyring {
	if now == nil {
		now = time.Now
	}
	return &Keyring{now: now}
}

// Install replaces the credentials. Connections that are open stay as they are.
// Credentials that do not fit together, are out of date or name somebody else
// than those before are refused, and change nothing.
func (k *Keyring) Install(c *Credentials) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	h, err := hold(c, k.now())
	if err != nil {
		return err
	}
	if old := k.current.Load(); old != nil && old.id != h.id {
		return fmt.Errorf("the new certificate is that of %v, this process is %v", h.id, old.id)
	}
	k.current.Store(h)
	return nil
}

// hold checks credentials.
func hold(c *Credentials, now time.Time) (*held, error) {
	if n := len(c.Authorities); n == 0 || n > maxAuthorities {
		return nil, fmt.Errorf("%d authorities, want 1 to %d", n, maxAuthorities)
	}
	h := &held{Credentials: c, pool: x509.NewCertPool(), first: c.Authorities[0]}
	for _, a := range c.Authorities {
		if !a.IsCA {
			return nil, fmt.Errorf("certificate %s among the authorities is none of an authority", a.Subject.CommonName)
		}
		h.pool.AddCert(a)
		if a.NotAfter.Before(h.first.NotAfter) {
			h.first = a
		}
	}
	if KeyID(c.Leaf.PublicKey) != KeyID(c.Key.Public()) {
		return nil, errors.New("certificate and key do not belong together")
	}
	var err error
	if h.id, err = IdentityOf(c.Leaf); err != nil {
		return nil, err
	}
	chains, err := c.Leaf.Verify(x509.VerifyOptions{Roots: h.pool, CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}})
	if err != nil {
		return nil, fmt.Errorf("certificate of %v: %w", h.id, err)
	}
	// The authority goes with it, so that who has but its fingerprint can find it.
	h.chain = &tls.Certificate{PrivateKey: c.Key, Leaf: c.Leaf}
	for _, cert := range chains[0] {
		h.chain.Certificate = append(h.chain.Certificate, cert.Raw)
	}
	return h, nil
}

// Credentials returns what is installed, nil if nothing is.
func (k *Keyring) Credentials() *Credentials {
	if h := k.current.Load(); h != nil {
		return h.Credentials
	}
	return nil
}

// Identity returns who this process is, false while it has no certificate.
func (k *Keyring) Identity() (Identity, bool) {
	if h := k.current.Load(); h != nil {
		return h.id, true
	}
	return Identity{}, false
}

// ServerOptions say whom a server talks to.
type ServerOptions struct {
	// Expect is who may connect; the zero Expect is everybody in the cluster.
	Expect Expect
	// NoCertificate lets in clients that show no certificate, too. Those that show
	// a wrong one are refused all the same.
	NoCertificate bool
	// Protocols are offered in ALPN.
	Protocols []string
}

// Server returns the configuration of a server that talks to the cluster.
func (k *Keyring) Server(o ServerOptions) *tls.Config {
	base := &tls.Config{
		MinVersion:             tls.VersionTLS13,
		NextProtos:             o.Protocols,
		ClientAuth:             tls.RequireAndVerifyClientCert,
		SessionTicketsDisabled: true,
		Time:                   k.now,
	}
	if o.NoCertificate {
		base.ClientAuth = tls.VerifyClientCertIfGiven
	}
	outer := base.Clone()
	outer.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		h := k.current.Load()
		if h == nil {
			return nil, ErrNoCertificate
		}
		c := base.Clone()
		c.Certificates = []tls.Certificate{*h.chain}
		c.ClientCAs = h.pool
		c.VerifyConnection = func(s tls.ConnectionState) error {
			if o.NoCertificate && len(s.PeerCertificates) == 0 {
				return nil
			}
			return h.verify(s, o.Expect, x509.ExtKeyUsageClientAuth, k.now())
		}
		return c, nil
	}
	// Servers that look for a certificate before they listen find this one.
	outer.GetCertificate = func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return k.chain() }
	return outer
}

// Client returns the configuration of a client that talks to one process of the
// cluster, or to one of several.
func (k *Keyring) Client(e Expect, protocols ...string) *tls.Config {
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		NextProtos:             protocols,
		SessionTicketsDisabled: true,
		Time:                   k.now,
		GetClientCertificate:   func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return k.chain() },
		// Identities count, not the names that crypto/tls would compare; the
		// authorities are those of the moment. VerifyConnection checks both.
		InsecureSkipVerify: true,
		VerifyConnection: func(s tls.ConnectionState) error {
			h := k.current.Load()
			if h == nil {
				return ErrNoCertificate
			}
			return h.verify(s, e, x509.ExtKeyUsageServerAuth, k.now())
		},
	}
}

func (k *Keyring) chain() (*tls.Certificate, error) {
	if h := k.current.Load(); h != nil {
		return h.chain, nil
	}
	return nil, ErrNoCertificate
}

// verify checks the other side's certificate and who it is.
func (h *held) verify(s tls.ConnectionState, e Expect, usage x509.ExtKeyUsage, now time.Time) error {
	peer, err := verifyPeer(s, h.pool, usage, now)
	if err != nil {
		return err
	}
	return e.Check(h.id, peer)
}

// verifyPeer returns who the other side is, by a certificate that one of roots
// signed itself.
func verifyPeer(s tls.ConnectionState, roots *x509.CertPool, usage x509.ExtKeyUsage, now time.Time) (Identity, error) {
	if len(s.PeerCertificates) == 0 {
		return Identity{}, errors.New("the other side shows no certificate")
	}
	leaf := s.PeerCertificates[0]
	if _, err := leaf.Verify(x509.VerifyOptions{Roots: roots, CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{usage}}); err != nil {
		return Identity{}, fmt.Errorf("certificate of the other side: %w", err)
	}
	return IdentityOf(leaf)
}

// PeerOf returns who is at the other end of a connection that a configuration of
// this package has verified, and false if it has shown no certificate.
func PeerOf(s tls.ConnectionState) (Identity, bool) {
	if len(s.PeerCertificates) == 0 {
		return Identity{}, false
	}
	id, err := IdentityOf(s.PeerCertificates[0])
	return id, err == nil
}

// WrongClusterError means that a server has no certificate of the authority that
// a token names.
type WrongClusterError struct{ Want, Got Fingerprint }

// Error says what to compare.
func (e *WrongClusterError) Error() string {
	return fmt.Sprintf("the server's authority is %v, the token's is %v: it is another cluster, or the token is out of date", e.Got, e.Want)
}

// JoinClient returns the configuration of a client that has no certificate yet:
// it talks to a membership process with a certificate of the token's authority.
func JoinClient(t Token, now func() time.Time, protocols ...string) *tls.Config {
	if now == nil {
		now = time.Now
	}
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		NextProtos:             protocols,
		SessionTicketsDisabled: true,
		InsecureSkipVerify:     true, // VerifyConnection does: see Client
		VerifyConnection: func(s tls.ConnectionState) error {
			if len(s.PeerCertificates) == 0 {
				return errors.New("the server shows no certificate")
			}
			last := s.PeerCertificates[len(s.PeerCertificates)-1]
			if got := FingerprintOf(last); got != t.Authority {
				return &WrongClusterError{Want: t.Authority, Got: got}
			}
			roots := x509.NewCertPool()
			roots.AddCert(last)
			peer, err := verifyPeer(s, roots, x509.ExtKeyUsageServerAuth, now())
			if err != nil {
				return err
			}
			return Expect{Roles: []Role{Membership}}.Check(Identity{Cluster: t.Cluster}, peer)
		},
	}
}
