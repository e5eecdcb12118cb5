// Package pki authenticates the processes of a cluster. A private certificate authority
// (CA) signs certificates, a Keyring uses them in TLS connections, and a Token lets a
// new process request its first certificate.
//
// # Identities
//
// A certificate names one Identity, in its only URI:
//
//	nodedb://<cluster>/<role>/<node>
//
// Processes check only this identity, because addresses and DNS names change.
// Certificates also list DNS names and addresses, for tools such as grpcurl and
// browsers. A certificate with the admin role belongs to a person or a tool. It
// authenticates a client and cannot be used by a server.
//
// # Connections
//
// Connections use TLS 1.3 with certificates on both sides. The one exception is a
// server with NoCertificate set, which accepts clients without a certificate and leaves
// authorization to its methods. Session tickets are disabled, so that every connection
// presents the current certificates. Keyring.Install replaces the certificate and the
// CAs for new connections, and open connections are unaffected.
//
// A cluster may trust several CAs at once, and the first one signs. This allows a CA to
// be replaced in stages, as docs/operate/certificates.md describes.
//
// # Tokens
//
// A token is one line of printable characters without spaces:
//
//	nodedb-join-1.<cluster>.<authority>.<secret>
//	nodedb-join-2.<roles>.<cluster>.<authority>.<secret>
//
// The authority field is the SHA-256 of the CA certificate, and the secret is 24 random
// bytes. Both are in unpadded base64url. A joining process sends the secret only to a
// server that this CA has certified for the membership role. The first form admits
// storage, gateway and frontend processes. The second admits only the roles that it
// lists, in that order and joined by "+".
//
// # Admission
//
// A process generates its key, which never leaves it, and sends a certificate request
// (PKCS #10) that contains its Identity. An Admission checks the token or the process's
// existing certificate, and signs the request. A process keeps its key for life. A node
// name belongs to the key that first used it (Grant.Key), so a process whose directory
// was wiped cannot reuse its old name.
//
// All types are safe for concurrent use unless they say otherwise.
package pki
