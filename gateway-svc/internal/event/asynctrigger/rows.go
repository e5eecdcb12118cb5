package asynctrigger

import (
	"encoding/json"
	"slices"
	"time"

	"nodedb.internal/gateway-svc/internal/event/deadletter"
	"nodedb.internal/gateway-svc/internal/feed"
	"nodedb.internal/services/base/tso"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// currentRows returns OLD and NEW for a change. They have the columns that the table has now, because
// that is what the trigger's function and condition were last checked against.
func currentRows(ch *feed.Change, table *catalog.Collection, env *value.Env) (old, new []value.Value, err error) {
	if ch.Before != nil {
		old, err = ch.Row(ch.Before, table, env)
	}
	if ch.After != nil && err == nil {
		new, err = ch.Row(ch.After, table, env)
	}
	return old, new, err
}

// describeChange returns a change as a dead letter stores it, with the columns that it was written with.
func describeChange(ch *feed.Change, env *value.Env) deadletter.Event {
	table, all := ch.Layout.Table, func(uint32) bool { return true }
	e := deadletter.Event{
		Position: ch.Position.String(), CommittedAt: tso.Time(ch.Position.Timestamp()).UTC().Format(time.RFC3339Nano),
		Table: table.Schema + "." + table.Name, Op: ch.Op.String(),
		Before: imageJSON(ch.Layout, ch.Before, all, env), After: imageJSON(ch.Layout, ch.After, all, env),
	}
	keyed := ch.After
	if keyed == nil {
		keyed = ch.Before
	}
	if !table.HiddenKey {
		e.Key = imageJSON(ch.Layout, keyed, func(id uint32) bool { return slices.Contains(table.PrimaryKey, id) }, env)
	}
	return e
}

// imageJSON returns the selected columns of an image as a JSON object, or nil if there is no image. A
// value that JSON cannot represent becomes a string.
func imageJSON(l *feed.Layout, image []value.Value, selected func(column uint32) bool, env *value.Env) json.RawMessage {
	if image == nil {
		return nil
	}
	text := []byte{'{'}
	for i := range l.Columns {
		if !selected(l.Columns[i].ID) {
			continue
		}
		if len(text) > 1 {
			text = append(text, ',')
		}
		if text = append(value.AppendJSONString(text, l.Columns[i].Name), ':'); image[i].IsNull() {
			text = append(text, "null"...)
		} else if j, err := value.ToJSON(image[i], env); err == nil {
			text = value.JSONRoot(j).AppendText(text)
		} else {
			text = value.AppendJSONString(text, value.TextOf(image[i], env))
		}
	}
	return append(text, '}')
}
