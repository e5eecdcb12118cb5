package raftgroup

// Sole reports whether this member is the group's only voter.
func (g *Group) Sole() bool { return g.sole() }
