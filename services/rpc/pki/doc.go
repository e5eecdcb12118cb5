// Package pki says who the processes of a cluster are, and proves it: a private
// authority signs certificates, a Keyring uses them in TLS connections, a Token
// lets a new process ask for its first one.
//
// # Identities
//
// A certificate names one Identity, in its only URI:
//
//	nodedb://<cluster>/<role>/<node>
//
// Between processes nothing else counts: addresses and DNS names change and are
// not compared. Certificates name DNS names and addresses too, for tools that
// know no identities: grpcurl, browsers. A certificate of role admin belongs to a
// person or a tool: it proves who calls, and cannot be a server's.
//
// # Connections
//
// TLS 1.3 only, with certificates on both sides. One exception: a server for
// which NoCertificate is set lets callers in who show none, and its methods
// decide what those may do. Session tickets are off, so that every connection
// shows the present certificates. Certificates and authorities are replaced by
// Keyring.Install: connections that are open stay, later ones use the new.
//
// A cluster may trust several authorities at once, the first of which signs; so
// an authority is replaced by one of them after the other, see
// docs/operate/certificates.md.
//
// # Tokens
//
// A token is one line of printable characters without spaces:
//
//	nodedb-join-1.<cluster>.<authority>.<secret>
//	nodedb-join-2.<roles>.<cluster>.<authority>.<secret>
//
// with the SHA-256 of the authority's certificate and 24 random bytes, both in
// unpadded base64url. Who joins by it sends the secret only to a server that the
// authority has certified as role membership. The first form admits storage, gateway
// and frontend; the second those that it names, in this order and joined by "+".
//
// # Admission
//
// A process makes its key, which never leaves it, and sends a certificate request
// (PKCS #10) with its Identity in it. An Admission checks the token, or the
// certificate that the process has already, and signs. A process keeps its key
// for life: a name belongs to the key that had it first (Grant.Key), so that a
// directory that was wiped, and made another key, cannot have its old name.
//
// All types are safe for concurrent use unless they say otherwise.
package pki
