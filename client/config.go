package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Config says where to connect, and as whom.
type Config struct {
	// Addrs are frontends, as host:port; none is 127.0.0.1:6433.
	Addrs          []string
	User, Password string
	// Key is an API key, JWT a token of an identity provider: either stands for User and Password.
	// With none of the three, a certificate in TLS has to be proof enough.
	Key, JWT string
	// Database is empty for the server's own.
	Database string
	// Settings are what each session begins with, as application_name.
	Settings map[string]string
	// TLS encrypts; nil does not. The proof of the password is bound to the certificate.
	TLS *tls.Config
	// ConnectTimeout is for each address; 0 is 10 s.
	ConnectTimeout time.Duration

	// MaxConns bounds the connections of a Pool; 0 is 16.
	MaxConns int
	// RetryFor is how long after a first failure a Pool tries again; 0 is 5 s, below 0 never.
	RetryFor time.Duration

	// Text has all values come as strings, the way psql shows them.
	Text bool
	// OnNotice gets warnings and notices; nil drops them.
	OnNotice func(*Error)
}

// ParseURL reads nodedb://user:password@host:port/database?name=value. Names are
//
//	tls        off; on: encrypt; verify: check the certificate, too. Unless all hosts are
//	           loopback the default is on.
//	also       host:port of another frontend; it may be repeated
//	max_conns  MaxConns
//
// and all others are settings of the session.
func ParseURL(s string) (Config, error) {
	u, err := url.Parse(s)
	if err != nil || u.Scheme != "nodedb" { // err would show the password
		return Config{}, errors.New("nodedb: want a URL as nodedb://user:password@host:port/database")
	}
	query, err := url.ParseQuery(u.RawQuery)
	if err != nil {
		return Config{}, fmt.Errorf("nodedb: %w", err)
	}
	first := net.JoinHostPort(cmp.Or(u.Hostname(), "127.0.0.1"), cmp.Or(u.Port(), "6433"))
	cfg := Config{
		Addrs: append([]string{first}, query["also"]...), User: u.User.Username(),
		Database: strings.TrimPrefix(u.Path, "/"), Settings: map[string]string{},
	}
	cfg.Password, _ = u.User.Password()
	switch mode := query.Get("tls"); {
	case mode == "off", mode == "" && !slices.ContainsFunc(cfg.Addrs, remote):
	case mode == "", mode == "on", mode == "verify":
		cfg.TLS = &tls.Config{InsecureSkipVerify: mode != "verify"}
	default:
		return Config{}, fmt.Errorf("nodedb: tls=%s: want off, on or verify", mode)
	}
	for name := range query {
		switch v := query.Get(name); name {
		case "tls", "also":
		case "max_conns":
			if cfg.MaxConns, err = strconv.Atoi(v); err != nil || cfg.MaxConns < 1 {
				return Config{}, fmt.Errorf("nodedb: max_conns=%s: want a positive number", v)
			}
		default:
			cfg.Settings[name] = v
		}
	}
	return cfg, nil
}

func remote(addr string) bool {
	host, _, _ := net.SplitHostPort(addr)
	return host != "localhost" && !net.ParseIP(host).IsLoopback()
}

func (c *Config) connecting(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, cmp.Or(c.ConnectTimeout, 10*time.Second))
}
