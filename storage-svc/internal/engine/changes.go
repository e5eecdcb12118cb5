package engine

import (
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// NewChange returns the write that adds a record to a change log. It must be passed to Tx.Put and not
// to a Proposal, because the record gets its position from the commit timestamp of the transaction. A
// later record of the same transaction with the same collection and key replaces it.
func NewChange(shard uint32, log, collection catalog.ID, vshard uint16, key []byte, body *change.Body) Write {
	return Write{Prefix: mvcc.NewChangePrefix(shard, log, 0, collection, key), Value: mvcc.NewChangeValue(vshard, body)}
}
