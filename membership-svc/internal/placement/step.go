package placement

import (
	"slices"

	"nodedb.internal/services/schema/catalog"
)

// Step is one step of one shard's move.
type Step struct {
	Shard uint32
	Node  string // the node that the step concerns
	Do    Action
	From  string // for Begin: the replica that the new one replaces, if any
}

// Action is what a step does.
type Action uint8

const (
	Begin   Action = iota // the node becomes the shard's learner in the catalog
	Finish                // the learner has caught up and becomes a voter
	Abandon               // the learner is removed
	Lead                  // the node's replica becomes the preferred leader
	Remove                // the leaving replica is removed
	Split                 // two new shards replace the shard
)

var actions = [...]string{Begin: "begin", Finish: "finish", Abandon: "abandon", Lead: "lead", Remove: "remove", Split: "split"}

// String returns the action's name.
func (a Action) String() string { return actions[a] }

// Apply returns the shard map after a step. ok is false if the step no longer applies to the map.
func Apply(shards []catalog.Shard, s Step) (next []catalog.Shard, ok bool) {
	next = slices.Clone(shards)
	i := slices.IndexFunc(next, func(sh catalog.Shard) bool { return sh.ID == s.Shard })
	if i < 0 {
		return nil, false
	}
	sh := &next[i]
	others := slices.DeleteFunc(slices.Clone(sh.Replicas), func(r string) bool { return r == s.Node })
	switch {
	case s.Do == Begin && !isMovingOrSplitting(sh) && !sh.On(s.Node) && (s.From == "" || sh.On(s.From)):
		sh.Learner, sh.Leaving = s.Node, s.From
	case s.Do == Finish && sh.Learner == s.Node:
		sh.Learner = ""
		sh.Replicas = append(others, s.Node)
	case s.Do == Abandon && sh.Learner == s.Node:
		sh.Learner, sh.Leaving = "", ""
	case s.Do == Lead && sh.On(s.Node) && sh.Replicas[0] != s.Node:
		sh.Replicas = append([]string{s.Node}, others...)
	case s.Do == Remove && sh.Learner == "" && sh.Leaving == s.Node && sh.On(s.Node) && len(others) > 0:
		sh.Leaving = ""
		sh.Replicas = others
	case s.Do == Split && sh.Split != nil:
		lower, upper := splitHalves(sh)
		next[i] = lower
		return slices.Insert(next, i+1, upper), true
	default:
		return nil, false
	}
	return next, true
}

// isMovingOrSplitting reports whether a move or a split of the shard is under way.
func isMovingOrSplitting(sh *catalog.Shard) bool {
	return sh.Learner != "" || sh.Leaving != "" || sh.Split != nil
}

// splitHalves returns the two shards that result from a split. They start with the same replicas as
// their parent.
func splitHalves(sh *catalog.Shard) (lower, upper catalog.Shard) {
	lower = catalog.Shard{
		ID: sh.Split.Lower, First: sh.First, Last: sh.Split.At - 1, Epoch: sh.Epoch + 1, Replicas: slices.Clone(sh.Replicas), Parent: sh.ID,
	}
	upper = lower
	upper.ID, upper.First, upper.Last, upper.Replicas = sh.Split.Upper, sh.Split.At, sh.Last, slices.Clone(sh.Replicas)
	return lower, upper
}
