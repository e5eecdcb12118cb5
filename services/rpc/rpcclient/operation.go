package rpcclient

import "nodedb.internal/services/rpc/wire"

// An Operation is what Gateway.Execute runs in place of SQL.
type (
	Operation   = wire.Operation
	Verb        = wire.Verb
	SearchQuery = wire.SearchQuery
	GraphQuery  = wire.GraphQuery
)

// The verbs of operations.
const (
	Get       = wire.Get
	Put       = wire.Put
	Insert    = wire.Insert
	Patch     = wire.Patch
	Delete    = wire.Delete
	List      = wire.List
	Ingest    = wire.Ingest
	Search    = wire.Search
	Neighbors = wire.Neighbors
	Path      = wire.Path
)
