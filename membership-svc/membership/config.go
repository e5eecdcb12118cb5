package membership

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"nodedb.internal/services/base/config"
	"nodedb.internal/services/schema/catalog"
)

// Config is the settings of the service. Zero fields have defaults. They
// matter at the first start only, which makes the cluster.
type Config struct {
	// InitialShards is how many shards the first start makes: 1 to 1024, 0 is 8.
	InitialShards int
	// Replication is how many replicas a shard has, where there are as many storage
	// processes: 1, 3 or 5; 0 is 3.
	Replication int
	// InitialStorageNodes is how many storage processes must have joined before the
	// shards are made; 0 is 1.
	InitialStorageNodes int
	// InitialMembers are the nodes of the metadata group at its first start, the same
	// in each of them: 1, 3 or 5; the first one makes the cluster, while it can. Empty
	// is this process alone or, if it was told whom to join, others. A process that is
	// none of them waits to be added.
	InitialMembers []string
	// Superuser is the name of the first user; empty is "nodedb".
	Superuser string
	// Password is the first user's. Without one it is made up and written to
	// PasswordFile, readable by the owner only.
	Password string
	// PasswordFile: empty is "password" in the data directory.
	PasswordFile string
	// ForgetAfter is how long a process that has left, or a gateway or a frontend, is
	// silent before it is taken off the list; 0: never. It matters at every start.
	ForgetAfter time.Duration
	// ReplaceAfter is how long a storage process is dead before its replicas are
	// placed elsewhere; 0: never. It matters at every start.
	ReplaceAfter time.Duration
}

const (
	defaultShards       = 8
	defaultReplication  = 3
	defaultStorageNodes = 1
	defaultSuperuser    = "nodedb"
	defaultForgetAfter  = 10 * time.Minute
	defaultReplaceAfter = 30 * time.Minute

	// maxStorageNodes bounds what may be waited for.
	maxStorageNodes = 1000
)

func (c *Config) complete() {
	if c.InitialShards == 0 {
		c.InitialShards = defaultShards
	}
	if c.Replication == 0 {
		c.Replication = defaultReplication
	}
	if c.InitialStorageNodes == 0 {
		c.InitialStorageNodes = defaultStorageNodes
	}
	if c.Superuser == "" {
		c.Superuser = defaultSuperuser
	}
}

// Validate reports settings that the service cannot start with.
func (c *Config) Validate() error {
	if c.InitialShards < 0 || c.InitialShards > catalog.VShards {
		return fmt.Errorf("initial-shards: want 1 to %d, got %d", catalog.VShards, c.InitialShards)
	}
	if c.Replication != 0 && c.Replication != 1 && c.Replication != 3 && c.Replication != 5 {
		return fmt.Errorf("replication: want 1, 3 or 5, got %d", c.Replication)
	}
	if c.InitialStorageNodes < 0 || c.InitialStorageNodes > maxStorageNodes {
		return fmt.Errorf("initial-storage-nodes: want 1 to %d, got %d", maxStorageNodes, c.InitialStorageNodes)
	}
	switch len(c.InitialMembers) {
	case 0, 1, 3, 5:
	default:
		return fmt.Errorf("initial-members: want 1, 3 or 5 names, got %d", len(c.InitialMembers))
	}
	for i, name := range c.InitialMembers {
		if err := catalog.CheckNodeName(name); err != nil {
			return fmt.Errorf("initial-members: %w", err)
		}
		if slices.Contains(c.InitialMembers[:i], name) {
			return fmt.Errorf("initial-members: %s is named twice", name)
		}
	}
	if c.ForgetAfter < 0 || c.ReplaceAfter < 0 {
		return fmt.Errorf("forget-after and replace-after: want a duration, or 0, got %v and %v", c.ForgetAfter, c.ReplaceAfter)
	}
	if len(c.Superuser) > 63 {
		return fmt.Errorf("superuser: a name has at most 63 bytes, got %d", len(c.Superuser))
	}
	return nil
}

// Configure registers the settings. The password has no flag, which others could
// see: it comes from NODEDB_PASSWORD.
func (s *Service) Configure(set *config.Set) {
	s.cfg.complete()
	if s.cfg.ForgetAfter == 0 {
		s.cfg.ForgetAfter = defaultForgetAfter
	}
	if s.cfg.ReplaceAfter == 0 {
		s.cfg.ReplaceAfter = defaultReplaceAfter
	}
	set.StartGroup("Membership")
	set.Int(&s.cfg.InitialShards, "initial-shards", "number of shards to create at the first start, 1 to 1024")
	set.Int(&s.cfg.Replication, "replication", "replicas per shard (1, 3 or 5), if there are enough storage processes; applies only at the first start")
	set.Int(&s.cfg.InitialStorageNodes, "initial-storage-nodes", "number of storage processes that must join a new cluster before its shards are created")
	members := strings.Join(s.cfg.InitialMembers, ",")
	set.String(&members, "initial-members", "comma-separated names of the 1, 3 or 5 nodes that form the metadata group at the first start; must be the same on each (default: only this node, or with --join the existing group)")
	set.Check(func() error {
		s.cfg.InitialMembers = strings.FieldsFunc(members, func(r rune) bool { return r == ',' || r == ' ' })
		return nil
	})
	set.String(&s.cfg.Superuser, "superuser", "name of the superuser that is created at the first start")
	set.Duration(&s.cfg.ForgetAfter, "forget-after", "remove gateways, frontends and processes that have left the cluster from the node list after they have been unresponsive for this long; 0: never")
	set.Duration(&s.cfg.ReplaceAfter, "replace-after", "rebuild a storage process's replicas on other processes after it has been dead for this long; 0: never")
	set.String(&s.cfg.PasswordFile, "password-file", "file to which the superuser's generated password is written (default: the file password in the data directory)")
	if s.cfg.Password == "" {
		s.cfg.Password = os.Getenv("NODEDB_PASSWORD")
	}
	set.Check(s.cfg.Validate)
}
