// Package search tests vector search, text search and inverted indexes against a whole database.
package search
