package membership

import (
	"context"

	"nodedb.internal/membership-svc/internal/metagroup"
)

// Plant commits a record without validating it.
func (s *Service) Plant(ctx context.Context, r metagroup.Record) error {
	_, err := s.group.Update(ctx, func(*metagroup.State) ([]metagroup.Record, error) { return []metagroup.Record{r}, nil })
	return err
}
