package pki

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"errors"
	"fmt"
	"math/big"
	"net/url"
	"time"
)

const (
	// CALifetime is how long a CA certificate is valid.
	CALifetime = 10 * 365 * 24 * time.Hour
	// ProcessLifetime is how long a process certificate is valid. The certificate is renewed after
	// two thirds of that time.
	ProcessLifetime = 90 * 24 * time.Hour
	// AdminLifetime is how long an admin certificate is valid.
	AdminLifetime = 2 * 365 * 24 * time.Hour
	// skew is the maximum tolerated difference between the clocks of a cluster.
	skew = 5 * time.Minute
)

// CA is the certificate authority of one cluster.
type CA struct {
	cluster string
	cert    *x509.Certificate
	key     crypto.Signer
}

// NewCA generates a CA for a cluster.
func NewCA(cluster string, now time.Time) (*CA, error) {
	key, err := NewKey()
	if err != nil {
		return nil, err
	}
	return newAuthority(cluster, key, now)
}

func newAuthority(cluster string, key crypto.Signer, now time.Time) (*CA, error) {
	if err := validateCluster(cluster); err != nil {
		return nil, fmt.Errorf("cluster: %w", err)
	}
	t := &x509.Certificate{
		SerialNumber:          newSerialNumber(),
		Subject:               pkix.Name{CommonName: "NodeDB cluster " + cluster, Organization: []string{organization}, OrganizationalUnit: []string{cluster}},
		NotBefore:             now.Add(-skew),
		NotAfter:              now.Add(CALifetime),
		KeyUsage:              x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
		BasicConstraintsValid: true,
		IsCA:                  true,
		MaxPathLenZero:        true, // no intermediate CAs
	}
	der, err := x509.CreateCertificate(rand.Reader, t, t, key.Public(), key)
	if err != nil {
		return nil, err
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, err
	}
	return CAOf(cert, key)
}

const organization = "NodeDB"

// CAOf returns the CA with that certificate and key.
func CAOf(cert *x509.Certificate, key crypto.Signer) (*CA, error) {
	if !cert.IsCA || len(cert.Subject.OrganizationalUnit) != 1 {
		return nil, errors.New("the certificate is not a cluster CA certificate")
	}
	cluster := cert.Subject.OrganizationalUnit[0]
	if err := validateCluster(cluster); err != nil {
		return nil, fmt.Errorf("the authority's certificate: cluster: %w", err)
	}
	if KeyID(cert.PublicKey) != KeyID(key.Public()) {
		return nil, errors.New("the CA certificate and key do not match")
	}
	return &CA{cluster: cluster, cert: cert, key: key}, nil
}

// Cluster is the name of the cluster.
func (a *CA) Cluster() string { return a.cluster }

// Certificate returns the CA's own certificate.
func (a *CA) Certificate() *x509.Certificate { return a.cert }

// Issue signs a certificate for key, with the given identity and additional DNS names and
// addresses. The certificate expires after lifetime or with the CA, whichever is earlier.
func (a *CA) Issue(id Identity, key crypto.PublicKey, names Names, lifetime time.Duration, now time.Time) (*x509.Certificate, error) {
	if err := id.Validate(); err != nil {
		return nil, err
	}
	if err := names.Validate(); err != nil {
		return nil, err
	}
	if err := checkKey(key); err != nil {
		return nil, err
	}
	if id.Cluster != a.cluster {
		return nil, fmt.Errorf("%v does not belong to cluster %s", id, a.cluster)
	}
	until := now.Add(lifetime)
	if until.After(a.cert.NotAfter) {
		until = a.cert.NotAfter
	}
	if !until.After(now) {
		return nil, fmt.Errorf("the CA certificate expired at %v", a.cert.NotAfter)
	}
	usage := []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	if id.Role != Admin {
		usage = append(usage, x509.ExtKeyUsageServerAuth)
	}
	t := &x509.Certificate{
		SerialNumber: newSerialNumber(),
		// RFC 5280 limits these names to 64 characters. Only the URI identifies the process.
		Subject:               pkix.Name{CommonName: id.Node, Organization: []string{organization}, OrganizationalUnit: []string{string(id.Role)}},
		NotBefore:             now.Add(-skew),
		NotAfter:              until,
		KeyUsage:              x509.KeyUsageDigitalSignature,
		ExtKeyUsage:           usage,
		BasicConstraintsValid: true,
		URIs:                  []*url.URL{{Scheme: scheme, Host: id.Cluster, Path: "/" + string(id.Role) + "/" + id.Node}},
		DNSNames:              names.DNS,
		IPAddresses:           names.IPs,
	}
	der, err := x509.CreateCertificate(rand.Reader, t, a.cert, key, a.key)
	if err != nil {
		return nil, err
	}
	return x509.ParseCertificate(der)
}

// NewKey generates an ECDSA P-256 key, the only key type that this package accepts.
func NewKey() (*ecdsa.PrivateKey, error) { return ecdsa.GenerateKey(elliptic.P256(), rand.Reader) }

func checkKey(key crypto.PublicKey) error {
	if k, ok := key.(*ecdsa.PublicKey); !ok || k.Curve != elliptic.P256() {
		return errors.New("want an ECDSA key on P-256")
	}
	return nil
}

// KeyID returns the hexadecimal SHA-256 of a public key's DER encoding, or "" if the key cannot be
// encoded.
func KeyID(key crypto.PublicKey) string {
	der, err := x509.MarshalPKIXPublicKey(key)
	if err != nil {
		return ""
	}
	sum := sha256.Sum256(der)
	return hex.EncodeToString(sum[:])
}

func newSerialNumber() *big.Int {
	b := make([]byte, 16)
	rand.Read(b)
	b[0] &= 0x7f // positive, at most 20 bytes
	b[0] |= 0x40 // never zero
	return new(big.Int).SetBytes(b)
}
