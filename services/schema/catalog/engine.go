package catalog

import (
	"strings"
)

// Engine identifies how a collection stores its rows, or why it has none. The name is for
// descriptors and messages. Code that depends on the engine tests a Trait instead.
type Engine string

const (
	Document   Engine = "document"
	KeyValue   Engine = "key_value"
	Keyspace   Engine = "keyspace"
	TimeSeries Engine = "timeseries"
	Topic      Engine = "topic"    // has only a log of messages
	Sequence   Engine = "sequence" // holds one value and has no columns
	Viewed     Engine = "view"     // no rows of its own
)

// Trait is an ability of ordinary tables that other engines may lack. Behavior that is specific to one
// other engine is not a trait. It belongs in that engine's code, behind an interface.
type Trait uint16

const (
	// Versions means that old row versions are kept for reads at a timestamp.
	Versions Trait = 1 << iota
	// Scans means that shards can find rows by any condition.
	Scans
	// Updates means that a row can be locked and updated in place.
	Updates
	// Indexes means that secondary indexes are supported.
	Indexes
	// Constraints means that UNIQUE and both ends of a foreign key are supported.
	Constraints
	// Reshapes means that existing rows can be rewritten with another column, type or primary key.
	Reshapes
	// RowLocks means that a query can lock rows, which the gateway can then replace or delete.
	RowLocks
	// KeyOrder means that rows are stored in primary key order.
	KeyOrder
	// Lookups means that a join may read rows repeatedly, for one batch of keys at a time.
	Lookups
	// Statistics means that shards count and sample rows for the planner's statistics.
	Statistics
	// Widens means that a column can be added without rewriting the existing rows.
	Widens
	// Triggers means that every write passes through a plan that can fire triggers.
	Triggers
)

type engineRow struct {
	engine Engine
	traits Trait
	word   string // see Word
	noun   string // see Noun
	mark   string // see Collection.DumpMarker
	rules  engineRules
}

// engines lists the engines that store rows. Sequences and views are other kinds of relations.
var engines = [...]engineRow{
	{engine: Document, traits: Versions | Scans | Updates | Indexes | Constraints | Reshapes | RowLocks | KeyOrder | Lookups | Statistics | Widens | Triggers, noun: "document"},
	{engine: KeyValue, traits: KeyOrder | Statistics, word: "key_value", noun: "key-value", mark: "nodedb_key_value", rules: keyValueRules},
	{engine: Keyspace, traits: RowLocks | Lookups, word: "keyspace", noun: "keyspace", mark: "nodedb_keyspace", rules: keyspaceRules},
	{engine: TimeSeries, traits: Scans | Statistics | Widens, word: "timeseries", noun: "time-series", mark: "nodedb_timeseries", rules: seriesRules},
	{engine: Topic, traits: Versions, word: "topic", noun: "topic", rules: topicRules},
}

// noEngine is the entry for any Engine that is not in engines.
var noEngine engineRow

func (e Engine) row() *engineRow {
	for i := range engines {
		if engines[i].engine == e {
			return &engines[i]
		}
	}
	return &noEngine
}

// Has reports whether e has a trait. Sequences, views and unknown engines have none.
func (e Engine) Has(t Trait) bool { return e.row().traits&t != 0 }

// Lacks reports whether e stores rows but lacks a trait. Unlike !Has, it is false for sequences,
// views and unknown engines, so an error based on it can always use Noun.
func (e Engine) Lacks(t Trait) bool {
	r := e.row()
	return r != &noEngine && r.traits&t == 0
}

// Known reports whether a collection can be created with this engine.
func (e Engine) Known() bool { return e == Sequence || e == Viewed || e.row() != &noEngine }

// Noun returns the word that messages put before "collection". It is empty unless e is a known
// engine that stores rows.
func (e Engine) Noun() string { return e.row().noun }

// Word returns the engine's keyword in CREATE COLLECTION ... TYPE and in listings. The document
// engine has none, because its collections are described by whether they are Schemaless.
func (e Engine) Word() string { return e.row().word }

// EngineOf returns the engine with the given Word, ignoring case.
func EngineOf(word string) (Engine, bool) {
	for _, r := range engines {
		if r.word != "" && strings.EqualFold(r.word, word) {
			return r.engine, true
		}
	}
	return "", false
}

// IsSequence reports whether the collection is a sequence.
func (c *Collection) IsSequence() bool { return c.Engine == Sequence }

// IsView reports whether the collection is a view that is not materialized.
func (c *Collection) IsView() bool { return c.Engine == Viewed }

// HasRows reports whether the collection stores rows, that is, whether it is neither a sequence nor
// a view.
func (c *Collection) HasRows() bool { return !c.IsSequence() && !c.IsView() }

// Versioned reports whether the collection keeps old row versions for reads at a timestamp.
func (c *Collection) Versioned() bool { return c.Engine.Has(Versions) }
