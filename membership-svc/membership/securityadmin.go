package membership

import (
	"context"

	"nodedb.internal/membership-svc/internal/auditlog"
	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/membership-svc/internal/recovery"
	"nodedb.internal/services/auth/audit"
	"nodedb.internal/services/rpc/rpcclient"
)

var _ rpcclient.SecurityAdmin = (*Service)(nil)

// processes is what the service needs from its hosting process. *process.Env implements it.
type processes interface {
	Confirm(ctx context.Context, version uint64) []string
	CheckAll(ctx context.Context) []rpcclient.Repair
	CheckServices(ctx context.Context) ([]rpcclient.Repair, error)
}

// confirmedState returns a state that includes every change committed before the call. It requires
// leadership.
func (s *Service) confirmedState(ctx context.Context) (*metagroup.State, error) {
	if err := s.checkLeader(); err != nil {
		return nil, err
	}
	if err := s.group.Confirm(ctx); err != nil {
		return nil, err
	}
	return s.group.State(), nil
}

// Version returns the version of the newest catalog.
func (s *Service) Version(ctx context.Context) (uint64, error) {
	st, err := s.confirmedState(ctx)
	if err != nil {
		return 0, err
	}
	return st.Catalog.Version, nil
}

// Digest returns the digest of the newest catalog. If doubt is true, the leader runs its own
// recovery check first.
func (s *Service) Digest(ctx context.Context, doubt bool) (d rpcclient.Digest, err error) {
	if doubt && s.checkLeader() == nil {
		if _, err := s.processes.CheckServices(ctx); err != nil {
			return d, err
		}
	}
	st, err := s.confirmedState(ctx)
	if err != nil {
		return d, err
	}
	d.Version = st.Catalog.Version
	if d.Whole, err = st.Catalog.Digest(false); err == nil {
		d.Public, err = st.Catalog.Digest(true)
	}
	return d, err
}

// Confirm returns the names of the processes that do not confirm a catalog version.
func (s *Service) Confirm(ctx context.Context, version uint64) ([]string, error) {
	if err := s.checkLeader(); err != nil {
		return nil, err
	}
	return s.processes.Confirm(ctx, version), nil
}

// CheckAll runs the recovery check in all processes.
func (s *Service) CheckAll(ctx context.Context) ([]rpcclient.Repair, error) {
	if err := s.checkLeader(); err != nil {
		return nil, err
	}
	return s.processes.CheckAll(ctx), nil
}

// Quarantine returns the records that recovery checks have quarantined.
func (s *Service) Quarantine(ctx context.Context) ([]*rpcclient.Quarantined, error) {
	st, err := s.confirmedState(ctx)
	if err != nil {
		return nil, err
	}
	return metagroup.Quarantine.All(st.Kept), nil
}

// AuditLog returns the newest entries of the audit log.
func (s *Service) AuditLog(ctx context.Context, limit int) ([]*audit.Entry, error) {
	st, err := s.confirmedState(ctx)
	if err != nil {
		return nil, err
	}
	return auditlog.Newest(st, limit), nil
}

// Audit appends a gateway's event to the audit log. It rewrites the event's identifiers so that the
// event cannot pass for a catalog change or its outcome.
func (s *Service) Audit(ctx context.Context, e audit.Event) error {
	if err := s.checkReady(); err != nil {
		return err
	}
	e.Txn, e.Jobs = "rows "+e.Txn, nil
	_, err := s.group.Update(ctx, func(st *metagroup.State) ([]metagroup.Record, error) {
		return auditlog.Append(st, s.now(), e), nil
	})
	return err
}

// runRecoveryCheck is the service's part of the recovery check. It compares the catalog in memory with its
// file, checks the records against each other, and verifies the audit log. It returns an error if
// the catalog is unusable.
func (s *Service) runRecoveryCheck(ctx context.Context) (found []rpcclient.Repair, err error) {
	if err := s.checkReady(); err != nil {
		return nil, err
	}
	add := func(subject, problem string, a rpcclient.Action) {
		found = append(found, rpcclient.Repair{Subject: subject, Problem: problem, Action: a})
	}
	done, err := s.repairFile()
	if err != nil {
		return nil, err
	}
	if done != "" {
		add("catalog file", done, rpcclient.Repaired)
	}
	st := s.group.State()
	report := recovery.Check(st)
	if err := report.Err(); err != nil {
		return found, err
	}
	for _, d := range report.Dangling {
		add("catalog", d, rpcclient.LeftAsItIs)
	}
	if err := auditlog.Verify(st); err != nil {
		add("audit log", err.Error(), rpcclient.LeftAsItIs)
	}
	for more := s.checkLeader() == nil; more; {
		var aside []*rpcclient.Quarantined
		_, err := s.group.Update(ctx, func(st *metagroup.State) (records []metagroup.Record, err error) {
			records, aside, err = recovery.Quarantine(st, s.now())
			return records, err
		})
		if err != nil {
			add("references", err.Error(), rpcclient.NotChecked)
			break
		}
		for _, q := range aside {
			add(q.Subject, q.Problem, rpcclient.SetAside)
		}
		more = len(aside) > 0
	}
	return found, nil
}

func (s *Service) repairFile() (done string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fsm == nil {
		return "", nil // The service is shutting down.
	}
	return s.fsm.Repair(func(st *metagroup.State) error { return recovery.Check(st).Err() })
}
