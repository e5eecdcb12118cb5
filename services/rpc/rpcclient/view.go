package rpcclient

import (
	"context"

	membershipv1 "nodedb.internal/proto/gen/nodedb/membership/v1"
)

// View is the liveness of all members, as seen by the failure detector of one process.
type View struct {
	// Node names the process, and Health is its local health score, where 0 is healthy.
	Node    string `json:"node"`
	Health  int    `json:"health"`
	Members []Seen `json:"members"`
}

// Seen is the state of one process, as seen by another.
type Seen struct {
	Node     string   `json:"node"`
	Role     string   `json:"role"`
	Liveness Liveness `json:"liveness"`
	// Epoch and Counter identify the member's incarnation that this record refers to.
	Epoch    uint64 `json:"epoch"`
	Counter  uint64 `json:"counter"`
	Draining bool   `json:"draining"`
	// By names the processes that reported a member as not alive. For a suspect, it lists all that
	// suspect it.
	By []string `json:"by,omitempty"`
	// Confirmations is the number of other members that confirmed the suspicion of the first member
	// in By.
	Confirmations int `json:"confirmations"`
}

// Of returns the state of a process, or the zero Seen if the process is unknown.
func (v *View) Of(node string) Seen {
	for _, m := range v.Members {
		if m.Node == node {
			return m
		}
	}
	return Seen{}
}

// ViewToWire converts a View to its protobuf form.
func ViewToWire(v *View) *membershipv1.GetLivenessResponse {
	r := &membershipv1.GetLivenessResponse{Node: v.Node, Health: uint32(v.Health)}
	for _, m := range v.Members {
		r.Members = append(r.Members, &membershipv1.Seen{
			Node: m.Node, Role: m.Role, Liveness: m.Liveness.Wire(), Epoch: m.Epoch, Counter: m.Counter,
			Draining: m.Draining, By: m.By, Confirmations: uint32(m.Confirmations),
		})
	}
	return r
}

// View returns member liveness as seen by the contacted process.
func (c *Control) View(ctx context.Context) (*View, error) {
	r, err := c.cluster.GetLiveness(ctx, &membershipv1.GetLivenessRequest{})
	if err != nil {
		return nil, FromStatus(err)
	}
	v := &View{Node: r.Node, Health: int(r.Health), Members: []Seen{}}
	for _, m := range r.Members {
		v.Members = append(v.Members, Seen{
			Node: m.Node, Role: m.Role, Liveness: livenessOf[m.Liveness], Epoch: m.Epoch, Counter: m.Counter,
			Draining: m.Draining, By: m.By, Confirmations: int(m.Confirmations),
		})
	}
	return v, nil
}

var livenessOf = map[membershipv1.Liveness]Liveness{
	membershipv1.Liveness_LIVENESS_ALIVE:   Alive,
	membershipv1.Liveness_LIVENESS_SUSPECT: Suspect,
	membershipv1.Liveness_LIVENESS_DEAD:    Dead,
	membershipv1.Liveness_LIVENESS_LEFT:    Left,
}

// Wire converts a Liveness to its protobuf form.
func (l Liveness) Wire() membershipv1.Liveness {
	for w, is := range livenessOf {
		if is == l {
			return w
		}
	}
	return membershipv1.Liveness_LIVENESS_UNSPECIFIED
}
