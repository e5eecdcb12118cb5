package raftgroup

// IsOnlyVoter reports whether this member is the group's only voter.
func (g *Group) IsOnlyVoter() bool { return g.isSoleVoter() }
