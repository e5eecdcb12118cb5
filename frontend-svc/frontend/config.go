package frontend

import (
	"fmt"

	"nodedb.internal/frontend-svc/internal/issuer"
	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/frontend-svc/internal/listener/ilp"
	"nodedb.internal/frontend-svc/internal/listener/native"
	"nodedb.internal/frontend-svc/internal/listener/pgwire"
	"nodedb.internal/frontend-svc/internal/listener/resp"
	"nodedb.internal/frontend-svc/internal/listener/web"
	"nodedb.internal/services/base/config"
)

// Config contains the settings of a frontend.
type Config struct {
	PG     listener.Config
	Native listener.Config
	HTTP   web.Config
	RESP   resp.Config
	ILP    ilp.Config
	Login  listener.LoginConfig
	// TLS enables encryption for clients. CertFile and KeyFile name the certificate. Without them,
	// the frontend generates a self-signed certificate at its first start.
	TLS               bool
	CertFile, KeyFile string
}

// DefaultConfig returns the defaults.
func DefaultConfig() Config {
	c := Config{HTTP: web.DefaultConfig(), RESP: resp.DefaultConfig(), ILP: ilp.DefaultConfig(), TLS: true}
	c.PG = listener.DefaultConfig()
	c.PG.Addr = "127.0.0.1:6432"
	c.Native = listener.DefaultConfig()
	c.Login.JWT = issuer.DefaultConfig()
	return c
}

// Validate returns an error if the settings are invalid.
func (c *Config) Validate() error {
	if (c.CertFile == "") != (c.KeyFile == "") {
		return fmt.Errorf("pg-tls-cert and pg-tls-key must be set together")
	}
	if c.Login.ClientCA != "" && !c.TLS {
		return fmt.Errorf("client-ca requires pg-tls")
	}
	if c.PG.Addr == listener.Off { // backups and other CLI commands need this listener
		return fmt.Errorf("pg-addr %q: want host:port", c.PG.Addr)
	}
	for _, d := range c.listenerSpecs() {
		if err := d.cfg.Validate(d.Protocol); err != nil {
			return err
		}
	}
	if err := c.RESP.Validate(); err != nil {
		return err
	}
	return c.Login.JWT.Validate()
}

// Configure registers the settings of the service.
func (f *Frontend) Configure(set *config.Set) {
	c := &f.cfg
	for _, d := range c.listenerSpecs() {
		d.cfg.Configure(d.Protocol, set)
	}
	c.PG.ConfigureMessageTimeout(pgwire.Protocol, set)
	c.Native.ConfigureMessageTimeout(native.Protocol, set)
	c.HTTP.Configure(set)
	c.RESP.Configure(set)
	c.ILP.Configure(set)
	c.Login.Configure(set)
	set.Bool(&c.TLS, "pg-tls", "offer TLS to clients; applies to all protocols, not only PostgreSQL's")
	set.String(&c.CertFile, "pg-tls-cert", "PEM file with the TLS certificate for client connections; empty: generate a certificate")
	set.String(&c.KeyFile, "pg-tls-key", "PEM file with the private key of --pg-tls-cert")
	set.Check(c.Validate)
}
