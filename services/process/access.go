package process

import (
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/pki"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
)

// callers lists the roles that may call each method of another process. A method without an entry
// cannot be called.
var callers = map[wire.Method][]pki.Role{
	wire.StorageExecute:  {pki.Gateway, pki.Storage, pki.Membership},
	wire.StorageReserved: {pki.Gateway, pki.Storage, pki.Membership},
	wire.StorageKeyspace: {pki.Gateway, pki.Storage},
	wire.StorageShard:    {pki.Storage, pki.Membership},
	wire.StorageWaits:    {pki.Storage},

	wire.MembershipWatch:      processes,
	wire.MembershipChange:     {pki.Gateway},
	wire.MembershipTimestamps: {pki.Gateway, pki.Storage},
	wire.MembershipHorizon:    processes, // also used to find the leader

	wire.MembershipVersion:    processes,
	wire.MembershipDigest:     processes,
	wire.MembershipConfirm:    {pki.Gateway},
	wire.MembershipCheck:      {pki.Gateway, pki.Membership},
	wire.MembershipQuarantine: {pki.Gateway},
	wire.MembershipAuditLog:   {pki.Gateway},
	wire.MembershipAudit:      {pki.Gateway},
	wire.MembershipJobs:       {pki.Gateway},
	wire.MembershipCancelJob:  {pki.Gateway},
	wire.ProcessCheck:         {pki.Membership},

	wire.GatewayDescribe:      {pki.Frontend},
	wire.GatewayExecute:       {pki.Frontend},
	wire.GatewayCopyData:      {pki.Frontend},
	wire.GatewayEnd:           {pki.Frontend},
	wire.GatewayClose:         {pki.Frontend},
	wire.GatewayCancel:        {pki.Frontend},
	wire.GatewayRenewSessions: {pki.Frontend},
	wire.GatewayKeyspace:      {pki.Frontend},
	wire.GatewayAwaitChanges:  {pki.Frontend},
	wire.GatewayLeaderships:   {pki.Storage},

	wire.FrontendSessions:           {pki.Gateway},
	wire.FrontendInterrupt:          {pki.Gateway},
	wire.FrontendPost:               {pki.Gateway},
	wire.GatewayStatementStats:      {pki.Gateway},
	wire.GatewayResetStatementStats: {pki.Gateway},

	wire.SwimSend:    processes,
	wire.CatalogSeen: {pki.Membership},
}

var processes = []pki.Role{pki.Membership, pki.Storage, pki.Gateway, pki.Frontend}

// mayCall reports whether a process with the role peer may call a method of this process. Raft
// methods require that both processes run the membership service, or both run the storage service.
func (c *cluster) mayCall(peer pki.Role, m wire.Method) bool {
	if c.network.Handles(m) {
		return slices.ContainsFunc([]pki.Role{pki.Membership, pki.Storage}, func(r pki.Role) bool {
			return peer.Hosts(r) && c.p.id.Role.Hosts(r)
		})
	}
	return slices.ContainsFunc(callers[m], peer.Hosts)
}

// requireClient rejects a catalog change that does not name a client, because the leader needs the client
// to authorize it. A gateway may finish or revert uncommitted DDL without naming one.
func requireClient(body []byte) error {
	c, err := wire.DecodeChange(body)
	if err != nil {
		return err
	}
	switch d := c.Drafted; {
	case d != nil && d.By != nil && d.Change != nil && *c == (catalog.Change{Drafted: d}):
	case *c == (catalog.Change{Revert: c.Revert}), *c == (catalog.Change{Settled: c.Settled}):
	default:
		return dberr.New(dberr.InsufficientPrivilege, "a catalog change must name the client that requested it")
	}
	return nil
}
