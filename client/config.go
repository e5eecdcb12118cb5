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

// Config holds the addresses, credentials and options for a connection or a pool.
type Config struct {
	// Addrs lists frontends as host:port. The default is 127.0.0.1:6433.
	Addrs          []string
	User, Password string
	// Key is an API key, and JWT is a token from an identity provider. Either replaces User and
	// Password. Without a password, key or JWT, the client authenticates with the certificate in
	// TLS.
	Key, JWT string
	// Database is the database name. If it is empty, the server's database is used.
	Database string
	// Settings holds the initial session settings, such as application_name.
	Settings map[string]string
	// TLS enables encryption if it is not nil. Password authentication then uses channel binding to
	// the server's certificate.
	TLS *tls.Config
	// ConnectTimeout is the time limit for connecting to each address. The default is 10 seconds.
	ConnectTimeout time.Duration

	// MaxConns is the maximum number of connections in a Pool. The default is 16.
	MaxConns int
	// RetryFor is how long a Pool keeps retrying after the first failure. The default is 5 seconds,
	// and a negative value disables retries.
	RetryFor time.Duration

	// Text makes all result values arrive as strings, as psql shows them.
	Text bool
	// OnNotice is called for warnings and notices. If it is nil, they are discarded.
	OnNotice func(*Error)
}

// ParseURL parses a URL of the form nodedb://user:password@host:port/database?name=value. It
// recognizes these parameters:
//
//	tls        off, on (encrypt) or verify (also verify the certificate).
//	           The default is on, unless all hosts are loopback addresses.
//	also       the host:port of another frontend; may be repeated
//	max_conns  the value of MaxConns
//
// All other parameters are session settings.
func ParseURL(s string) (Config, error) {
	u, err := url.Parse(s)
	if err != nil || u.Scheme != "nodedb" { // Do not return err, which would contain the password.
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
	case mode == "off", mode == "" && !slices.ContainsFunc(cfg.Addrs, isRemoteAddr):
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

func isRemoteAddr(addr string) bool {
	host, _, _ := net.SplitHostPort(addr)
	return host != "localhost" && !net.ParseIP(host).IsLoopback()
}

func (c *Config) withConnectTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, cmp.Or(c.ConnectTimeout, 10*time.Second))
}
