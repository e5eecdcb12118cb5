package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"strings"

	"github.com/xdg-go/scram"

	"nodedb.internal/client/protocol"
)

// Connect opens a session on one of the frontends. It tries each address at most once, in random
// order.
func Connect(ctx context.Context, cfg Config) (c *Conn, err error) {
	if len(cfg.Addrs) == 0 {
		cfg.Addrs = []string{"127.0.0.1:6433"}
	}
	for _, i := range rand.Perm(len(cfg.Addrs)) {
		if c, err = connect(ctx, &cfg, cfg.Addrs[i]); !SafeToRetry(err) {
			break
		}
	}
	return c, err
}

func connect(ctx context.Context, cfg *Config, addr string) (*Conn, error) {
	ctx, cancel := cfg.withConnectTimeout(ctx)
	defer cancel()
	c, err := dial(ctx, cfg, addr)
	if err != nil {
		return nil, err
	}
	if err := c.login(ctx); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

func dial(ctx context.Context, cfg *Config, addr string) (*Conn, error) {
	open := new(net.Dialer).DialContext
	if cfg.TLS != nil {
		t := cfg.TLS.Clone()
		t.NextProtos = []string{protocol.ALPN}
		open = (&tls.Dialer{Config: t}).DialContext
	}
	nc, err := open(ctx, "tcp", addr)
	if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted {
		return nil, connectionFailure(err, protocol.RetryNo)
	} else if err != nil {
		return nil, connectionFailure(err, protocol.RetryRequest)
	}
	return newConn(cfg, nc), nil
}

// login authenticates the connection.
func (c *Conn) login(ctx context.Context) error {
	cfg := c.cfg
	req := protocol.Request{Version: protocol.Version, User: cfg.User, Database: cfg.Database}
	for _, name := range slices.Sorted(maps.Keys(cfg.Settings)) {
		req.Settings = append(req.Settings, protocol.Setting{Name: name, Value: cfg.Settings[name]})
	}
	switch certified := cfg.TLS != nil && (len(cfg.TLS.Certificates) > 0 || cfg.TLS.GetClientCertificate != nil); {
	case cfg.Key != "":
		rest, ok := strings.CutPrefix(cfg.Key, "ndb_")
		end := strings.LastIndexByte(rest, '_')
		if !ok || end < 1 {
			return errors.New("nodedb: Config.Key is not a valid API key")
		}
		req.User = "key." + rest[:end]
		return c.authenticateSCRAM(ctx, req, cfg.Key)
	case cfg.JWT == "" && (cfg.Password != "" || !certified):
		return c.authenticateSCRAM(ctx, req, cfg.Password)
	}
	req.Password = cfg.JWT
	err := c.call(ctx, protocol.Hello, req)
	c.pid = c.reply.PID
	return err
}

// authenticateSCRAM performs SCRAM authentication, in which the client and the server each prove that they know
// the password.
func (c *Conn) authenticateSCRAM(ctx context.Context, req protocol.Request, password string) error {
	// PostgreSQL's SASLprep maps U+200B to a space instead of removing it.
	prover, err := scram.SHA256.NewClient("", strings.ReplaceAll(password, "\u200b", " "), "")
	if err != nil { // A password that SASLprep rejects is used unchanged.
		if prover, err = scram.SHA256.NewClientUnprepped("", password, ""); err != nil {
			return err
		}
	}
	talk := prover.NewConversation()
	if t, ok := c.nc.(*tls.Conn); ok {
		state := t.ConnectionState()
		if binding, err := scram.NewTLSServerEndpointBinding(&state); err == nil {
			talk = prover.NewConversationWithChannelBinding(binding)
		} else if c.cfg.TLS.InsecureSkipVerify {
			return fmt.Errorf("nodedb: the server's certificate does not support channel binding, so it must be verified: %w", err)
		}
	}
	for _, op := range []protocol.Op{protocol.Hello, protocol.Proof} {
		if req.SCRAM, err = talk.Step(c.reply.SCRAM); err != nil {
			return fmt.Errorf("nodedb: log in: %w", err)
		}
		if err := c.call(ctx, op, req); err != nil {
			return err
		}
		req = protocol.Request{}
	}
	if _, err := talk.Step(c.reply.SCRAM); err != nil || !talk.Valid() {
		return errors.New("nodedb: the server does not know the password")
	}
	c.pid = c.reply.PID
	return nil
}

// Status returns the status of the frontend at addr. It requires no authentication, and also works
// while the frontend starts or shuts down.
func Status(ctx context.Context, addr string) (*protocol.Server, error) {
	c, err := dial(ctx, &Config{}, addr)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	if err := c.call(ctx, protocol.Status, protocol.Request{}); err != nil {
		return nil, err
	}
	return cmp.Or(c.reply.Server, &protocol.Server{}), nil
}
