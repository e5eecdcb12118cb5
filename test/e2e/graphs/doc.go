// Package graphs tests property graphs against a whole database. Random patterns are compared with
// joins and recursive queries on PostgreSQL, and the graph functions with NetworkX.
package graphs
