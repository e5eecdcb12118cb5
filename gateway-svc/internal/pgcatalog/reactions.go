package pgcatalog

import (
	"cmp"
	"time"

	"nodedb.internal/gateway-svc/internal/event"
	"nodedb.internal/gateway-svc/internal/event/alert"
	"nodedb.internal/gateway-svc/internal/event/webhook"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// This file generates the views of alerts, webhooks and dead letters. They show values from tables, so
// a role sees only the objects that it owns.

// ownedAlerts returns the alerts that the current user owns.
func (m *rowGenerator) ownedAlerts() (all []*catalog.Collection) {
	for _, c := range m.v.Snapshot.Alerts() {
		if m.actsAsOwner(c.Owner) {
			all = append(all, c)
		}
	}
	return all
}

func taskID(id catalog.ID) value.Value { return value.NewInt(value.Int8, int64(id)) }

func intervalOf(d time.Duration) value.Value { return value.NewInterval(0, 0, d.Microseconds()) }

// alertRows generates the rows of nodedb_alerts.
func alertRows(m *rowGenerator) error {
	cursors, err := m.taskCursors()
	if err != nil {
		return err
	}
	counted, err := m.queryEventTables(`SELECT alert, count(*) FILTER (WHERE state = 'pending'), count(*) FILTER (WHERE state = 'firing')
		FROM pg_nodedb_events.alert_states GROUP BY alert`)
	if err != nil {
		return err
	}
	pending, firing := map[catalog.ID]int64{}, map[catalog.ID]int64{}
	for _, row := range counted {
		pending[catalog.ID(row[0].Int())], firing[catalog.ID(row[0].Int())] = row[1].Int(), row[2].Int()
	}
	topics := m.v.Snapshot.AlertTopics()
	for _, c := range m.ownedAlerts() {
		a, cursor, state := c.View.Alert, cursors[event.Key{Kind: alert.Kind, ID: c.ID}], "inactive"
		switch {
		case cursor.State != event.Active:
			state = string(cursor.State)
		case firing[c.ID] > 0:
			state = string(alert.Firing)
		case pending[c.ID] > 0:
			state = string(alert.Pending)
		}
		row := cols{
			"relid": c.ID, "schema": c.Schema, "name": c.Name, "owner": c.Owner, "condition": a.Condition,
			"hold_for": intervalOf(a.For), "every": intervalOf(a.Every), "channels": a.Channels,
			"state": state, "pending": pending[c.ID], "firing": firing[c.ID], "last_error": textOrNull(cursor.Error),
		}
		if t := topics[c.ID]; t != nil {
			row["topic"] = t.Name
		}
		if sources := c.View.Tables(); len(sources) > 0 {
			row["source"] = m.objects().RegName(value.Regclass, uint32(sources[0]))
		}
		if err := m.emitRow(row); err != nil {
			return err
		}
	}
	return nil
}

// alertStateRows generates the rows of nodedb_alert_states.
func alertStateRows(m *rowGenerator) error {
	for _, c := range m.ownedAlerts() {
		if !m.mayMatch("alert", c.Name) {
			continue
		}
		rows, err := m.queryEventTables(`SELECT labels::jsonb, state, since, nullif(value, 'null')::jsonb
			FROM pg_nodedb_events.alert_states WHERE alert = $1 ORDER BY 1`, taskID(c.ID))
		for i := 0; err == nil && i < len(rows); i++ {
			err = m.emitRow(cols{"schema": c.Schema, "alert": c.Name, "labels": rows[i][0], "state": rows[i][1], "since": rows[i][2], "value": rows[i][3]})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// letterOwner is a webhook or an asynchronous trigger.
type letterOwner struct {
	id                         catalog.ID
	kind, schema, source, name string
	group                      *catalog.Group // nil for a trigger
}

// ownedWebhooks returns the webhooks that the current user owns.
func (m *rowGenerator) ownedWebhooks() (all []letterOwner) {
	snap := m.v.Snapshot
	for _, g := range catalog.Groups.All(snap) {
		if g.Webhook == nil || !m.actsAsOwner(g.Owner) {
			continue
		}
		w := letterOwner{id: g.ID, kind: webhook.Kind, name: g.Name, group: g}
		if s := snap.Stream(g.Source); s != nil {
			w.schema, w.source = s.Schema, s.Name
		} else if topic := snap.Collection(g.Source); topic != nil {
			w.schema, w.source = topic.Schema, topic.Name
		}
		all = append(all, w)
	}
	return all
}

// webhookRows generates the rows of nodedb_webhooks.
func webhookRows(m *rowGenerator) error {
	cursors, err := m.taskCursors()
	if err != nil {
		return err
	}
	counted, err := m.queryEventTables("SELECT consumer, count(*) FROM pg_nodedb_events.dead_letters GROUP BY consumer")
	if err != nil {
		return err
	}
	letters := map[catalog.ID]int64{}
	for _, row := range counted {
		letters[catalog.ID(row[0].Int())] = row[1].Int()
	}
	for _, w := range m.ownedWebhooks() {
		hook, cursor := w.group.Webhook, cursors[event.Key{Kind: webhook.Kind, ID: w.id}]
		if cursor.State == event.Active && cursor.Error != "" { // A request is being retried.
			cursor.State = event.Failing
		}
		err := m.emitRow(cols{
			"schema": w.schema, "source": w.source, "name": w.name, "owner": w.group.Owner, "receiver": hook.Origin(), "signed": hook.Secret != "",
			"format": string(hook.Format), "batch_size": hook.BatchSize, "max_attempts": hook.MaxAttempts,
			"state": string(cmp.Or(cursor.State, event.Active)), "dead_letters": letters[w.id], "last_error": textOrNull(cursor.Error),
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// deadLetterRows generates the rows of nodedb_dead_letters.
func deadLetterRows(m *rowGenerator) error {
	owners := m.ownedWebhooks()
	for _, t := range m.v.Snapshot.Triggers(func(t *catalog.Trigger) bool { return t.Async != nil }) {
		if m.actsAsOwner(t.Table.Owner) {
			owners = append(owners, letterOwner{id: t.ID, kind: "trigger", schema: t.Table.Schema, source: t.Table.Name, name: t.Name})
		}
	}
	for _, o := range owners {
		if !m.mayMatch("source", o.source) || !m.mayMatch("consumer", o.name) {
			continue
		}
		if err := m.emitDeadLetters(&o); err != nil {
			return err
		}
	}
	return nil
}

// emitDeadLetters reads the dead letters of one consumer in pages, because each can be large.
func (m *rowGenerator) emitDeadLetters(o *letterOwner) error {
	for after := value.NewText(""); ; {
		rows, err := m.queryEventTables(`SELECT id, pos, failed_at, attempts, error, event::jsonb
			FROM pg_nodedb_events.dead_letters WHERE consumer = $1 AND id > $2 ORDER BY id LIMIT 16`, taskID(o.id), after)
		if err != nil || len(rows) == 0 {
			return err
		}
		for _, row := range rows {
			err := m.emitRow(cols{
				"kind": o.kind, "schema": o.schema, "source": o.source, "consumer": o.name,
				"position": row[1], "failed_at": row[2], "attempts": row[3], "error": row[4], "event": row[5],
			})
			if after = row[0]; err != nil {
				return err
			}
		}
	}
}
