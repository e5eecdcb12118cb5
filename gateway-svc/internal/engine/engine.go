// Package engine defines what the gateway asks of a storage engine: to validate DDL, to plan scans and
// writes, and to back up and restore rows. An engine is a folder next to this file, with one line in
// engines/engines.go. No other package imports an engine's folder.
//
// The planner binds every statement as it would for an ordinary table, and checks privileges and row
// policies itself. It then offers the result to the collection's engine, which may refuse it or replace
// the plan node. An engine's nodes implement physical.Node and live in its own folder.
//
// An engine embeds Defaults and overrides what differs from a table. Where the planner has to take a
// different path altogether, it looks for an optional interface: Scanner, Locker, Deleter, KeyAccess,
// Selector or BatchCopier. An engine's capabilities, such as support for indexes, are declared as a
// catalog.Trait, because other services need to know them too.
package engine

import (
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// Engine is the gateway's half of a storage engine. Implementations have no state, and are safe for
// concurrent use.
type Engine interface {
	// Name is the engine's name in collection descriptors.
	Name() catalog.Engine
	// CheckUse returns an error if the engine does not support a use of c.
	CheckUse(c *catalog.Collection, u Use) error

	Definer
	Writer
	Archiver
}

// Use is a use of a collection that an engine may refuse with an error of its own.
type Use uint8

const (
	// NoPrimaryKey is creating the collection without a primary key.
	NoPrimaryKey Use = iota
	// ReadAsOf is a query with AS OF SYSTEM TIME.
	ReadAsOf
	// TruncateInTransaction is a TRUNCATE that may be rolled back.
	TruncateInTransaction
	// DocumentOperation is an operation without SQL, from the HTTP API or the native protocol.
	DocumentOperation
	// ConflictCheckAtGateway is an ON CONFLICT DO UPDATE that needs physical.Insert.Replaced, because
	// shards cannot evaluate a row policy or the condition of a view.
	ConflictCheckAtGateway
	// OnConflict is any INSERT ... ON CONFLICT.
	OnConflict
	// InsertReturning is INSERT ... RETURNING.
	InsertReturning
)

// Defaults implements all of Engine except Name and Archiver, by leaving everything to the planner.
type Defaults struct{}

func (Defaults) CheckUse(*catalog.Collection, Use) error { return nil }

func (Defaults) Define(Binder, *catalog.Collection, *ast.CreateTable) error { return nil }

func (Defaults) SetOption(Binder, *catalog.Collection, *ast.Option) (bool, error) { return false, nil }

func (Defaults) ReadDumpMarker(*catalog.Collection, []string) bool { return false }

func (Defaults) Complete(*catalog.Collection) {}

func (Defaults) Alter(Binder, *catalog.Collection, *ast.AlterAction) ([]catalog.Action, bool, error) {
	return nil, false, nil
}

func (Defaults) PlanInsert(n *physical.Insert, _ *physical.Shape, _ int) physical.Node { return n }

func (Defaults) CheckUpdate(Binder, *catalog.Collection, []Assignment) (bool, error) {
	return false, nil
}

func (Defaults) PlanUpdate(n *physical.Rewrite, _ *physical.Shape, _ bool) physical.Node { return n }

func (Defaults) PlanDeleteKeys(n *physical.DeleteKeys) physical.Node { return n }

// Unsupported returns a feature_not_supported error.
func Unsupported(format string, args ...any) *dberr.Error {
	return dberr.New(dberr.FeatureNotSupported, format, args...)
}
