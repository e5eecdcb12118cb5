package pgcatalog

import (
	"cmp"
	"context"
	"slices"

	"nodedb.internal/gateway-svc/internal/event"
	"nodedb.internal/gateway-svc/internal/streamview"
	"nodedb.internal/services/base/tso"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// streamingViewSession is a session that can read the progress of streaming materialized views.
type streamingViewSession interface {
	StreamingViewStatuses(ctx context.Context, views []*catalog.Collection) ([]streamview.Status, error)
}

// streamingViews generates the rows of nodedb_streaming_views. Only the owner sees a view, because an error
// can quote values from its tables.
func streamingViews(m *rowGenerator) error {
	session, ok := m.objects().s.(streamingViewSession)
	if !ok {
		return nil
	}
	views := slices.DeleteFunc(m.ofKind("relid", "materialized view"), func(c *catalog.Collection) bool {
		return !c.IsStreamingView() || !m.mayMatch("view_name", c.Name) || !m.actsAsOwner(c.Owner)
	})
	statuses, err := session.StreamingViewStatuses(m.v.C.Context, views)
	if err != nil {
		return err
	}
	for i, c := range views {
		s := &statuses[i]
		row := cols{
			"relid": uint32(c.ID), "schema_name": c.Schema, "view_name": c.Name, "owner": c.Owner, "state": string(cmp.Or(s.State, event.Active)),
			"rebuilds": value.NewInt(value.Int8, s.Rebuilds), "recomputed_groups": value.NewInt(value.Int8, s.RecomputedGroups),
		}
		if s.At != 0 {
			row["applied_until"] = timestampFromUnixMicros(tso.Time(s.At).UnixMicro())
		}
		if s.Lag >= 0 {
			row["lag"] = value.NewInterval(0, 0, s.Lag.Microseconds())
		}
		if s.FrozenBefore != nil {
			row["frozen_before"] = value.NewInt(value.Timestamptz, *s.FrozenBefore)
		}
		if s.Error != "" {
			row["error"] = s.Error
		}
		if err := m.emitRow(row); err != nil {
			return err
		}
	}
	return nil
}
