package plan

import (
	"time"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
)

// MaxLogs is how many logs a ReadChanges or an AwaitChanges may name.
const MaxLogs = 16384

// ReadChanges reads a shard's part of some change logs, after a position and up to the shard's
// resolved timestamp. The response's Data is a change.Page. No transaction can afterwards commit to
// this shard at or below the page's resolved timestamp.
//
// It fails with SnapshotTooOld if a record that follows After has been trimmed, unless After is
// change.Beginning.
type ReadChanges struct {
	Logs  []catalog.ID // without duplicates
	After change.Position
	// UpTo is a timestamp that the oracle has issued. The resolved timestamp is at most UpTo.
	UpTo uint64
	// Tables makes the read fail with SchemaChanged if the reader's descriptor of one of these tables
	// is below the shard's minimum schema version.
	Tables []Table
	// MaxBytes ends the page earlier than change.PageBytes, unless it is 0.
	MaxBytes uint32
}

// AwaitChanges waits until one of its watches is ready. The response's Data lists the ready watches
// (change.DecodeWatches), each with After raised to the newest resolved record of its log. The list
// is empty if Wait has passed. The operation fails when the replica stops being the leader.
type AwaitChanges struct {
	Watches []change.Watch
	Wait    time.Duration // at most MaxAwait; 0 means MaxAwait
}

// MaxAwait is the longest wait of an AwaitChanges. It is shorter than the lifetime of a request.
const MaxAwait = 4 * time.Minute

// TrimChanges removes a shard's records of a log with timestamps up to UpTo, but none above the
// resolved timestamp. It writes nothing if there are no such records, and is safe to repeat. The
// response's CommitTS is the highest timestamp of which the shard has ever removed a record.
type TrimChanges struct {
	Log  catalog.ID
	UpTo uint64
}

// WriteMarkers adds markers to the schema log, as a statement of the request's transaction.
type WriteMarkers struct{ Markers []change.Marker }

func (*ReadChanges) Kind() Kind  { return KindReadChanges }
func (*AwaitChanges) Kind() Kind { return KindAwaitChanges }
func (*TrimChanges) Kind() Kind  { return KindTrimChanges }
func (*WriteMarkers) Kind() Kind { return KindWriteMarkers }

func (*ReadChanges) About() About  { return About{Class: Reads, Open: true, AtLeader: true} }
func (*AwaitChanges) About() About { return About{Class: Reads, Open: true, AtLeader: true} }
func (*TrimChanges) About() About  { return About{Class: Removes, Open: true} }

// About gives markers the class Removes, so that a captured table can be dropped while the disk is full.
func (*WriteMarkers) About() About { return About{Class: Removes, Open: true} }

// Items returns one item, so that all markers go to the shard of the schema log.
func (*WriteMarkers) Items() Items    { return &Key{VShard: change.SchemaVShard} }
func (o *WriteMarkers) Only([]int) Op { return o }
