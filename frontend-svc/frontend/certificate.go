package frontend

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"time"

	"nodedb.internal/services/base/atomicfile"
)

// certificateLifetime is the validity period of a certificate that the frontend generates. No CA signs that
// certificate, so clients may have pinned it, and the frontend does not rotate it.
const certificateLifetime = 10 * 365 * 24 * time.Hour

// loadCertificate returns the TLS certificate for client connections. If none is configured, it uses a
// self-signed certificate in dir, which it generates at the first start.
func (c *Config) loadCertificate(dir string, now time.Time) (*tls.Certificate, error) {
	if !c.TLS {
		return nil, nil
	}
	if c.CertFile != "" {
		cert, err := tls.LoadX509KeyPair(c.CertFile, c.KeyFile)
		if err != nil {
			return nil, fmt.Errorf("certificate for PostgreSQL clients: %w", err)
		}
		return &cert, nil
	}
	// The certificate and its key share one file, so that a crash leaves either both or neither.
	file := filepath.Join(dir, "tls.pem")
	both, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		if both, err = makeCertificate(now); err == nil {
			err = writeSecret(file, both)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("certificate for PostgreSQL clients: %w", err)
	}
	cert, err := tls.X509KeyPair(both, both)
	if err != nil {
		return nil, fmt.Errorf("certificate for PostgreSQL clients in %s: %w; delete the file to generate a new one", file, err)
	}
	return &cert, nil
}

// makeCertificate returns a self-signed certificate followed by its key, in PEM format.
func makeCertificate(now time.Time) ([]byte, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	serial, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 120))
	if err != nil {
		return nil, err
	}
	t := &x509.Certificate{
		SerialNumber:          serial,
		Subject:               pkix.Name{CommonName: "NodeDB"},
		NotBefore:             now.Add(-time.Hour),
		NotAfter:              now.Add(certificateLifetime),
		KeyUsage:              x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
		ExtKeyUsage:           []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
		BasicConstraintsValid: true,
		IsCA:                  true, // so that clients can use it as sslrootcert
		DNSNames:              []string{"localhost"},
		IPAddresses:           []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback},
	}
	if host, err := os.Hostname(); err == nil && host != "localhost" {
		t.DNSNames = append(t.DNSNames, host)
	}
	der, err := x509.CreateCertificate(rand.Reader, t, t, &key.PublicKey, key)
	if err != nil {
		return nil, err
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	return append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER})...), nil
}

// writeSecret durably writes a file that only its owner can read.
func writeSecret(file string, b []byte) error {
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		return err
	}
	return atomicfile.Write(file, b, 0o600)
}
