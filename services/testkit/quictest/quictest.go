// Package quictest creates QUIC credentials for the tests of other packages.
package quictest

import (
	"crypto/tls"
	"errors"
	"testing"

	"nodedb.internal/services/rpc/pki"
	"nodedb.internal/services/rpc/transport"
	"nodedb.internal/services/testkit/pkitest"
)

// Credentials returns the credentials of a storage process, with a certificate signed by ca.
func Credentials(t testing.TB, ca *pki.CA, node string) transport.Credentials {
	t.Helper()
	keys := pkitest.Keys(t, ca, node)
	return transport.Credentials{
		Server: func() *tls.Config { return keys.Server(pki.ServerOptions{Protocols: []string{transport.ALPN}}) },
		Client: func() *tls.Config { return keys.Client(pki.Expect{}, transport.ALPN) },
		Identify: func(s tls.ConnectionState) (role, node string, err error) {
			id, ok := pki.PeerOf(s)
			if !ok {
				return "", "", errors.New("no certificate")
			}
			return string(id.Role), id.Node, nil
		},
	}
}
