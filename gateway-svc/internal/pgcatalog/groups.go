package pgcatalog

import (
	"context"

	consumer "nodedb.internal/gateway-svc/internal/group"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// topics generates the rows of nodedb_topics.
func topics(m *rowGenerator) error {
	for _, c := range m.v.Snapshot.Collections() {
		if !c.IsTopic() {
			continue
		}
		if err := m.emitRow(cols{"schema": c.Schema, "name": c.Name, "owner": c.Owner, "retention": c.TopicPolicy().Interval()}); err != nil {
			return err
		}
	}
	return nil
}

// groupSession is a session that can read the state of consumer groups.
type groupSession interface {
	GroupStatuses(ctx context.Context, g *catalog.Group) ([]consumer.Status, error)
}

// consumerGroups generates the rows of nodedb_consumer_groups, one for each partition of the groups that the
// current user can use.
func consumerGroups(m *rowGenerator) error {
	o := m.objects()
	session, ok := o.s.(groupSession)
	if !ok {
		return nil
	}
	for _, g := range catalog.Groups.All(m.v.Snapshot) {
		source := consumer.SourceOf(m.v.Snapshot, g.Source)
		if source == nil || consumer.CheckMember(o.privilegeSnapshot(), o.currentRole(), g) != nil || !m.mayMatch("name", g.Name) || !m.mayMatch("source", source.Name) {
			continue
		}
		partitions, err := session.GroupStatuses(m.v.C.Context, g)
		if err != nil {
			return err
		}
		for _, p := range partitions {
			row := cols{"schema": source.Schema, "source": source.Name, "name": g.Name, "owner": g.Owner, "partition": p.Partition, "state": string(p.State)}
			if !p.Offset.IsZero() {
				row["offset_time"] = timestampFromUnixMicros(p.Offset.UnixMicro())
			}
			if !p.LeasedUntil.IsZero() {
				row["leased_until"] = timestampFromUnixMicros(p.LeasedUntil.UnixMicro())
			}
			if p.State != consumer.Lost && p.State != consumer.Denied {
				row["lag"] = value.NewInterval(0, 0, p.Lag.Microseconds())
			}
			if err := m.emitRow(row); err != nil {
				return err
			}
		}
	}
	return nil
}
