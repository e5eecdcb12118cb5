package process

import (
	"context"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/pki"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
)

// secretsTime is how long one member may take to send the catalog.
const secretsTime = 10 * time.Second

// Secrets returns a catalog that includes the secrets, which a gateway's own copy lacks, and is at
// least as new as that copy. Use it only for a superuser's statement, and do not retain it.
func (e *Env) Secrets(ctx context.Context, superuser string) (whole *catalog.Snapshot, err error) {
	own := e.p.catalog.Current()
	if e.p.cluster == nil || e.p.id.Role.KnowsSecrets() {
		return own, nil
	}
	err = errNoMembership
	for _, addr := range e.p.cluster.memberAddrs() {
		if whole, err = e.p.secretsAt(ctx, addr, superuser, own.Version); err == nil || dberr.CodeOf(err) == dberr.InsufficientPrivilege {
			break
		}
	}
	return whole, err
}

func (p *Process) secretsAt(ctx context.Context, addr, superuser string, version uint64) (*catalog.Snapshot, error) {
	conn, err := p.dialControl(addr, pki.Expect{Roles: []pki.Role{pki.Membership}})
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, secretsTime)
	defer cancel()
	return rpcclient.NewControl(conn).Secrets(ctx, superuser, version)
}
