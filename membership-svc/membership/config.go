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

// Config holds the settings of the service. Zero fields have defaults. Unless stated otherwise, a
// setting applies only at the first start, which creates the cluster.
type Config struct {
	// InitialShards is the number of shards to create, from 1 to 1024. The default is 8.
	InitialShards int
	// Replication is the number of replicas per shard (1, 3 or 5), provided there are enough storage
	// processes. The default is 3.
	Replication int
	// InitialStorageNodes is how many storage processes must join before the shards are created. The
	// default is 1.
	InitialStorageNodes int
	// InitialMembers names the 1, 3 or 5 nodes that form the metadata group at its first start, and
	// must be the same on each. The first one creates the cluster if it is available. If the list is
	// empty, this process forms the group alone, unless it is configured to join an existing
	// cluster. A process that is not listed waits to be added.
	InitialMembers []string
	// Superuser is the name of the first user. The default is "nodedb".
	Superuser string
	// Password is the first user's password. If it is empty, one is generated and written to
	// PasswordFile, which only the owner can read.
	Password string
	// PasswordFile defaults to "password" in the data directory.
	PasswordFile string
	// ForgetAfter is how long a gateway, a frontend or a process that has left must be unresponsive
	// before it is removed from the node list. 0 means never. It applies at every start.
	ForgetAfter time.Duration
	// ReplaceAfter is how long a storage process must be dead before its replicas are rebuilt
	// elsewhere. 0 means never. It applies at every start.
	ReplaceAfter time.Duration
}

const (
	defaultShards       = 8
	defaultReplication  = 3
	defaultStorageNodes = 1
	defaultSuperuser    = "nodedb"
	defaultForgetAfter  = 10 * time.Minute
	defaultReplaceAfter = 30 * time.Minute

	// maxStorageNodes is the upper limit of InitialStorageNodes.
	maxStorageNodes = 1000
)

func (c *Config) applyDefaults() {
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

// Configure registers the settings. The password comes from NODEDB_PASSWORD and has no flag,
// because other users can see a command line.
func (s *Service) Configure(set *config.Set) {
	s.cfg.applyDefaults()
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
