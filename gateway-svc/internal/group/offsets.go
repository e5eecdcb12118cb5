package group

import (
	"context"
	"encoding/hex"
	"strings"
	"time"

	"nodedb.internal/gateway-svc/internal/event"
	"nodedb.internal/gateway-svc/internal/feed"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// OffsetTable has one row for each partition of each group. A group without rows is lost. The holder of a
// lease is a session's ID, and leased_until is in microseconds since the Unix epoch.
var OffsetTable = event.Table{
	Name: "offsets", TaskColumn: "group_id",
	Columns: `group_id bigint, partition int4, position bytea NOT NULL, resets bigint NOT NULL,
		holder bytea NOT NULL, leased_until bigint NOT NULL, PRIMARY KEY (group_id, partition)`,
	PartitionBy: "group_id",
}

const (
	selectOffsets = "SELECT partition, position, resets, holder, leased_until FROM pg_nodedb_events.offsets WHERE group_id = $1"
	lockOffset    = selectOffsets + " AND partition = $2 FOR UPDATE"
	// lockFreeOffset must not lock a row that another member has leased. The lock would last until the end of
	// the transaction, and keep that member from committing.
	lockFreeOffset = selectOffsets + " AND partition = $2 AND (holder = $3 OR leased_until <= $4 OR leased_until > $5) FOR UPDATE SKIP LOCKED"
	insertOffset   = "INSERT INTO pg_nodedb_events.offsets VALUES ($1, $2, $3, $4, '', 0)"
	deleteOffsets  = "DELETE FROM pg_nodedb_events.offsets WHERE group_id = $1"
	leaseOffset    = "UPDATE pg_nodedb_events.offsets SET holder = $3, leased_until = $4 WHERE group_id = $1 AND partition = $2"
	moveOffset     = `UPDATE pg_nodedb_events.offsets SET position = $3, holder = '', leased_until = 0
		WHERE group_id = $1 AND partition = $2 AND position = $4 AND resets = $5`
)

// offset is a row of OffsetTable.
type offset struct {
	partition   int
	position    change.Position
	resets      uint32
	holder      string
	leasedUntil time.Time
}

// latestLeaseEnd returns the time after which no valid lease of a group ends. A later end was written by a
// gateway whose clock was ahead, and honoring it would stop the partition for as long as that clock was wrong.
func latestLeaseEnd(g *catalog.Group, now time.Time) time.Time {
	const clockSkew = time.Minute
	return now.Add(g.Lease + clockSkew)
}

// isLeased reports whether a member has a valid lease on the partition.
func (o *offset) isLeased(g *catalog.Group, now time.Time) bool {
	return o.holder != "" && now.Before(o.leasedUntil) && !o.leasedUntil.After(latestLeaseEnd(g, now))
}

func bigint[N ~int64 | ~uint32](n N) value.Value { return value.NewInt(value.Int8, int64(n)) }
func integer(n int) value.Value                  { return value.NewInt(value.Int4, int64(n)) }
func bytea[S ~string](s S) value.Value           { return value.NewString(value.Bytea, string(s)) }

func decodeOffsets(rows [][]value.Value) []offset {
	all := make([]offset, len(rows))
	for i, row := range rows {
		all[i] = offset{
			partition: int(row[0].Int()), position: change.Position(row[1].Str()), resets: uint32(row[2].Int()),
			holder: row[3].Str(), leasedUntil: time.UnixMicro(row[4].Int()),
		}
	}
	return all
}

func queryOffsets(tx event.Tx, sql string, params ...value.Value) ([]offset, error) {
	rows, _, err := tx.ExecInternal(sql, params...)
	return decodeOffsets(rows), err
}

// Querier reads the committed rows of the schema pg_nodedb_events.
type Querier func(ctx context.Context, sql string, params ...value.Value) ([][]value.Value, error)

func (q Querier) offsets(ctx context.Context, g *catalog.Group) ([]offset, error) {
	rows, err := q(ctx, selectOffsets, bigint(g.ID))
	return decodeOffsets(rows), err
}

// errLost returns the error for a group that cannot continue without a gap.
func errLost(g *catalog.Group, why string) error {
	return dberr.New(dberr.SnapshotTooOld, "consumer group \"%s\" is lost", g.Name).WithDetail("%s", why).
		WithHint("Use ALTER CONSUMER GROUP ... RESET to continue.")
}

const noOffsets = "It has no offsets. A restore keeps the offsets of topics, but not those of change streams."

// StartAt makes positions the place where a group begins. It takes one position for all partitions,
// or one for each.
func StartAt(g *catalog.Group, start catalog.GroupStart, positions ...change.Position) {
	g.Start, g.Positions = start, nil
	for _, p := range positions {
		g.Positions = append(g.Positions, p.String())
	}
}

// writeStart replaces the offsets of a group by its start, unless the group has not been reset since they
// were written.
func writeStart(tx event.Tx, g *catalog.Group, why event.Reason) error {
	if why == event.Altered && g.Resets == 0 {
		return nil
	}
	old, err := queryOffsets(tx, selectOffsets, bigint(g.ID))
	if err != nil || len(old) > 0 && old[0].resets == g.Resets {
		return err
	}
	if _, _, err := tx.ExecInternal(deleteOffsets, bigint(g.ID)); err != nil || len(g.Positions) == 0 {
		return err
	}
	for partition := range g.Partitions {
		position, err := hex.DecodeString(g.Positions[partition%len(g.Positions)])
		if err == nil {
			_, _, err = tx.ExecInternal(insertOffset, bigint(g.ID), integer(partition), bytea(string(position)), bigint(g.Resets))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Tasks connects the groups to the runner of background tasks, which writes and deletes their rows
// together with their definitions.
type Tasks struct {
	Registries *security.Registries
	Query      Querier
	// HoldSnapshot protects the row versions at a timestamp until ctx ends.
	HoldSnapshot func(ctx context.Context, ts uint64)
}

// Source returns a task for each group. Only a group that starts with a snapshot has steps.
func (t Tasks) Source() event.Source {
	return event.Source{Kind: "consumer_group", Tables: []event.Table{OffsetTable}, Tasks: func(snap *catalog.Snapshot) (all []event.Task) {
		for _, g := range t.Registries.At(snap).Groups() {
			task := event.Task{
				ID: g.ID, Name: g.Name, Owner: g.Owner, Version: uint64(g.Version),
				Init: func(tx event.Tx, _ *event.Cursor, why event.Reason) error { return writeStart(tx, g, why) },
			}
			if g.Start == catalog.StartWithSnapshot {
				task.Step = func(ctx context.Context, _ *event.Step) (event.Next, error) { return t.protectSnapshot(ctx, g) }
			}
			all = append(all, task)
		}
		return all
	}}
}

// protectSnapshot holds the timestamp of a group's snapshot while a partition is still reading it.
func (t Tasks) protectSnapshot(ctx context.Context, g *catalog.Group) (event.Next, error) {
	offsets, err := t.Query.offsets(ctx, g)
	for _, o := range offsets {
		if feed.IsSnapshot(o.position) {
			return event.Next{After: snapshotCheckInterval, Wait: func(ctx context.Context) error {
				t.HoldSnapshot(ctx, o.position.Timestamp())
				<-ctx.Done()
				return nil
			}}, nil
		}
	}
	return event.Idle, err
}

const snapshotCheckInterval = 10 * time.Minute

// ReadAllOffsets returns the offsets of all groups, indexed by partition, as remote sees them.
func ReadAllOffsets(ctx context.Context, remote physical.Remote, snap *catalog.Snapshot) (map[catalog.ID][]change.Position, error) {
	all, table := map[catalog.ID][]change.Position{}, snap.Lookup(catalog.EventSchema, OffsetTable.Name)
	if table == nil {
		return all, nil
	}
	scan := &plan.RangeScan{Source: plan.Source{Table: physical.TableOf(table)}}
	for _, col := range table.Columns[:3] { // group_id, partition and position
		scan.Source.Columns, scan.Source.Types = append(scan.Source.Columns, col.ID), append(scan.Source.Types, col.Type)
	}
	rows, err := remote.Read(ctx, &physical.Request{Op: scan, Many: true})
	if err != nil {
		return nil, err
	}
	return all, exec.Drain(ctx, rows, func(b *value.Batch) error {
		for i := range b.N { // The rows of a group are in one vshard, and arrive in key order.
			id := catalog.ID(b.Cols[0].At(i).Int())
			if int(b.Cols[1].At(i).Int()) == len(all[id]) {
				all[id] = append(all[id], change.Position(strings.Clone(b.Cols[2].At(i).Str())))
			}
		}
		return nil
	})
}
