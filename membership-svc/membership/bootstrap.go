package membership

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/membership-svc/internal/placement"
	"nodedb.internal/membership-svc/internal/schema"
	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/atomicfile"
	"nodedb.internal/services/schema/catalog"
)

// bootstrap creates the cluster if it does not exist yet: its ID, the shard map and the first user.
// It also registers this process as a node, and upgrades a cluster created by a release without
// privileges.
func (s *Service) bootstrap(ctx context.Context) error {
	var verifier string
	if _, err := s.group.Leading(); err != nil {
		return err
	}
	if s.group.State().Cluster == nil {
		password, err := s.initialPassword()
		if err != nil {
			return err
		}
		if verifier, err = security.ScramVerifier(password); err != nil {
			return err
		}
	}
	var heirs []string
	_, err := s.group.Update(ctx, func(st *metagroup.State) ([]metagroup.Record, error) {
		records, err := registrationRecords(st, s.ownNodeRecord(st.Catalog.Node(s.node)))
		if heirs = nil; err == nil && lacksRights(st) {
			var more []metagroup.Record
			more, heirs = upgradeToPrivileges(st, s.now())
			return append(records, more...), nil
		}
		if err != nil || st.Cluster != nil {
			return records, err
		}
		cluster := metagroup.Cluster{
			ID: rand.Text(), Created: s.now().UnixMicro(), HasPrivileges: true,
			Shards: s.cfg.InitialShards, Replication: s.cfg.Replication, StorageNodes: s.cfg.InitialStorageNodes,
		}
		if shards := placement.First(placementGoal(&cluster), []*catalog.Node{&s.peers.Self}); shards != nil {
			records = append(records, catalog.ShardMap.Put(&shards))
		}
		return append(records,
			metagroup.Identity.Put(&cluster),
			metagroup.IDs.Put(&st.Counters),
			catalog.Settings.Put(&catalog.Setting{Name: schema.GCWindow, Value: schema.DefaultGCWindow.String()}),
			catalog.Users.Put(&catalog.User{
				ID: catalog.FirstUser, Name: s.cfg.Superuser, SCRAM: verifier,
				Superuser: true, CreateRole: true, CreateDB: true, Replication: true, BypassRLS: true,
			}),
		), nil
	})
	if err != nil {
		return fmt.Errorf("create the cluster: %w", err)
	}
	s.logUpgradedUsers(heirs)
	return nil
}

// placementGoal returns the placement settings of a cluster, with defaults applied.
func placementGoal(c *metagroup.Cluster) placement.Goal {
	g := placement.Goal{Shards: c.Shards, Replication: c.Replication, StorageNodes: c.StorageNodes}
	if g.Shards == 0 {
		g.Shards = defaultShards
	}
	if g.Replication == 0 {
		g.Replication = defaultReplication
	}
	return g
}

// initialPassword returns the first user's password. It prefers the configured one, and then one written
// by an interrupted first start. Otherwise it generates a password and writes it to the file before
// anything depends on it.
func (s *Service) initialPassword() (string, error) {
	if s.cfg.Password != "" {
		return s.cfg.Password, nil
	}
	path := s.cfg.PasswordFile
	switch b, err := os.ReadFile(path); {
	case err == nil && len(strings.TrimSpace(string(b))) > 0:
		return strings.TrimSpace(string(b)), nil
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return "", fmt.Errorf("read the password: %w", err)
	}
	password := strings.ToLower(rand.Text())
	if err := atomicfile.Write(path, []byte(password+"\n"), 0o600); err != nil {
		return "", fmt.Errorf("write the password: %w", err)
	}
	return password, nil
}
