package process

import (
	"context"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/pki"
	"nodedb.internal/services/rpc/rpcclient"
)

const (
	// statusTimeout limits a status request to one process. overviewTime limits the whole overview.
	statusTimeout = 2 * time.Second
	overviewTime  = 15 * time.Second
	// maxStatusRequests is the number of processes that are queried concurrently.
	maxStatusRequests = 16
)

var errNoMembership = dberr.New(dberr.CannotConnectNow, "no membership process answers")

// Overview returns the state of the cluster, or of this process if it is standalone.
func (e *Env) Overview(ctx context.Context) (*rpcclient.Overview, error) {
	ctx, cancel := context.WithTimeout(ctx, overviewTime)
	defer cancel()
	p := e.p
	if p.cluster == nil {
		return p.ownOverview(ctx)
	}
	addrs := p.cluster.memberAddrs()
	if p.loop.Server().Membership != nil {
		addrs = append([]string{p.Advertised()}, addrs...)
	}
	failure := errNoMembership
	for _, addr := range addrs {
		o, err := p.overviewAt(ctx, addr)
		if err == nil {
			p.addNodeStatuses(ctx, o.Nodes)
			return o, nil
		}
		failure = errNoMembership.WithDetail("%s: %v", addr, err)
	}
	return nil, failure
}

func (p *Process) dialControl(addr string, who pki.Expect) (*grpc.ClientConn, error) {
	return rpcclient.DialControl(addr, credentials.NewTLS(p.Keys().Client(who)))
}

func (p *Process) overviewAt(ctx context.Context, addr string) (*rpcclient.Overview, error) {
	conn, err := p.dialControl(addr, pki.Expect{Roles: []pki.Role{pki.Membership}})
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	soon, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	control := rpcclient.NewControl(conn)
	status, err := control.Status(soon)
	if err != nil {
		return nil, err
	}
	return control.Overview(ctx, status)
}

// addNodeStatuses adds the status that each process reports, skipping those that are dead or have left.
func (p *Process) addNodeStatuses(ctx context.Context, nodes []rpcclient.NodeOverview) {
	var wg sync.WaitGroup
	slots := make(chan struct{}, maxStatusRequests)
	for i := range nodes {
		if n := &nodes[i]; n.Liveness != rpcclient.Dead && n.Liveness != rpcclient.Left {
			slots <- struct{}{}
			wg.Go(func() {
				if err := p.fetchNodeStatus(ctx, n); err != nil {
					n.Error = "it does not answer: " + err.Error()
				}
				<-slots
			})
		}
	}
	wg.Wait()
}

func (p *Process) fetchNodeStatus(ctx context.Context, n *rpcclient.NodeOverview) error {
	conn, err := p.dialControl(n.Control, pki.Expect{Node: n.Name})
	if err != nil {
		return err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	s, err := rpcclient.QueryProcess(ctx, conn)
	if err == nil {
		n.Phase, n.Ready, n.Draining, n.Waiting, n.Error = s.Phase, s.Ready, s.Draining, s.Gates, s.Error
	}
	return err
}

// statusSource is the part of the local membership service that an overview needs.
type statusSource interface {
	Status() rpcclient.ClusterStatus
	Nodes() ([]rpcclient.NodeStatus, error)
	Shards(context.Context) []rpcclient.ShardStatus
}

// ownOverview returns the overview of a standalone server, which may have no control interface. Its
// only findings are the problems that its services report.
func (p *Process) ownOverview(ctx context.Context) (*rpcclient.Overview, error) {
	m, ok := p.loop.Server().Membership.(statusSource)
	if !ok {
		return nil, errNoMembership
	}
	nodes, err := m.Nodes()
	if err != nil {
		return nil, err
	}
	status := m.Status()
	o := &rpcclient.Overview{Status: &status, Shards: m.Shards(ctx), Findings: []rpcclient.Finding{}}
	for _, n := range nodes {
		n.Liveness = rpcclient.Alive
		o.Nodes = append(o.Nodes, rpcclient.NodeOverview{NodeStatus: n, Phase: status.Phase, Ready: status.Ready, Draining: p.bus.Draining()})
	}
	for _, trouble := range p.describeTroubles() {
		problem, advice, _ := strings.Cut(trouble, "\n")
		o.Findings = append(o.Findings, rpcclient.Finding{
			Severity: rpcclient.SeverityWarning, Subject: "node " + status.Node, Problem: problem, Advice: advice,
		})
	}
	return o, nil
}
