package catalog

import (
	"strings"
)

// Engine says how a collection keeps its rows, or why it has none. Its name is for descriptors
// and messages: what depends on the engine is decided by a Trait.
type Engine string

const (
	Document   Engine = "document"
	KeyValue   Engine = "key_value"
	Keyspace   Engine = "keyspace"
	TimeSeries Engine = "timeseries"
	Sequence   Engine = "sequence" // one value, no columns
	Viewed     Engine = "view"     // no rows of its own
)

// Trait is an ability of ordinary tables that other engines may lack. What only one other engine does is
// not a trait: it belongs in that engine's code, behind an interface.
type Trait uint16

const (
	// Versions: older ones are kept, which reads at a timestamp see.
	Versions Trait = 1 << iota
	// Scans: shards find rows by any condition.
	Scans
	// Updates: a row can be locked, and changed where it is.
	Updates
	// Indexes: there may be some beside the primary key.
	Indexes
	// Constraints between rows: UNIQUE, and both ends of a foreign key.
	Constraints
	// Reshapes: rows that are there can get another column, type or primary key.
	Reshapes
	// RowLocks: a query can lock rows, and the gateway can then replace or delete them.
	RowLocks
	// KeyOrder: rows are stored in the order of their primary key.
	KeyOrder
	// Lookups: a join may read rows repeatedly, for one batch of keys at a time.
	Lookups
	// Figures: shards count and sample rows, for the planner's statistics.
	Figures
	// Widens: a column can be added without rewriting the existing rows.
	Widens
)

type engineRow struct {
	engine Engine
	traits Trait
	word   string // see Word
	noun   string // see Noun
	mark   string // see Collection.Mark
	rules  engineRules
}

// engines are those that keep rows. Sequences and views are other kinds of relations.
var engines = [...]engineRow{
	{engine: Document, traits: Versions | Scans | Updates | Indexes | Constraints | Reshapes | RowLocks | KeyOrder | Lookups | Figures | Widens, noun: "document"},
	{engine: KeyValue, traits: KeyOrder | Figures, word: "key_value", noun: "key-value", mark: "nodedb_key_value", rules: keyValueRules},
	{engine: Keyspace, traits: RowLocks | Lookups, word: "keyspace", noun: "keyspace", mark: "nodedb_keyspace", rules: keyspaceRules},
	{engine: TimeSeries, traits: Scans | Figures | Widens, word: "timeseries", noun: "time-series", mark: "nodedb_timeseries", rules: seriesRules},
}

// noEngine is the row of what is not among engines.
var noEngine engineRow

func (e Engine) row() *engineRow {
	for i := range engines {
		if engines[i].engine == e {
			return &engines[i]
		}
	}
	return &noEngine
}

// Has tells whether e has a trait. Sequences, views and unknown engines have none.
func (e Engine) Has(t Trait) bool { return e.row().traits&t != 0 }

// Lacks tells whether e keeps rows, but without a trait. Unlike !Has it is false for sequences,
// views and unknown engines, so that a refusal which rests on it has a Noun to blame.
func (e Engine) Lacks(t Trait) bool {
	r := e.row()
	return r != &noEngine && r.traits&t == 0
}

// Known is false for a name that no collection can be created with.
func (e Engine) Known() bool { return e == Sequence || e == Viewed || e.row() != &noEngine }

// Noun is what messages put before "collection"; empty unless e is known to keep rows.
func (e Engine) Noun() string { return e.row().noun }

// Word is what asks for e behind CREATE COLLECTION ... TYPE, and what lists show. The engine
// of tables has none: its collections go by whether they are Schemaless.
func (e Engine) Word() string { return e.row().word }

// EngineOf returns the engine that has a Word, in whatever case.
func EngineOf(word string) (Engine, bool) {
	for _, r := range engines {
		if r.word != "" && strings.EqualFold(r.word, word) {
			return r.engine, true
		}
	}
	return "", false
}

// IsSequence tells whether the collection is a sequence.
func (c *Collection) IsSequence() bool { return c.Engine == Sequence }

// IsView tells whether the collection is a view that is not materialized.
func (c *Collection) IsView() bool { return c.Engine == Viewed }

// HasRows tells whether the collection has rows of its own: it is neither sequence nor view.
func (c *Collection) HasRows() bool { return !c.IsSequence() && !c.IsView() }

// Versioned tells whether the collection keeps older versions, which reads at a
// timestamp see.
func (c *Collection) Versioned() bool { return c.Engine.Has(Versions) }
