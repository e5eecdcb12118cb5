// Package hnsw implements the index that finds the nearest neighbors of a vector, with the operator
// classes, options and settings of pgvector. The index is a shadow (see kind.Shadow) that holds a
// hierarchical navigable small world graph (Malkov and Yashunin, arXiv:1603.09320).
//
// Every row is a node on layer 0, and one node in m of each layer is also on the next. On each of
// its layers, a node links to some of its near neighbors. A search starts at one node of the top
// layer, moves to the nearest node that it can reach, and descends. On layer 0 it keeps the ef
// nearest nodes that it has seen, and follows their links until none leads closer.
//
// The graph compares records, which are compact copies of the vectors (see encoding). Storage
// computes the exact distances of the rows that a search returns.
//
// A node goes through these states:
//
//   - Pending: Add has stored its record. Every search compares all pending nodes with its query.
//   - Linked: Maintain has connected it to the graph. That starts once there are exactRows nodes.
//   - Dead: Remove has named it, and Maintain is replacing the links that lead to it.
//   - Free: nothing links to it, and Add can reuse its number.
//
// Searches hold a read lock. The one goroutine that changes the graph takes the write lock only
// briefly, to add and free nodes and to publish that nodes are linked. It changes links with atomic
// stores and without the lock. A search can therefore see a mix of a node's old and new links, which
// is harmless because each of them leads to a node that is not free.
package hnsw
