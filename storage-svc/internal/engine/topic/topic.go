// Package topic is the storage engine for topics. A topic has no rows. Its messages are the records of
// a change log that has the topic's ID, so the shard orders, reads and trims them like the changes of
// a table. The engine and its tables are safe for concurrent use.
package topic

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/engine/document"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// Engine stores the messages of topics.
type Engine struct{}

func (Engine) Name() catalog.Engine { return catalog.Topic }
func (Engine) Noun() string         { return "a topic" }

// Open compiles the descriptor of a topic.
func (Engine) Open(c *catalog.Collection) (engine.Table, error) {
	rows, err := document.NewTable(c, nil)
	if err != nil {
		return nil, err
	}
	return &table{rows}, nil
}

// table reads like an empty table, and accepts no write other than plan.Publish.
type table struct{ *document.Table }

func (t *table) Writer(op plan.Op, shard uint32, _ *expr.Ctx, _ int64) (engine.Writer, error) {
	publish, ok := op.(*plan.Publish)
	if !ok {
		return nil, dberr.New(dberr.WrongObjectType, "cannot change or lock the messages of topic %q", t.Desc().Name)
	}
	return &writer{op: publish, shard: shard}, nil
}

// writer adds messages to a transaction. It takes no locks, because their IDs are new.
type writer struct {
	result engine.Result
	op     *plan.Publish
	shard  uint32
}

func (w *writer) Targets() int           { return len(w.op.Messages) }
func (w *writer) Result() *engine.Result { return &w.result }

func (w *writer) Do(tx engine.Tx, i int) error {
	m := &w.op.Messages[i]
	body := change.Body{Class: change.Message, Depth: tx.TriggerDepth(), Hash: m.Hash, Version: w.op.Table.Version, After: m.Tuple}
	tx.Put(mvcc.NewChangePrefix(w.shard, w.op.Table.ID, m.At, 0, m.ID), mvcc.NewChangeValue(w.op.VShard, &body))
	w.result.Affected++
	return nil
}
