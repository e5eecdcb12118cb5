package membership

import (
	"context"

	"nodedb.internal/membership-svc/internal/metagroup"
)

// Plant has the group agree on a record that no rule has seen.
func (s *Service) Plant(ctx context.Context, r metagroup.Record) error {
	_, err := s.group.Update(ctx, func(*metagroup.State) ([]metagroup.Record, error) { return []metagroup.Record{r}, nil })
	return err
}
