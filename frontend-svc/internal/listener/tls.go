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

// recordTLS is the first byte of a TLS handshake. No client protocol begins with it.
const recordTLS = 0x16

// Sniff waits for the client's first byte, and starts TLS if it begins a handshake. This lets one
// port serve clients with and without TLS.
func (c *Conn) Sniff() error {
	first := make([]byte, 1)
	if _, err := io.ReadFull(c.Conn, first); err != nil {
		return ErrCloseSilently
	}
	c.Conn = &prefixed{Conn: c.Conn, first: first}
	switch {
	case first[0] == recordTLS:
		return c.Encrypt()
	case first[0] < c.Listener.Protocol.Lowest:
		c.rejectWrongProtocol(first[0])
		return ErrCloseSilently
	}
	return nil
}

// Encrypt performs the TLS handshake. Any unread plaintext that the client has already sent becomes
// input to the handshake and makes it fail.
func (c *Conn) Encrypt() error {
	if c.Listener.tls == nil {
		return ErrCloseSilently
	}
	t := tls.Server(c.Conn, c.Listener.tls)
	if err := t.Handshake(); err != nil {
		c.Listener.Logger.Debug("tls handshake failed", "remote", c.Remote, "err", err)
		return ErrCloseSilently
	}
	state := t.ConnectionState()
	c.Conn, c.TLS = t, &state
	return nil
}

// prefixed is a connection that first returns bytes that were read ahead.
type prefixed struct {
	net.Conn
	first []byte
}

// Read returns the bytes that were read ahead, and then reads from the connection.
func (p *prefixed) Read(b []byte) (int, error) {
	if len(p.first) > 0 {
		n := copy(b, p.first)
		p.first = p.first[n:]
		return n, nil
	}
	return p.Conn.Read(b)
}

// endpointBinding returns the tls-server-end-point channel binding of a certificate (RFC 5929,
// section 4.1). It returns nil if the signature algorithm defines no hash function for it.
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
