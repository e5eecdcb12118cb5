package catalog

import (
	"slices"
	"time"

	"nodedb.internal/services/base/dberr"
)

// Groups holds the consumer groups.
var Groups = defineKind(Kind[Group]{
	name: "consumer", key: func(g *Group) string { return g.ID.Key() }, id: func(g *Group) ID { return g.ID },
	header: (*Group).header, references: (*Group).walkReferences, uselessAlone: true,
})

// MaxPartitions limits the partitions of a consumer group.
const MaxPartitions = 64

// DefaultLease is the default of Group.Lease, and MaxLease is its limit.
const (
	DefaultLease = 30 * time.Second
	MaxLease     = 12 * time.Hour
)

// Group defines a consumer group. Its offsets are not part of the catalog. They are rows, so that a
// consumer can commit them together with its own writes.
type Group struct {
	ID      ID     `json:"id"`
	Version uint32 `json:"version"` // incremented by every change
	// Name is unique among the groups of one source.
	Name  string `json:"name"`
	Owner string `json:"owner"`
	// Source is the change stream or the topic that the group reads.
	Source     ID  `json:"source"`
	Partitions int `json:"partitions"`
	// Lease is how long a read reserves its partitions.
	Lease time.Duration `json:"lease"`
	// Start says where the offsets were put when the group was created or last reset. Positions has
	// their text forms: one for all partitions, one for each, or none for StartLost.
	Start     GroupStart `json:"start"`
	Positions []string   `json:"positions,omitempty"`
	// Resets counts how often the group was reset. A receipt from before a reset is invalid.
	Resets uint32 `json:"resets,omitempty"`
	// Webhook is set if the server itself consumes the events, and posts them to a receiver.
	Webhook *Webhook `json:"webhook,omitempty"`
}

// GroupStart says where a consumer group begins to read.
type GroupStart string

const (
	StartAtEarliest   GroupStart = "earliest"  // at the oldest event that is retained
	StartAtLatest     GroupStart = "latest"    // after the events that are already committed
	StartWithSnapshot GroupStart = "snapshot"  // with the current rows of the stream's tables
	StartAtPositions  GroupStart = "positions" // after Group.Positions
	StartLost         GroupStart = "lost"      // nowhere, because a backup did not contain the events
)

// Check returns an error if an option of the group is out of range.
func (g *Group) Check() error {
	switch {
	case g.Partitions < 1 || g.Partitions > MaxPartitions:
		return dberr.New(dberr.InvalidParameterValue, "a consumer group must have between 1 and %d partitions", MaxPartitions)
	case g.Lease < time.Millisecond || g.Lease > MaxLease:
		return dberr.New(dberr.InvalidParameterValue, "the lease of a consumer group must be between 1 millisecond and 12 hours")
	case g.Webhook != nil:
		return g.Webhook.Check()
	}
	return nil
}

func (g *Group) header() header {
	return header{id: g.ID, typ: "consumer group", name: g.Name, owner: &g.Owner, version: &g.Version}
}

func (g *Group) walkReferences(w walker) { w.reportEntity(&g.Source, AutoDependency, "source") }

// Group returns the consumer group with an ID, or nil if there is none.
func (s *Snapshot) Group(id ID) *Group { return Groups.Get(s, id.Key()) }

// GroupsOf returns the consumer groups of a stream or a topic.
func (s *Snapshot) GroupsOf(source ID) []*Group {
	return slices.DeleteFunc(Groups.All(s), func(g *Group) bool { return g.Source != source })
}

// GroupNamed returns a consumer group of a stream or a topic, or nil if there is none.
func (s *Snapshot) GroupNamed(source ID, name string) *Group {
	for _, g := range Groups.unsortedValues(s) {
		if g.Source == source && g.Name == name {
			return g
		}
	}
	return nil
}
