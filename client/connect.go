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

// Connect opens a session at one of the frontends, which it tries once each in any order.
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
	ctx, cancel := cfg.connecting(ctx)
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

// login proves that the client knows the password, and has the server prove that it does.
func (c *Conn) login(ctx context.Context) error {
	// PostgreSQL takes U+200B for a space, and not for nothing.
	prover, err := scram.SHA256.NewClient("", strings.ReplaceAll(c.cfg.Password, "\u200b", " "), "")
	if err != nil { // what SASLprep refuses counts as it is
		if prover, err = scram.SHA256.NewClientUnprepped("", c.cfg.Password, ""); err != nil {
			return err
		}
	}
	talk := prover.NewConversation()
	if t, ok := c.nc.(*tls.Conn); ok {
		state := t.ConnectionState()
		if binding, err := scram.NewTLSServerEndpointBinding(&state); err == nil {
			talk = prover.NewConversationWithChannelBinding(binding)
		} else if c.cfg.TLS.InsecureSkipVerify {
			return fmt.Errorf("nodedb: this certificate has to be verified: %w", err)
		}
	}
	req := protocol.Request{Version: protocol.Version, User: c.cfg.User, Database: c.cfg.Database}
	for _, name := range slices.Sorted(maps.Keys(c.cfg.Settings)) {
		req.Settings = append(req.Settings, protocol.Setting{Name: name, Value: c.cfg.Settings[name]})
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

// Status asks the frontend at addr how it stands. That needs no user, and is answered while it
// starts and stops.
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
