package listener

import (
	"fmt"
	"net"
	"time"

	"nodedb.internal/frontend-svc/internal/session"
	"nodedb.internal/services/base/config"
)

// These are the special values of Config.Addr.
const (
	Auto = "auto" // the frontend chooses a loopback port
	Off  = "off"  // the listener is disabled
)

// Config contains the settings of a Listener.
type Config struct {
	Addr     string // host:port, Auto or Off
	Database string // name of the only database

	// MaxConnections limits the number of sessions, of which Reserved are kept for superusers. The
	// same limit applies separately to unauthenticated connections.
	MaxConnections, Reserved int
	// StartTimeout limits the handshake, including authentication.
	StartTimeout time.Duration
	// WriteTimeout is how long a write may block on a client that does not read.
	WriteTimeout time.Duration
	// MessageTimeout is how long Receive waits for the end, or the next ProgressStep bytes, of a
	// message that has begun. Zero means no limit.
	MessageTimeout time.Duration
	// CheckInterval is how often the listener checks whether a client with a running statement has
	// disconnected.
	CheckInterval time.Duration
	// DrainTimeout is how long open transactions may continue when the server stops.
	DrainTimeout time.Duration

	// MaxMessage is the maximum length of a message in bytes. LargeMemory limits the total memory
	// for receiving messages that are longer than a few KiB.
	MaxMessage, LargeMemory config.Size

	Session session.Limits
}

// DefaultConfig returns the defaults.
func DefaultConfig() Config {
	return Config{
		Addr:           Auto,
		Database:       "nodedb",
		MaxConnections: 500,
		Reserved:       3,
		StartTimeout:   15 * time.Second,
		WriteTimeout:   5 * time.Minute,
		MessageTimeout: 15 * time.Second,
		CheckInterval:  time.Second,
		DrainTimeout:   300 * time.Millisecond,
		MaxMessage:     64 << 20,
		LargeMemory:    256 << 20,
		Session:        session.DefaultLimits(),
	}
}

// Validate returns an error if the settings are invalid.
func (c *Config) Validate(p Protocol) error {
	if c.Addr != Auto && c.Addr != Off {
		if _, port, err := net.SplitHostPort(c.Addr); err != nil {
			return fmt.Errorf("%s-addr %q: want host:port", p.Prefix, c.Addr)
		} else if _, err := net.LookupPort("tcp", port); err != nil {
			return fmt.Errorf("%s-addr %q: no such port", p.Prefix, c.Addr)
		}
	}
	switch {
	case c.MaxConnections < 1 || c.Reserved < 0 || c.Reserved >= c.MaxConnections:
		return fmt.Errorf("%[1]s-max-connections must be above %[1]s-reserved-connections, which must not be negative", p.Prefix)
	case c.StartTimeout <= 0 || c.WriteTimeout < 0 || c.MessageTimeout < 0 || c.CheckInterval <= 0 || c.DrainTimeout < 0:
		return fmt.Errorf("%s timeouts must be positive", p.Prefix)
	case c.MaxMessage < 64<<10 || c.MaxMessage > maxDeclaredLength:
		return fmt.Errorf("%s-max-message must be between 64KiB and 1GiB", p.Prefix)
	case c.LargeMemory < c.MaxMessage:
		return fmt.Errorf("%[1]s-message-memory must be at least %[1]s-max-message", p.Prefix)
	}
	return nil
}

// Configure registers the settings of the listener for protocol p.
func (c *Config) Configure(p Protocol, set *config.Set) {
	addr := "listen address for " + p.Clients
	if c.Addr == Auto {
		addr += fmt.Sprintf("; auto: 127.0.0.1:%d, or a free port; off: disabled", p.Port)
	}
	set.StartGroup(p.Clients)
	set.String(&c.Addr, p.Prefix+"-addr", addr)
	set.Int(&c.MaxConnections, p.Prefix+"-max-connections", "maximum number of concurrent sessions for "+p.Clients)
	set.Int(&c.Reserved, p.Prefix+"-reserved-connections", "number of the sessions in --"+p.Prefix+"-max-connections that are reserved for superusers")
	set.Duration(&c.StartTimeout, p.Prefix+"-start-timeout", "time limit for a client to complete the handshake and authenticate")
	set.Duration(&c.WriteTimeout, p.Prefix+"-write-timeout", "disconnect a client that reads none of its response for this long; 0: no limit")
	set.Duration(&c.DrainTimeout, p.Prefix+"-drain-timeout", "how long open transactions may continue when the process shuts down")
	set.Size(&c.MaxMessage, p.Prefix+"-max-message", "maximum size of one message from a client")
	set.Size(&c.LargeMemory, p.Prefix+"-message-memory", "total memory for receiving large client messages; one role may use 80% of it")
}

// ConfigureMessageTimeout registers MessageTimeout, for a protocol that reads with Receive.
func (c *Config) ConfigureMessageTimeout(p Protocol, set *config.Set) {
	set.StartGroup(p.Clients)
	set.Duration(&c.MessageTimeout, p.Prefix+"-message-timeout", "how long a client may stall in the middle of a message; 0: no limit")
}
