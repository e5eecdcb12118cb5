package listener

import (
	"crypto/sha256"
	"crypto/sha512"
	"crypto/tls"
	"crypto/x509"
	"hash"
	"io"
	"net"
)

// recordTLS is the first byte of a TLS handshake, with which no protocol begins.
const recordTLS = 0x16

// Sniff waits for the client's first byte, and encrypts the connection if that begins a
// handshake: one port serves clients with and without TLS.
func (c *Conn) Sniff() error {
	first := make([]byte, 1)
	if _, err := io.ReadFull(c.Conn, first); err != nil {
		return ErrQuiet
	}
	c.Conn = &prefixed{Conn: c.Conn, first: first}
	switch {
	case first[0] == recordTLS:
		return c.Encrypt()
	case first[0] < c.Door.Protocol.Lowest:
		c.sendAway(first[0])
		return ErrQuiet
	}
	return nil
}

// Encrypt makes the connection a TLS one. What a client sent in clear and was not read
// reaches the handshake and fails it.
func (c *Conn) Encrypt() error {
	if c.Door.tls == nil {
		return ErrQuiet
	}
	t := tls.Server(c.Conn, c.Door.tls)
	if err := t.Handshake(); err != nil {
		c.Door.Logger.Debug("tls handshake failed", "remote", c.Remote, "err", err)
		return ErrQuiet
	}
	state := t.ConnectionState()
	c.Conn, c.TLS = t, &state
	return nil
}

// prefixed gives back bytes that were read ahead.
type prefixed struct {
	net.Conn
	first []byte
}

// Read returns the first bytes, then the connection's.
func (p *prefixed) Read(b []byte) (int, error) {
	if len(p.first) > 0 {
		n := copy(b, p.first)
		p.first = p.first[n:]
		return n, nil
	}
	return p.Conn.Read(b)
}

// endpointBinding is the channel binding tls-server-end-point of a certificate
// (RFC 5929, section 4.1); nil if its signature has no hash of its own.
func endpointBinding(cert *x509.Certificate) []byte {
	var h hash.Hash
	switch cert.SignatureAlgorithm {
	case x509.MD5WithRSA, x509.SHA1WithRSA, x509.ECDSAWithSHA1, x509.SHA256WithRSA, x509.SHA256WithRSAPSS, x509.ECDSAWithSHA256:
		h = sha256.New()
	case x509.SHA384WithRSA, x509.SHA384WithRSAPSS, x509.ECDSAWithSHA384:
		h = sha512.New384()
	case x509.SHA512WithRSA, x509.SHA512WithRSAPSS, x509.ECDSAWithSHA512:
		h = sha512.New()
	default:
		return nil
	}
	h.Write(cert.Raw)
	return h.Sum(nil)
}
