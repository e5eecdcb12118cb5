package process

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/lifecycle"
	"nodedb.internal/services/rpc/pki"
	"nodedb.internal/services/rpc/rpcclient"
)

// ownCerts is the subdirectory of the data directory that holds the process's own key and
// certificate.
const ownCerts = "certs"

// certificates keeps the process's Keyring up to date.
type certificates struct {
	cfg   Cluster
	id    Identity
	own   pki.Own
	keys  *pki.Keyring
	names pki.Names
	files atomic.Pointer[pki.Files] // nil unless the process has the CA key
}

// newCertificates validates the certificate settings. For a membership process, it also loads the
// CA and issues the process's certificate.
func newCertificates(cfg Cluster, id Identity, dataDir string) (*certificates, error) {
	if id.Role == "" {
		return nil, errors.New("a process of a cluster needs a role")
	}
	c := &certificates{
		cfg: cfg, id: id, keys: pki.NewKeyring(nil),
		own: pki.Own{Dir: filepath.Join(dataDir, ownCerts)},
	}
	var err error
	if c.names, err = cfg.hostNames(); err != nil {
		return nil, &UsageError{Cause: err}
	}
	if !id.Role.Hosts(pki.Membership) {
		if len(cfg.Join) == 0 {
			return nil, &UsageError{Cause: errors.New("no cluster to join: pass the control addresses of membership processes with --join host:port")}
		}
		return c, nil
	}
	if cfg.Certs == "" {
		return nil, &UsageError{Cause: errors.New("a membership process needs the CA key: set --certs to the directory that `nodedb certs init` created")}
	}
	if id.Role == pki.All && len(cfg.Join) == 0 {
		if err := c.createClusterCerts(); err != nil {
			return nil, err
		}
	}
	f, err := pki.LoadFiles(cfg.Certs)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, &UsageError{Cause: fmt.Errorf("certificate directory: %w; copy the directory from another member and pass it with --certs", err)}
	}
	if err != nil {
		return nil, fmt.Errorf("certificate directory: %w", err)
	}
	c.files.Store(f)
	return c, c.ensureCertificate()
}

// createClusterCerts creates the cluster's certificate directory when a standalone server first becomes a
// cluster node. It never does so again, because other processes trust that CA from then on.
func (c *certificates) createClusterCerts() error {
	if known, err := c.own.Load(); known != nil || err != nil {
		return err
	}
	if _, err := pki.EnsureFiles(c.cfg.Certs, "nodedb", pki.Names{}, time.Now()); err != nil {
		return fmt.Errorf("certificate directory: %w", err)
	}
	return nil
}

// hostNames returns the machine's host names and the configured ones.
func (cfg *Cluster) hostNames() (pki.Names, error) {
	hosts := cfg.Names
	if host, err := os.Hostname(); err == nil {
		hosts = append([]string{host}, hosts...)
	}
	if cfg.Advertise != "" {
		hosts = append([]string{cfg.Advertise}, hosts...)
	}
	n, err := pki.ParseNames(hosts...)
	return pki.LocalNames().With(n), err
}

// ensureCertificate ensures that the process has a valid certificate, signing one with the CA key if necessary.
func (c *certificates) ensureCertificate() error {
	f := c.files.Load()
	fresh, err := c.own.Ensure(f, c.id.Node, c.id.Role, c.names, time.Now())
	if err != nil {
		return fmt.Errorf("the process's certificate: %w", err)
	}
	return c.keys.Install(fresh)
}

// followEvery is how often the certificate directory is reloaded.
const followEvery = 10 * time.Second

// reloadPeriodically periodically reloads the CAs, tokens and names, and renews the certificate. If a file
// cannot be read, it logs a warning and keeps the previous state.
func (c *certificates) reloadPeriodically(ctx context.Context, env *Env) error {
	t := time.NewTicker(followEvery)
	defer t.Stop()
	for {
		select {
		case <-t.C:
			if err := c.reload(); err != nil {
				env.log.Warn("cannot reload the certificate directory", "error", err)
			}
		case <-ctx.Done():
			return nil
		}
	}
}

func (c *certificates) reload() error {
	f, err := pki.LoadFiles(c.cfg.Certs)
	if err != nil {
		return err
	}
	c.files.Store(f)
	return c.ensureCertificate()
}

// admission returns the Admission with which other processes join, or nil if this process lacks the
// CA key.
func (c *certificates) admission() *pki.Admission {
	if c == nil || c.files.Load() == nil {
		return nil
	}
	return &pki.Admission{
		CA:      func() *pki.CA { return c.files.Load().CA },
		Tokens:  func() []pki.Token { return c.files.Load().Tokens },
		Trusted: func() []*x509.Certificate { return c.files.Load().Trusted },
		Names:   func() pki.Names { return c.files.Load().Names },
	}
}

// registerTasks registers the tasks that obtain and renew the certificate.
func (c *certificates) registerTasks(p *Process, env *Env) {
	env.Go(lifecycle.Boot, "ends of certificates", func(ctx context.Context) error { return c.keys.Watch(ctx, env.log) },
		StopIn(lifecycle.Closed))
	if c.files.Load() != nil {
		env.Go(lifecycle.Boot, "directory of certificates", func(ctx context.Context) error { return c.reloadPeriodically(ctx, env) },
			StopIn(lifecycle.Closed))
		return
	}
	j := c.newJoiner(p)
	env.Hold(lifecycle.WALRecovery, "join the cluster", func(ctx context.Context) error {
		token, err := c.joinToken()
		if err != nil {
			return err
		}
		select {
		case <-p.cluster.hostKnown:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		self := p.cluster.selfNode()
		j.Token, j.Control, j.Transport = token, self.Control, self.Transport
		err = j.Join(ctx)
		if errors.Is(err, dberr.DuplicateObject) && c.keys.Credentials() == nil {
			// This directory never owned the name, so let the next start choose another.
			return errors.Join(fmt.Errorf("%w; if its data directory was lost, start it with a different --node, or without that flag", err), removeIdentity(p.opts.DataDir))
		}
		return err
	})
	env.Go(lifecycle.WALRecovery, "renewal of the certificate", j.KeepCertificate, StopIn(lifecycle.Closed))
}

func (c *certificates) newJoiner(p *Process) *rpcclient.Joiner {
	return &rpcclient.Joiner{
		Addrs: p.cluster.memberAddrs(), Role: c.id.Role, Node: c.id.Node, Epoch: c.id.Epoch,
		Names: c.names, Own: c.own, Keys: c.keys, Log: p.log,
	}
}

// joinToken returns the configured join token or, failing that, the first token in the certificate
// directory that admits this role. It returns "" if there is none, which is fine for a process that
// already has a certificate.
func (c *certificates) joinToken() (string, error) {
	if c.cfg.Token != "" || c.cfg.Certs == "" {
		return c.cfg.Token, nil
	}
	tokens, err := pki.LoadTokens(filepath.Join(c.cfg.Certs, pki.TokenFile))
	if errors.Is(err, fs.ErrNotExist) || err == nil && len(tokens) == 0 {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	// If no token admits this role, send the first, so that the member reports the error.
	return tokens[max(0, slices.IndexFunc(tokens, func(t pki.Token) bool { return t.Admits(c.id.Role) }))].Text(), nil
}
