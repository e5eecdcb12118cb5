package rpcclient

import (
	"context"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"

	lifecyclev1 "nodedb.internal/proto/gen/nodedb/lifecycle/v1"
	membershipv1 "nodedb.internal/proto/gen/nodedb/membership/v1"
	"nodedb.internal/services/base/clock"
)

// Severity is how bad a finding is.
type Severity string

const (
	// SeverityNotice marks an operation in progress or other information.
	SeverityNotice Severity = "notice"
	// SeverityWarning marks a problem that has not caused an outage yet.
	SeverityWarning Severity = "warning"
	// SeverityCritical means that part of the cluster is unavailable.
	SeverityCritical Severity = "critical"
)

// Rank returns a higher number for a more serious severity.
func (s Severity) Rank() int { return int(s.toProto()) }

func (s Severity) toProto() membershipv1.Severity {
	switch s {
	case SeverityNotice:
		return membershipv1.Severity_SEVERITY_NOTICE
	case SeverityWarning:
		return membershipv1.Severity_SEVERITY_WARNING
	case SeverityCritical:
		return membershipv1.Severity_SEVERITY_CRITICAL
	}
	return membershipv1.Severity_SEVERITY_UNSPECIFIED
}

// Finding describes a current or imminent problem in a cluster.
type Finding struct {
	Severity Severity `json:"severity"`
	// Subject names the affected object, such as "node storage-1", "shard 3" or "cluster".
	Subject string `json:"subject"`
	// Problem describes the problem, and Advice describes how to fix it.
	Problem string `json:"problem"`
	Advice  string `json:"advice"`
}

// FindingsToWire converts findings to their protobuf form.
func FindingsToWire(all []Finding) *membershipv1.ExplainResponse {
	r := &membershipv1.ExplainResponse{}
	for _, f := range all {
		r.Findings = append(r.Findings, &membershipv1.Finding{Severity: f.Severity.toProto(), Subject: f.Subject, Problem: f.Problem, Advice: f.Advice})
	}
	return r
}

// Explain returns the problems of the cluster, the most severe first.
func (c *Control) Explain(ctx context.Context) ([]Finding, error) {
	r, err := c.cluster.Explain(ctx, &membershipv1.ExplainRequest{})
	if err != nil {
		return nil, FromStatus(err)
	}
	all := make([]Finding, 0, len(r.Findings))
	for _, f := range r.Findings {
		found := Finding{Severity: SeverityNotice, Subject: f.Subject, Problem: f.Problem, Advice: f.Advice}
		for _, s := range []Severity{SeverityWarning, SeverityCritical} {
			if s.toProto() == f.Severity {
				found.Severity = s
			}
		}
		all = append(all, found)
	}
	return all, nil
}

// These are the suffixes of the gates that a client-facing process waits for before it is ready.
const (
	AwaitsStorage = "enough storage processes for the shards"
	AwaitsGateway = "a gateway"
)

// ProcessStatus is the status that a process reports about itself.
type ProcessStatus struct {
	Phase           string
	Ready, Draining bool
	Error           string   // why startup failed
	Gates           []string // gates that the current phase is waiting for
	Troubles        []string // runtime problems; a second line gives advice
	// Offset is the process's clock minus the caller's clock, plus or minus Uncertain.
	Offset, Uncertain time.Duration
	// CertificateEnds is the expiry time of the process's certificate, or zero if it presented none.
	CertificateEnds time.Time
}

// QueryProcess returns the status of the process at the other end of conn.
func QueryProcess(ctx context.Context, conn grpc.ClientConnInterface) (*ProcessStatus, error) {
	var p peer.Peer
	asked := clock.Now()
	r, err := lifecyclev1.NewLifecycleServiceClient(conn).Get(ctx, &lifecyclev1.GetRequest{}, grpc.Peer(&p))
	if err != nil {
		return nil, FromStatus(err)
	}
	took := clock.Now().Sub(asked)
	s := &ProcessStatus{Phase: r.Phase, Ready: r.Ready, Draining: r.Draining, Error: r.Error, Troubles: r.Troubles, Uncertain: took / 2}
	if r.TimeMicros != 0 {
		s.Offset = time.UnixMicro(r.TimeMicros).Sub(asked.Add(took / 2))
	}
	for _, phase := range r.Phases {
		for _, g := range phase.Gates {
			if phase.Name == r.Phase && g.State == lifecyclev1.State_STATE_OPEN {
				s.Gates = append(s.Gates, g.Name)
			}
		}
	}
	if info, ok := p.AuthInfo.(credentials.TLSInfo); ok && len(info.State.PeerCertificates) > 0 {
		s.CertificateEnds = info.State.PeerCertificates[0].NotAfter
	}
	return s, nil
}
