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

// Credentials holds a certificate, its key and the trusted CAs. It is immutable.
type Credentials struct {
	Key  crypto.Signer
	Leaf *x509.Certificate
	// CAs are the trusted CA certificates. One of them signed Leaf.
	CAs []*x509.Certificate
}

// maxAuthorities is the maximum number of CAs that are trusted at once.
const maxAuthorities = 8

// ErrNoCertificate means that a process has no certificate yet.
var ErrNoCertificate = errors.New("this process has no certificate yet")

// Keyring holds the credentials of a process. It is empty at first: connections
// fail with ErrNoCertificate until Install is called.
type Keyring struct {
	now     func() time.Time
	mu      sync.Mutex // serializes calls of Install
	current atomic.Pointer[validatedCredentials]
}

// validatedCredentials holds the checked credentials that new connections use.
type validatedCredentials struct {
	*Credentials
	id    Identity
	pool  *x509.CertPool
	chain *tls.Certificate
	first *x509.Certificate // the CA that expires first
}

// NewKeyring returns an empty Keyring. If now is nil, it uses time.Now.
func NewKeyring(now func() time.Time) *Keyring {
	if now == nil {
		now = time.Now
	}
	return &Keyring{now: now}
}

// Install replaces the credentials without affecting open connections. It rejects credentials that
// are inconsistent, have expired, or name a different identity than the current ones.
func (k *Keyring) Install(c *Credentials) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	h, err := validateCredentials(c, k.now())
	if err != nil {
		return err
	}
	if old := k.current.Load(); old != nil && old.id != h.id {
		return fmt.Errorf("the new certificate belongs to %v, this process is %v", h.id, old.id)
	}
	k.current.Store(h)
	return nil
}

// validateCredentials checks credentials.
func validateCredentials(c *Credentials, now time.Time) (*validatedCredentials, error) {
	if n := len(c.CAs); n == 0 || n > maxAuthorities {
		return nil, fmt.Errorf("%d authorities, want 1 to %d", n, maxAuthorities)
	}
	h := &validatedCredentials{Credentials: c, pool: x509.NewCertPool(), first: c.CAs[0]}
	for _, a := range c.CAs {
		if !a.IsCA {
			return nil, fmt.Errorf("certificate %s is listed as a CA but is not a CA certificate", a.Subject.CommonName)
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
	// Send the CA certificate too, so that a client that knows only its fingerprint can verify the
	// chain.
	h.chain = &tls.Certificate{PrivateKey: c.Key, Leaf: c.Leaf}
	for _, cert := range chains[0] {
		h.chain.Certificate = append(h.chain.Certificate, cert.Raw)
	}
	return h, nil
}

// Credentials returns the installed credentials, or nil if none are installed.
func (k *Keyring) Credentials() *Credentials {
	if h := k.current.Load(); h != nil {
		return h.Credentials
	}
	return nil
}

// Identity returns the identity of this process, or false if it has no certificate yet.
func (k *Keyring) Identity() (Identity, bool) {
	if h := k.current.Load(); h != nil {
		return h.id, true
	}
	return Identity{}, false
}

// ServerOptions says which clients a server accepts.
type ServerOptions struct {
	// Expect restricts the clients. The zero value accepts every identity in the cluster.
	Expect Expect
	// NoCertificate also accepts clients without a certificate. An invalid certificate is still
	// rejected.
	NoCertificate bool
	// Protocols are offered in ALPN.
	Protocols []string
}

// Server returns the TLS configuration for a server that accepts connections from the cluster.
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
			return h.verifyExpectedPeer(s, o.Expect, x509.ExtKeyUsageClientAuth, k.now())
		}
		return c, nil
	}
	// Some servers check that a certificate is configured before they listen.
	outer.GetCertificate = func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return k.certificateChain() }
	return outer
}

// Client returns the TLS configuration for connecting to a process of the cluster that matches e.
func (k *Keyring) Client(e Expect, protocols ...string) *tls.Config {
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		NextProtos:             protocols,
		SessionTicketsDisabled: true,
		Time:                   k.now,
		GetClientCertificate:   func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return k.certificateChain() },
		// The default verification would compare host names and use a fixed set of CAs.
		// VerifyConnection checks the identity against the current CAs instead.
		InsecureSkipVerify: true,
		VerifyConnection: func(s tls.ConnectionState) error {
			h := k.current.Load()
			if h == nil {
				return ErrNoCertificate
			}
			return h.verifyExpectedPeer(s, e, x509.ExtKeyUsageServerAuth, k.now())
		},
	}
}

func (k *Keyring) certificateChain() (*tls.Certificate, error) {
	if h := k.current.Load(); h != nil {
		return h.chain, nil
	}
	return nil, ErrNoCertificate
}

// verifyExpectedPeer checks the peer's certificate and identity.
func (h *validatedCredentials) verifyExpectedPeer(s tls.ConnectionState, e Expect, usage x509.ExtKeyUsage, now time.Time) error {
	peer, err := verifyPeer(s, h.pool, usage, now)
	if err != nil {
		return err
	}
	return e.Check(h.id, peer)
}

// verifyPeer returns the peer's identity if one of roots directly signed its certificate.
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

// PeerOf returns the peer's identity for a connection that this package has verified, or false if
// the peer presented no certificate.
func PeerOf(s tls.ConnectionState) (Identity, bool) {
	if len(s.PeerCertificates) == 0 {
		return Identity{}, false
	}
	id, err := IdentityOf(s.PeerCertificates[0])
	return id, err == nil
}

// WrongClusterError means that the server's certificate is not from the CA that the join token
// names.
type WrongClusterError struct{ Want, Got Fingerprint }

// Error names both CAs, so that the user can compare them.
func (e *WrongClusterError) Error() string {
	return fmt.Sprintf("the server's authority is %v, the token's is %v: it is another cluster, or the token is out of date", e.Got, e.Want)
}

// JoinClient returns the TLS configuration for a client that has no certificate yet. It accepts
// only a membership process whose certificate is from the token's CA.
func JoinClient(t Token, now func() time.Time, protocols ...string) *tls.Config {
	if now == nil {
		now = time.Now
	}
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		NextProtos:             protocols,
		SessionTicketsDisabled: true,
		InsecureSkipVerify:     true, // VerifyConnection verifies instead, as in Client
		VerifyConnection: func(s tls.ConnectionState) error {
			if len(s.PeerCertificates) == 0 {
				return errors.New("the server shows no certificate")
			}
			last := s.PeerCertificates[len(s.PeerCertificates)-1]
			if got := FingerprintOf(last); got != t.CA {
				return &WrongClusterError{Want: t.CA, Got: got}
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
