package algorithm

// ComponentsBytes is the memory that Components needs for each vertex.
const ComponentsBytes = 2 * 4

// Components finds the weakly connected components of a graph without storing its edges. It is a
// union-find forest that holds the parent of each vertex.
type Components []int32

// NewComponents returns the components of a graph with n vertices and no edges.
func NewComponents(n int) Components {
	parents := make(Components, n)
	for v := range parents {
		parents[v] = int32(v)
	}
	return parents
}

// Connect adds an edge.
func (parents Components) Connect(v, w int32) {
	v, w = parents.findRoot(v), parents.findRoot(w)
	parents[max(v, w)] = min(v, w)
}

func (parents Components) findRoot(v int32) int32 {
	for parents[v] != v {
		parents[v] = parents[parents[v]]
		v = parents[v]
	}
	return v
}

// Groups returns the number of each vertex's component. Components are numbered from 1 in the order of
// their first vertices. The forest cannot be used afterwards.
func (parents Components) Groups() []int32 {
	for v := range parents {
		parents[v] = parents.findRoot(int32(v))
	}
	return numberGroups(parents)
}
