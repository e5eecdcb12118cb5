package rpcclient

import (
	"context"

	membershipv1 "nodedb.internal/proto/gen/nodedb/membership/v1"
)

// Check runs the recovery check in all processes, and returns what they have found.
func (c *Control) Check(ctx context.Context) ([]Repair, error) {
	resp, err := c.recovery.Check(ctx, &membershipv1.CheckRequest{})
	if err != nil {
		return nil, FromStatus(err)
	}
	found := []Repair{}
	for _, r := range resp.Repairs {
		found = append(found, Repair{Node: r.Node, Subject: r.Subject, Problem: r.Problem, Action: Action(r.Action)})
	}
	return found, nil
}
