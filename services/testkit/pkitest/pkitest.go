// Package pkitest creates certificate authorities (CAs) and signed keys for tests.
package pkitest

import (
	"crypto/x509"
	"testing"
	"time"

	"nodedb.internal/services/rpc/pki"
)

// CA returns a new CA for the processes of one test.
func CA(t testing.TB) *pki.CA {
	t.Helper()
	ca, err := pki.NewCA("test", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return ca
}

// Keys returns the keyring of a storage process, with a certificate signed by ca.
func Keys(t testing.TB, ca *pki.CA, node string) *pki.Keyring {
	t.Helper()
	key, err := pki.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	id := pki.Identity{Cluster: ca.Cluster(), Role: pki.Storage, Node: node}
	leaf, err := ca.Issue(id, key.Public(), pki.LocalNames(), pki.ProcessLifetime, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	keys := pki.NewKeyring(nil)
	if err := keys.Install(&pki.Credentials{Key: key, Leaf: leaf, CAs: []*x509.Certificate{ca.Certificate()}}); err != nil {
		t.Fatal(err)
	}
	return keys
}
