package pki

import (
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"net/url"
)

// Request is a request to a CA for a certificate.
type Request struct {
	Identity Identity
	Names    Names
	// Key is the public key. The request's signature proves possession of the private key.
	Key crypto.PublicKey
}

// MaxRequest is the maximum size in bytes of a certificate request.
const MaxRequest = 16 << 10

// NewRequest returns a certificate request (PKCS #10, DER) signed with key.
func NewRequest(id Identity, names Names, key crypto.Signer) ([]byte, error) {
	if err := id.Validate(); err != nil {
		return nil, err
	}
	if err := names.Validate(); err != nil {
		return nil, err
	}
	return x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{
		Subject:     pkix.Name{CommonName: id.Node},
		URIs:        []*url.URL{{Scheme: scheme, Host: id.Cluster, Path: "/" + string(id.Role) + "/" + id.Node}},
		DNSNames:    names.DNS,
		IPAddresses: names.IPs,
	}, key)
}

// ParseRequest parses and verifies the output of NewRequest. It ignores everything that Request
// does not hold.
func ParseRequest(der []byte) (*Request, error) {
	if len(der) > MaxRequest {
		return nil, fmt.Errorf("certificate request: %d bytes are too many", len(der))
	}
	csr, err := x509.ParseCertificateRequest(der)
	if err != nil {
		return nil, fmt.Errorf("certificate request: %w", err)
	}
	if err := checkKey(csr.PublicKey); err != nil {
		return nil, fmt.Errorf("certificate request: %w", err)
	}
	if err := csr.CheckSignature(); err != nil {
		return nil, fmt.Errorf("certificate request: %w", err)
	}
	if len(csr.EmailAddresses) > 0 {
		return nil, errors.New("certificate request: e-mail addresses are not certified")
	}
	r := &Request{Names: Names{DNS: csr.DNSNames, IPs: csr.IPAddresses}, Key: csr.PublicKey}
	if r.Identity, err = identityIn(csr.URIs); err != nil {
		return nil, fmt.Errorf("certificate request: %w", err)
	}
	if err := r.Names.Validate(); err != nil {
		return nil, fmt.Errorf("certificate request: %w", err)
	}
	return r, nil
}
