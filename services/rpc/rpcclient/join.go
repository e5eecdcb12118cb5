package rpcclient

import (
	"bytes"
	"context"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/credentials"

	"nodedb.internal/services/base/backoff"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/product"
	"nodedb.internal/services/rpc/pki"
	"nodedb.internal/services/schema/catalog"
)

// Joiner registers a process with its cluster and obtains its certificate.
type Joiner struct {
	// Addrs are the control addresses (host:port) of membership processes. They are tried in order.
	Addrs []string
	// Token is the join token, which is required until the process has a certificate. See pki.Token.
	Token string
	Role  pki.Role
	Node  string
	Epoch uint64
	// Control and Transport are the addresses (host:port) at which other processes reach this one.
	Control, Transport string
	// State is the state that the process reports. Serving leaves the recorded state unchanged.
	State catalog.NodeState
	// Names are the DNS names and addresses to request in the certificate.
	Names pki.Names
	// Own stores the key and certificate on disk, and Keys receives them for use in connections.
	Own  pki.Own
	Keys *pki.Keyring
	// CheckIn is how often KeepCertificate fetches the cluster's CA certificates. The default is one
	// hour.
	CheckIn time.Duration
	// Log receives messages about retries and renewals.
	Log *slog.Logger
	// Now returns the current time. It defaults to time.Now.
	Now func() time.Time
}

const (
	// joinCall is how long one membership process may take to respond.
	joinCall = 10 * time.Second
	// These bound the backoff between rounds through the addresses.
	firstJoinWait = 100 * time.Millisecond
	maxJoinWait   = 2 * time.Second
)

// Join registers the process with the cluster and installs its certificate. It reuses the stored
// certificate if that is still valid, and requests a new one otherwise. It retries until a
// membership process responds or ctx ends. Errors such as a wrong token, a different cluster or a
// name that is taken are final.
func (j *Joiner) Join(ctx context.Context) error {
	key, err := j.Own.Key()
	if err != nil {
		return fmt.Errorf("the process's key: %w", err)
	}
	stored, err := j.Own.Load()
	if err != nil {
		return fmt.Errorf("the process's certificate: %w", err)
	}
	if j.Keys.Credentials() == nil && stored != nil {
		if err := j.installStored(stored); err != nil {
			return err
		}
	}
	// Keep a certificate that is not due for renewal.
	renew := j.renewAt().Before(j.now())
	return j.joinWithBackoff(ctx, key, renew)
}

// installStored installs the stored certificate unless it has expired.
func (j *Joiner) installStored(c *pki.Credentials) error {
	if !j.now().Before(c.Leaf.NotAfter) {
		j.Log.Warn("the process certificate has expired; a join token is needed to get a new one", "ended", c.Leaf.NotAfter)
		return nil
	}
	id, err := pki.IdentityOf(c.Leaf)
	if err != nil {
		return fmt.Errorf("the process's certificate: %w", err)
	}
	if id.Node != j.Node || id.Role != j.Role {
		return fmt.Errorf("the certificate in %s belongs to %v, this process is %s %s", j.Own.Dir, id, j.Role, j.Node)
	}
	if err := j.Keys.Install(c); err != nil {
		return fmt.Errorf("the process's certificate: %w", err)
	}
	return nil
}

// joinWithBackoff tries all addresses repeatedly, with backoff.
func (j *Joiner) joinWithBackoff(ctx context.Context, key crypto.Signer, certificate bool) error {
	if len(j.Addrs) == 0 {
		return errors.New("no address of a membership process: name some with --join host:port")
	}
	for attempt := 0; ; attempt++ {
		err := j.tryEachAddress(ctx, key, certificate)
		if err == nil || finalJoin(err) {
			return err
		}
		if ctx.Err() == nil {
			j.Log.Info("waiting for a membership process", "addresses", j.Addrs, "error", err)
		}
		if !backoff.Sleep(ctx, backoff.Jitter(backoff.Delay(attempt, firstJoinWait, maxJoinWait))) {
			return errors.Join(context.Cause(ctx), err)
		}
	}
}

// tryEachAddress tries each address until one succeeds or returns a final error.
func (j *Joiner) tryEachAddress(ctx context.Context, key crypto.Signer, certificate bool) error {
	var errs []error
	for _, addr := range j.Addrs {
		err := j.joinAt(ctx, addr, key, certificate)
		if err == nil {
			return nil
		}
		err = fmt.Errorf("join the cluster at %s: %w", addr, err)
		if finalJoin(err) {
			return err
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// finalJoin reports whether retrying, at the same or another address, cannot fix err.
func finalJoin(err error) bool {
	var cluster *pki.WrongClusterError
	if errors.As(err, &cluster) {
		return true
	}
	switch dberr.CodeOf(err) {
	case dberr.InvalidAuthorization, dberr.InsufficientPrivilege, dberr.InvalidParameterValue, dberr.DuplicateObject,
		dberr.ObjectNotInPrerequisiteState, dberr.FeatureNotSupported:
		return true
	default:
		return false
	}
}

// joinAt sends a join request to one membership process.
func (j *Joiner) joinAt(ctx context.Context, addr string, key crypto.Signer, certificate bool) error {
	ctx, cancel := context.WithTimeout(ctx, joinCall)
	defer cancel()
	req := JoinRequest{Node: catalog.Node{
		Name: j.Node, Role: catalog.Role(j.Role), Epoch: j.Epoch, Control: j.Control, Transport: j.Transport, State: j.State, Version: product.Version,
	}}
	config, cluster, err := j.tlsConfig(&req)
	if err != nil {
		return err
	}
	if req.Token != "" || certificate {
		req.Request, err = pki.NewRequest(pki.Identity{Cluster: cluster, Role: j.Role, Node: j.Node}, j.Names, key)
		if err != nil {
			return dberr.New(dberr.InvalidParameterValue, "%v", err)
		}
	}
	refused := refusal{config: config}
	conn, err := DialControl(addr, credentials.NewTLS(refused.recordingConfig()))
	if err != nil {
		return err
	}
	defer conn.Close()
	reply, err := NewControl(conn).Join(ctx, req)
	if err != nil {
		if cause := refused.err(); cause != nil {
			return cause
		}
		return err
	}
	if reply.Cluster != cluster {
		return fmt.Errorf("the answer is of cluster %.70q, not %s", reply.Cluster, cluster)
	}
	if req.Request != nil {
		return j.installReply(reply, key, cluster)
	}
	// A membership process signs its own certificate with the CA's key.
	if !j.Role.Hosts(pki.Membership) && !sameAuthorities(j.Keys.Credentials().CAs, reply.CAs) {
		// The CAs have changed. Request a certificate from the current CA together with the new list.
		return j.joinAt(ctx, addr, key, true)
	}
	return nil
}

func sameAuthorities(have []*x509.Certificate, told [][]byte) bool {
	return slices.EqualFunc(have, told, func(c *x509.Certificate, der []byte) bool { return bytes.Equal(c.Raw, der) })
}

// tlsConfig returns the TLS configuration and the cluster name. Without a certificate it uses the join
// token, which it adds to req.
func (j *Joiner) tlsConfig(req *JoinRequest) (*tls.Config, string, error) {
	if id, ok := j.Keys.Identity(); ok {
		return j.Keys.Client(pki.Expect{Roles: []pki.Role{pki.Membership}}, "h2"), id.Cluster, nil
	}
	if j.Token == "" {
		return nil, "", dberr.New(dberr.InvalidAuthorization, "this process has no certificate yet, and no join token to get one").
			WithHint("Set NODEDB_JOIN_TOKEN to a token created with: nodedb cluster token create")
	}
	token, err := pki.ParseToken(j.Token)
	if err != nil {
		return nil, "", dberr.New(dberr.InvalidAuthorization, "%v", err)
	}
	req.Token = j.Token
	return pki.JoinClient(token, j.Now, "h2"), token.Cluster, nil
}

// installReply stores and installs the certificate and CAs from a response.
func (j *Joiner) installReply(reply *JoinReply, key crypto.Signer, cluster string) error {
	c := &pki.Credentials{Key: key}
	var err error
	if c.Leaf, err = x509.ParseCertificate(reply.Certificate); err != nil {
		return fmt.Errorf("the certificate in the answer: %w", err)
	}
	for _, der := range reply.CAs {
		a, err := x509.ParseCertificate(der)
		if err != nil {
			return fmt.Errorf("an authority in the answer: %w", err)
		}
		c.CAs = append(c.CAs, a)
	}
	id, err := pki.IdentityOf(c.Leaf)
	if err != nil || id != (pki.Identity{Cluster: cluster, Role: j.Role, Node: j.Node}) {
		return fmt.Errorf("the certificate in the answer belongs to %v (%v), this process is %s %s", id, err, j.Role, j.Node)
	}
	// Save the certificate before using it, so that one that peers have seen survives a crash.
	if err := j.Own.Save(c); err != nil {
		return fmt.Errorf("keep the certificate: %w", err)
	}
	return j.Keys.Install(c)
}

func (j *Joiner) now() time.Time {
	if j.Now != nil {
		return j.Now()
	}
	return time.Now()
}

// renewAt returns the time at which two thirds of the certificate's lifetime have passed.
func (j *Joiner) renewAt() time.Time {
	c := j.Keys.Credentials()
	if c == nil {
		return time.Time{}
	}
	return pki.RenewAt(c.Leaf)
}

// refusal captures the error from server verification, because gRPC keeps only its text.
type refusal struct {
	config *tls.Config
	mu     sync.Mutex // guards cause
	cause  error
}

// recordingConfig returns a copy of the configuration that records verification errors.
func (r *refusal) recordingConfig() *tls.Config {
	c := r.config.Clone()
	check := c.VerifyConnection
	c.VerifyConnection = func(s tls.ConnectionState) error {
		err := check(s)
		if err != nil {
			r.mu.Lock()
			r.cause = err
			r.mu.Unlock()
		}
		return err
	}
	return c
}

// err returns the verification error with advice, or nil if there was none.
func (r *refusal) err() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	var unknown x509.UnknownAuthorityError
	if errors.As(r.cause, &unknown) {
		return dberr.Wrap(r.cause, dberr.InvalidAuthorization, "the server does not belong to the cluster that issued this process's certificate").
			WithHint("If the cluster's CA was replaced, remove process.crt from the process's certificate directory and give it a current join token.")
	}
	return r.cause
}

// KeepCertificate runs until ctx ends. It renews the certificate when two thirds of its lifetime have
// passed, or when the cluster's CAs have changed. Call Join first.
func (j *Joiner) KeepCertificate(ctx context.Context) error {
	key, err := j.Own.Key()
	if err != nil {
		return fmt.Errorf("the process's key: %w", err)
	}
	every := j.CheckIn
	if every == 0 {
		every = defaultCheckIn
	}
	soonest := time.Duration(0)
	for failures := 0; ; soonest = min(minRenewWait, every) {
		wait := max(min(j.renewAt().Sub(j.now()), every), soonest)
		if failures > 0 {
			wait = min(backoff.Delay(failures, firstRenewWait, maxRenewWait), every)
		}
		// Add jitter, so that processes that started together do not renew at once.
		if !backoff.Sleep(ctx, wait+rand.N(wait/10+time.Second/10)) {
			return nil
		}
		was := j.Keys.Credentials()
		err := j.tryEachAddress(ctx, key, !j.now().Before(j.renewAt()))
		switch now := j.Keys.Credentials(); {
		case ctx.Err() != nil:
			return nil
		case err != nil:
			j.Log.Warn("could not renew the certificate or fetch the cluster's CAs", "until", was.Leaf.NotAfter, "error", err)
			failures++
		default:
			if now != was {
				j.Log.Info("certificate renewed", "until", now.Leaf.NotAfter)
			}
			failures = 0
		}
	}
}

const (
	// defaultCheckIn is how often a process fetches the cluster's CA certificates.
	defaultCheckIn = time.Hour
	// minRenewWait is the minimum time between two renewals, even with skewed clocks.
	minRenewWait = time.Minute
	// These bound the backoff after a failed renewal.
	firstRenewWait = time.Second
	maxRenewWait   = 10 * time.Minute
)
