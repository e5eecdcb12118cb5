// Package traverse has the plan nodes that follow the edges of a property graph at the gateway.
//
// The nodes read vertices and edges through ordinary reads that the planner has chosen, so privileges,
// row policies and the statement's timestamp apply as they do to a join. They read level by level:
// all vertices of a frontier become the keys of one read per element table. A store keeps what was
// read, so that no edge is read twice, and the searches run in memory on top of it. All memory counts
// against the limits of the statement.
//
// An edge may refer to a vertex that does not exist or that a policy hides. A search therefore
// checks each vertex before it returns or leaves it. It skips that read if a foreign key proves
// that the vertex exists.
//
// Nodes are immutable and can be shared. Their operators are not safe for concurrent use.
package traverse
