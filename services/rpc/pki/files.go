package pki

import (
	"bytes"
	"crypto"
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"nodedb.internal/services/base/atomicfile"
)

// These are the names of the files in a cluster's certificate directory.
const (
	CACertFile    = "ca.crt"     // trusted CAs in PEM; the first that matches ca.key signs
	CAKeyFile     = "ca.key"     // for membership processes only
	TokenFile     = "join-token" // one token per line
	NamesFile     = "names"      // names added to every process certificate, one per line
	AdminCertFile = "admin.crt"
	AdminKeyFile  = "admin.key"
)

// These are the files in a process's own directory. The certificate file also holds the CAs, so
// that all of them are replaced atomically.
const (
	processKeyFile  = "process.key"
	processCertFile = "process.crt"
)

// maxFile is the maximum size in bytes of a file that this package reads.
const maxFile = 256 << 10

const (
	pemCert = "CERTIFICATE"
	pemKey  = "PRIVATE KEY"
)

// EncodeCertificates returns certificates as PEM.
func EncodeCertificates(certs ...*x509.Certificate) []byte {
	var b []byte
	for _, c := range certs {
		b = append(b, pem.EncodeToMemory(&pem.Block{Type: pemCert, Bytes: c.Raw})...)
	}
	return b
}

// DecodeCertificates parses PEM certificates and ignores any text between them.
func DecodeCertificates(b []byte) ([]*x509.Certificate, error) {
	var certs []*x509.Certificate
	for {
		var block *pem.Block
		if block, b = pem.Decode(b); block == nil {
			break
		}
		if block.Type != pemCert {
			return nil, fmt.Errorf("a %.40q where certificates are expected", block.Type)
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, err
		}
		certs = append(certs, c)
	}
	if len(certs) == 0 {
		return nil, errors.New("no certificate in PEM form")
	}
	return certs, nil
}

// EncodeKey returns a private key as PEM (PKCS #8).
func EncodeKey(key crypto.Signer) ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: pemKey, Bytes: der}), nil
}

// DecodeKey decodes the output of EncodeKey.
func DecodeKey(b []byte) (crypto.Signer, error) {
	block, _ := pem.Decode(b)
	if block == nil || block.Type != pemKey {
		return nil, errors.New("no private key in PEM form (PKCS #8)")
	}
	key, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		return nil, err
	}
	s, ok := key.(crypto.Signer)
	if !ok {
		return nil, errors.New("a key that cannot sign")
	}
	if err := checkKey(s.Public()); err != nil {
		return nil, err
	}
	return s, nil
}

func readFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, maxFile+1))
	if err == nil && len(b) > maxFile {
		err = errors.New("too long")
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return b, nil
}

// ReadCertificates reads the certificates in a PEM file.
func ReadCertificates(path string) ([]*x509.Certificate, error) {
	b, err := readFile(path)
	if err != nil {
		return nil, err
	}
	certs, err := DecodeCertificates(b)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return certs, nil
}

func readKey(path string) (crypto.Signer, error) {
	b, err := readFile(path)
	if err != nil {
		return nil, err
	}
	key, err := DecodeKey(b)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return key, nil
}

// Load reads credentials from three files: a certificate, its key, and the trusted CAs.
func Load(cert, key, authorities string) (*Credentials, error) {
	leaf, err := ReadCertificates(cert)
	if err != nil {
		return nil, err
	}
	c := &Credentials{Leaf: leaf[0]}
	if c.Key, err = readKey(key); err != nil {
		return nil, err
	}
	if c.CAs, err = ReadCertificates(authorities); err != nil {
		return nil, err
	}
	return c, nil
}

// LoadAdmin reads the administrator's credentials from a cluster's certificate directory.
func LoadAdmin(dir string) (*Credentials, error) {
	return Load(filepath.Join(dir, AdminCertFile), filepath.Join(dir, AdminKeyFile), filepath.Join(dir, CACertFile))
}

// Own is the directory in which a process keeps its own key and certificate.
type Own struct{ Dir string }

// Key returns the process's key, and generates it on first use.
func (o Own) Key() (crypto.Signer, error) {
	path := filepath.Join(o.Dir, processKeyFile)
	key, err := readKey(path)
	if !errors.Is(err, fs.ErrNotExist) {
		return key, err
	}
	fresh, err := NewKey()
	if err != nil {
		return nil, err
	}
	b, err := EncodeKey(fresh)
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(o.Dir, 0o700); err != nil {
		return nil, err
	}
	if err := atomicfile.Write(path, b, 0o600); err != nil {
		return nil, err
	}
	return fresh, atomicfile.SyncDir(filepath.Dir(o.Dir))
}

// Secret derives a secret for one purpose from the process's key (HKDF, RFC 5869). The result stays
// the same for as long as the key does.
func (o Own) Secret(purpose string) (secret [32]byte, err error) {
	key, err := o.Key()
	if err != nil {
		return secret, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return secret, err
	}
	b, err := hkdf.Key(sha256.New, der, nil, purpose, len(secret))
	copy(secret[:], b)
	return secret, err
}

// Load returns the process's credentials, nil if it has none yet.
func (o Own) Load() (*Credentials, error) {
	certs, err := ReadCertificates(filepath.Join(o.Dir, processCertFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	key, err := readKey(filepath.Join(o.Dir, processKeyFile))
	if err != nil {
		return nil, err
	}
	return &Credentials{Key: key, Leaf: certs[0], CAs: certs[1:]}, nil
}

// Save stores the certificate for the process's key, together with the trusted CAs.
func (o Own) Save(c *Credentials) error {
	b := EncodeCertificates(append([]*x509.Certificate{c.Leaf}, c.CAs...)...)
	return atomicfile.Write(filepath.Join(o.Dir, processCertFile), b, 0o600)
}

// Ensure issues credentials for a process that can read the CA's key. It reuses the stored
// certificate if the current CA signed it, it has all the names, and it is not due for renewal.
func (o Own) Ensure(f *Files, node string, role Role, names Names, now time.Time) (*Credentials, error) {
	id := Identity{Cluster: f.CA.Cluster(), Role: role, Node: node}
	names = names.With(f.Names)
	key, err := o.Key()
	if err != nil {
		return nil, err
	}
	c, err := o.Load()
	if err != nil {
		return nil, err
	}
	if c != nil {
		was, err := IdentityOf(c.Leaf)
		if err != nil {
			return nil, err
		}
		if was != id {
			return nil, fmt.Errorf("the certificate in %s belongs to %v, this process is %v", o.Dir, was, id)
		}
		has := Names{DNS: c.Leaf.DNSNames, IPs: c.Leaf.IPAddresses}
		if c.Leaf.CheckSignatureFrom(f.CA.cert) == nil && now.Before(RenewAt(c.Leaf)) && len(has.With(names).Strings()) == len(has.Strings()) {
			if !sameCertificates(c.CAs, f.Trusted) {
				c.CAs = f.Trusted
				return c, o.Save(c)
			}
			return c, nil
		}
	}
	c = &Credentials{Key: key, CAs: f.Trusted}
	if c.Leaf, err = f.CA.Issue(id, key.Public(), names, ProcessLifetime, now); err != nil {
		return nil, err
	}
	return c, o.Save(c)
}

func sameCertificates(a, b []*x509.Certificate) bool {
	return slices.EqualFunc(a, b, func(a, b *x509.Certificate) bool { return a.Equal(b) })
}

// Files holds the contents of a cluster's certificate directory that a membership process uses.
type Files struct {
	CA *CA
	// Trusted lists all CAs with the signing CA first, so that a recipient of the list notices when
	// the signing CA changes.
	Trusted []*x509.Certificate
	Tokens  []Token
	Names   Names
}

// LoadFiles reads a cluster's certificate directory, except for the admin's files.
func LoadFiles(dir string) (*Files, error) {
	key, err := readKey(filepath.Join(dir, CAKeyFile))
	if err != nil {
		return nil, err
	}
	f := &Files{}
	if f.Trusted, err = ReadCertificates(filepath.Join(dir, CACertFile)); err != nil {
		return nil, err
	}
	if len(f.Trusted) > maxAuthorities {
		return nil, fmt.Errorf("%s: more than %d authorities", filepath.Join(dir, CACertFile), maxAuthorities)
	}
	i := slices.IndexFunc(f.Trusted, func(c *x509.Certificate) bool { return KeyID(c.PublicKey) == KeyID(key.Public()) })
	if i < 0 {
		return nil, fmt.Errorf("%s: none of the authorities in %s has this key", filepath.Join(dir, CAKeyFile), CACertFile)
	}
	if f.CA, err = CAOf(f.Trusted[i], key); err != nil {
		return nil, err
	}
	f.Trusted = slices.Insert(slices.Delete(f.Trusted, i, i+1), 0, f.CA.cert)
	if f.Tokens, err = LoadTokens(filepath.Join(dir, TokenFile)); err != nil {
		return nil, err
	}
	hosts, err := readLines(filepath.Join(dir, NamesFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if f.Names, err = ParseNames(hosts...); err != nil {
		return nil, fmt.Errorf("%s: %w", filepath.Join(dir, NamesFile), err)
	}
	return f, nil
}

// LoadTokens reads a file with one token per line.
func LoadTokens(path string) ([]Token, error) {
	lines, err := readLines(path)
	if err != nil {
		return nil, err
	}
	var tokens []Token
	for _, line := range lines {
		t, err := ParseToken(line)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		tokens = append(tokens, t)
	}
	return tokens, nil
}

// readLines returns the lines of a file, skipping empty lines and # comments.
func readLines(path string) ([]string, error) {
	b, err := readFile(path)
	if err != nil {
		return nil, err
	}
	var lines []string
	for line := range bytes.Lines(b) {
		if s := strings.TrimSpace(string(line)); s != "" && s[0] != '#' {
			lines = append(lines, s)
		}
	}
	return lines, nil
}

// ErrExists means that a directory has certificates already.
var ErrExists = errors.New("there are certificates already")

// InitFiles creates a cluster's certificate directory with a CA, a join token and an admin
// certificate. The given names will be added to every process certificate. If any of the files
// exists, InitFiles changes nothing and returns ErrExists.
func InitFiles(dir, cluster string, names Names, now time.Time) error {
	for _, name := range []string{CACertFile, CAKeyFile, TokenFile, NamesFile, AdminCertFile, AdminKeyFile} {
		if there, err := fileExists(filepath.Join(dir, name)); err != nil {
			return err
		} else if there {
			return fmt.Errorf("%s in %s: %w", name, dir, ErrExists)
		}
	}
	return writeFiles(dir, cluster, names, now)
}

// EnsureFiles is an idempotent InitFiles that also completes an interrupted run. It reports whether
// it wrote anything.
func EnsureFiles(dir, cluster string, names Names, now time.Time) (bool, error) {
	there, err := fileExists(filepath.Join(dir, CACertFile)) // this file is written last
	if there || err != nil {
		return false, err
	}
	return true, writeFiles(dir, cluster, names, now)
}

func fileExists(path string) (bool, error) {
	_, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// writeFiles writes the certificate directory. It keeps an existing CA key, because that key may
// already have signed certificates.
func writeFiles(dir, cluster string, names Names, now time.Time) error {
	if err := names.Validate(); err != nil {
		return err
	}
	if err := validateCluster(cluster); err != nil {
		return fmt.Errorf("cluster: %w", err)
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	caKey, err := readKey(filepath.Join(dir, CAKeyFile))
	if errors.Is(err, fs.ErrNotExist) {
		caKey, err = NewKey()
	}
	if err != nil {
		return err
	}
	a, err := newAuthority(cluster, caKey, now)
	if err != nil {
		return err
	}
	caPEM, err := EncodeKey(caKey)
	if err != nil {
		return err
	}
	if err := writeAsOwner(dir, CAKeyFile, caPEM, 0o600); err != nil {
		return err
	}
	if _, err := issueAdmin(dir, a, "admin", now); err != nil {
		return err
	}
	for _, f := range []struct {
		name    string
		content []byte
		mode    os.FileMode
	}{
		{NamesFile, []byte(strings.Join(append(names.Strings(), ""), "\n")), 0o644},
		{TokenFile, []byte(NewToken(a).Text() + "\n"), 0o600},
		{CACertFile, EncodeCertificates(a.cert), 0o644},
	} {
		if err := writeAsOwner(dir, f.name, f.content, f.mode); err != nil {
			return err
		}
	}
	return nil
}

// IssueAdmin creates or renews an admin certificate in a cluster's certificate directory, and
// returns its expiry time.
func IssueAdmin(dir, name string, now time.Time) (time.Time, error) {
	if name+".crt" == CACertFile {
		return time.Time{}, errors.New("an admin cannot be called ca")
	}
	f, err := LoadFiles(dir)
	if err != nil {
		return time.Time{}, err
	}
	return issueAdmin(dir, f.CA, name, now)
}

// issueAdmin writes an admin certificate, reusing the admin's key if it exists.
func issueAdmin(dir string, a *CA, name string, now time.Time) (time.Time, error) {
	key, err := readKey(filepath.Join(dir, name+".key"))
	if errors.Is(err, fs.ErrNotExist) {
		key, err = NewKey()
	}
	if err != nil {
		return time.Time{}, err
	}
	cert, err := a.Issue(Identity{a.Cluster(), Admin, name}, key.Public(), Names{}, AdminLifetime, now)
	if err != nil {
		return time.Time{}, err
	}
	b, err := EncodeKey(key)
	if err != nil {
		return time.Time{}, err
	}
	if err := writeAsOwner(dir, name+".key", b, 0o600); err != nil {
		return time.Time{}, err
	}
	return cert.NotAfter, writeAsOwner(dir, name+".crt", EncodeCertificates(cert), 0o644)
}

// writeAsOwner writes a file and, when running as root, gives it to the directory's owner. That
// matters when a container writes into a host directory.
func writeAsOwner(dir, name string, content []byte, mode os.FileMode) error {
	path := filepath.Join(dir, name)
	if err := atomicfile.Write(path, content, mode); err != nil {
		return err
	}
	info, err := os.Stat(dir)
	if err != nil {
		return err
	}
	if owner, ok := info.Sys().(*syscall.Stat_t); ok && os.Geteuid() == 0 {
		return os.Lchown(path, int(owner.Uid), int(owner.Gid))
	}
	return nil
}
