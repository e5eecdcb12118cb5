package membership

import (
	"context"

	"nodedb.internal/services/rpc/rpcclient"
)

// SchemaJobs lists the schema jobs that have not ended.
func (s *Service) SchemaJobs(ctx context.Context) ([]rpcclient.SchemaJob, error) {
	state, err := s.confirmedState(ctx)
	if err != nil {
		return nil, err
	}
	return s.engine.List(state), nil
}

// CancelSchemaJob rolls back a schema job, or removes a halted one.
func (s *Service) CancelSchemaJob(ctx context.Context, id uint64) error {
	if err := s.checkLeader(); err != nil {
		return err
	}
	err := s.engine.Cancel(ctx, id)
	if err == nil {
		s.propagateCatalog(ctx, s.group.State().Catalog.Version)
	}
	return err
}

// haltedJobs reports a halted schema job as a finding of this process.
func (s *Service) haltedJobs() error {
	if s.checkReady() != nil {
		return nil
	}
	return s.engine.HaltedError()
}
