package alert

import (
	"time"

	"nodedb.internal/gateway-svc/internal/event"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// stateTable has a row for each group that is pending, firing or recently resolved. Labels can be longer
// than a key may be, so the key has their hash.
var stateTable = event.Table{
	Name: "alert_states", TaskColumn: "alert",
	Columns: `alert bigint, id bytea, labels text NOT NULL, state text NOT NULL, since timestamptz NOT NULL, value text NOT NULL,
		PRIMARY KEY (alert, id)`,
}

// readGroups returns the groups of an alert that are in a state, or all groups if state is empty, by
// their labels.
func readGroups(tx event.Tx, alert catalog.ID, state State) (map[string]group, error) {
	rows, _, err := tx.ExecInternal("SELECT labels, state, since, value FROM pg_nodedb_events.alert_states WHERE alert = $1 AND $2 IN ('', state)",
		value.NewInt(value.Int8, int64(alert)), value.NewText(string(state)))
	all := make(map[string]group, len(rows))
	for _, row := range rows {
		since, _ := value.ToTime(row[2])
		all[row[0].Str()] = group{labels: row[0].Str(), state: State(row[1].Str()), since: since.UTC(), value: row[3].Str()}
	}
	return all, err
}

// writeGroups stores the results of transitions.
func writeGroups(tx event.Tx, alert catalog.ID, found []transition) (err error) {
	var forgotten, labels, states, times, values []string
	for i := range found {
		if g := &found[i].after; g.state == "" {
			forgotten = append(forgotten, g.labels)
		} else {
			labels, states, values = append(labels, g.labels), append(states, string(g.state)), append(values, g.value)
			times = append(times, g.since.Format(time.RFC3339Nano))
		}
	}
	id := value.NewInt(value.Int8, int64(alert))
	if forgotten != nil {
		_, _, err = tx.ExecInternal("DELETE FROM pg_nodedb_events.alert_states WHERE alert = $1 AND labels = ANY ($2)", id, textArray(forgotten))
	}
	if labels != nil && err == nil {
		_, _, err = tx.ExecInternal(`INSERT INTO pg_nodedb_events.alert_states
			SELECT $1, sha256(convert_to(l, 'UTF8')), l, s, t::timestamptz, v FROM unnest($2, $3, $4, $5) AS g (l, s, t, v)
			ON CONFLICT (alert, id) DO UPDATE SET state = excluded.state, since = excluded.since, value = excluded.value`,
			id, textArray(labels), textArray(states), textArray(times), textArray(values))
	}
	return err
}

// FiringMessages returns a message for each group of an alert that is firing.
func FiringMessages(tx event.Tx, alert *catalog.Collection) (all []Message, err error) {
	groups, err := readGroups(tx, alert.ID, Firing)
	for _, g := range groups {
		all = append(all, messageOf(alert, g))
	}
	return all, err
}

func textArray(texts []string) value.Value {
	elems := make([]value.Value, len(texts))
	for i, s := range texts {
		elems[i] = value.NewText(s)
	}
	return value.NewArray(value.Of(value.Text), elems)
}
