// Package alert evaluates alerts.
//
// An alert is a view that returns the groups for which its condition holds (see catalog.Alert), and a
// background task of package event. A step reads the view as the alert's owner, and compares the result
// with the stored states. One transaction then stores the new states, publishes the transitions to the
// alert's topic, notifies its channels, and counts up the cursor. Of two gateways that find the same
// transition, only one can commit that count, so each transition is published once.
//
// A step that finds no transition writes nothing. If the query fails, the states stay as they are and
// the runner records the error.
package alert

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"nodedb.internal/gateway-svc/internal/event"
	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// Kind is the kind of an alert's task.
const Kind = "alert"

const (
	// maxTransitions limits the transitions of one step, so that their notifications fit into one
	// transaction. The next step follows at once if there are more.
	maxTransitions = 200
	// maxGroupBytes limits the labels and the value of a group, so that its message fits into a notification.
	maxGroupBytes = 4096
)

// Message is the JSON form of a transition, in the alert's topic and in its notifications.
type Message struct {
	Schema string `json:"schema"`
	Alert  string `json:"alert"`
	// State is Firing or Resolved.
	State  State           `json:"state"`
	Labels json.RawMessage `json:"labels"`
	// Value is the compared value at FiredAt.
	Value      json.RawMessage `json:"value"`
	FiredAt    time.Time       `json:"fired_at"`
	ResolvedAt time.Time       `json:"resolved_at,omitzero"`
}

// Source returns the tasks that evaluate alerts.
func Source(registries *security.Registries, metrics prometheus.Registerer) event.Source {
	transitions := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "nodedb_events_alert_transitions_total", Help: "Groups of alerts that this gateway moved to a state: pending, firing or resolved.",
	}, []string{"state"})
	for _, s := range []State{Pending, Firing, Resolved} {
		transitions.WithLabelValues(string(s))
	}
	metrics.MustRegister(transitions)
	return event.Source{Kind: Kind, Tables: []event.Table{stateTable}, MaxSteps: 8, Tasks: func(snap *catalog.Snapshot) (tasks []event.Task) {
		topics := snap.AlertTopics()
		for _, c := range registries.At(snap).Alerts() {
			e := &evaluator{alert: c, transitions: transitions}
			if t := topics[c.ID]; t != nil {
				e.topic = qualifiedName(t)
			}
			tasks = append(tasks, event.Task{
				ID: c.ID, Name: c.Schema + "." + c.Name, Owner: c.Owner, Version: uint64(c.Version), Definition: e.topic,
				Paused: c.View.Alert.Paused, Step: e.step,
			})
		}
		return tasks
	}}
}

func qualifiedName(c *catalog.Collection) string {
	return expr.QuoteIdent(c.Schema) + "." + expr.QuoteIdent(c.Name)
}

// evaluator runs the steps of one alert.
type evaluator struct {
	alert       *catalog.Collection
	topic       string // the quoted name, or empty if the topic was dropped
	transitions *prometheus.CounterVec
	evaluated   time.Time // when this gateway last completed an evaluation
}

func (e *evaluator) step(ctx context.Context, s *event.Step) (event.Next, error) {
	// The runner starts the steps of a standby once a minute, however long the alert's pause is.
	if rest := e.alert.View.Alert.Every - time.Since(e.evaluated); s.Standby && rest > 0 {
		return event.Next{After: rest}, nil
	}
	now, err := s.Now(ctx)
	if err != nil {
		return event.Next{}, err
	}
	now = now.UTC().Truncate(time.Microsecond)
	var found []transition
	err = s.TransactLockingLast(ctx, func(tx event.Tx, c *event.Cursor) error {
		holding, err := e.readHolding(tx)
		if err != nil {
			return err
		}
		stored, err := readGroups(tx, e.alert.ID, "")
		if err != nil {
			return err
		}
		found = findTransitions(stored, holding, now, e.alert.View.Alert.For)
		if found = found[:min(len(found), maxTransitions)]; len(found) == 0 {
			return nil
		}
		count, _ := strconv.ParseUint(c.Position, 10, 64) // The position is empty at first.
		c.Position = strconv.FormatUint(count+1, 10)
		if err := writeGroups(tx, e.alert.ID, found); err != nil {
			return err
		}
		return e.publish(tx, found)
	})
	if errors.Is(err, dberr.ConfigurationLimitExceeded) { // The runner would retry it without reporting it.
		err = dberr.New(dberr.ProgramLimitExceeded, "%s", event.ErrorText(err))
	}
	if err != nil {
		return event.Next{}, err
	}
	for i := range found {
		if state := found[i].after.state; state != "" {
			e.transitions.WithLabelValues(string(state)).Inc()
		}
	}
	if len(found) == maxTransitions {
		return event.Next{}, nil
	}
	e.evaluated = time.Now()
	return event.Next{After: e.alert.View.Alert.Every}, nil
}

// readHolding returns the compared values of the groups for which the condition holds, by their labels.
func (e *evaluator) readHolding(tx event.Tx) (map[string]string, error) {
	valueColumn := e.alert.Columns[len(e.alert.Columns)-1].Name
	rows, _, err := tx.Exec(fmt.Sprintf("SELECT pg_catalog.to_jsonb(a.*) OPERATOR(pg_catalog.-) $1, a.%s FROM %s a LIMIT %d",
		expr.QuoteIdent(valueColumn), qualifiedName(e.alert), maxGroups+1), value.NewText(valueColumn))
	if err != nil {
		return nil, err
	}
	if len(rows) > maxGroups {
		return nil, dberr.New(dberr.ProgramLimitExceeded, "the condition of the alert holds for more than %d groups", maxGroups)
	}
	holding := make(map[string]string, len(rows))
	for _, row := range rows {
		labels, compared := trimScales(value.TextOf(row[0], nil)), "null"
		if !row[1].IsNull() {
			compared = value.TextOf(row[1], nil)
		}
		if len(labels)+len(compared) > maxGroupBytes {
			return nil, dberr.New(dberr.ProgramLimitExceeded, "the labels and the value of a group have more than %d bytes", maxGroupBytes)
		}
		holding[labels] = compared
	}
	return holding, nil
}

var stringOrFraction = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|\.\d+`)

// trimScales removes the trailing zeros of the numbers in JSON text. GROUP BY puts 1.0 and 1.00 into one group
// and shows either, so the group would otherwise be resolved and fire again whenever the other one is shown.
func trimScales(labels string) string {
	if !strings.Contains(labels, ".") {
		return labels
	}
	return stringOrFraction.ReplaceAllStringFunc(labels, func(token string) string {
		return strings.TrimRight(token, ".0") // A string ends with a quote.
	})
}

// publish sends the transitions to the topic and the channels. The labels are the key of a message, so
// that the transitions of one group stay in order in every consumer group.
func (e *evaluator) publish(tx event.Tx, found []transition) error {
	var keys, payloads []string
	for _, t := range found {
		if !t.isPublished() {
			continue
		}
		m := messageOf(e.alert, t.after)
		if m.State == Resolved {
			m.FiredAt, m.ResolvedAt = t.before.since, t.after.since
		}
		payload, err := m.encode()
		if err != nil {
			return err
		}
		keys, payloads = append(keys, t.after.labels), append(payloads, payload)
	}
	if keys == nil {
		return nil
	}
	if e.topic != "" {
		if _, _, err := tx.Exec("INSERT INTO "+e.topic+" (key, payload) SELECT * FROM unnest($1, $2)", textArray(keys), textArray(payloads)); err != nil {
			return err
		}
	}
	for _, channel := range e.alert.View.Alert.Channels {
		if _, _, err := tx.Exec("SELECT pg_catalog.pg_notify($1, m) FROM pg_catalog.unnest($2) m", value.NewText(channel), textArray(payloads)); err != nil {
			return err
		}
	}
	return nil
}

func messageOf(alert *catalog.Collection, g group) Message {
	return Message{Schema: alert.Schema, Alert: alert.Name, State: g.state, Labels: json.RawMessage(g.labels), Value: json.RawMessage(g.value), FiredAt: g.since}
}

// encode does not escape the characters of HTML, which would make a message up to six times as long.
func (m *Message) encode() (string, error) {
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	err := e.Encode(m)
	return strings.TrimSuffix(b.String(), "\n"), err
}
