package webhook

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"nodedb.internal/gateway-svc/internal/event/alert"
	"nodedb.internal/gateway-svc/internal/event/deadletter"
	"nodedb.internal/services/schema/catalog"
)

// envelope is the body of a request in the format json.
type envelope struct {
	Type string `json:"type"`
	// Timestamp is the commit time of the last event, so that a retry has the same body.
	Timestamp string `json:"timestamp"`
	Data      struct {
		Source string             `json:"source"`
		Group  string             `json:"group"`
		Events []deadletter.Event `json:"events"`
	} `json:"data"`
}

// encodeEvents returns the body of a request for some events of a group, whose source has the given name.
func encodeEvents(g *catalog.Group, source string, events []deadletter.Event) ([]byte, error) {
	if g.Webhook.Format == catalog.AlertmanagerFormat {
		messages := make([]alert.Message, len(events))
		for i, e := range events {
			if e.Payload == nil || json.Unmarshal([]byte(*e.Payload), &messages[i]) != nil {
				return nil, errNotATransition
			}
		}
		return encodeAlerts(messages)
	}
	body := envelope{Type: "nodedb.events", Timestamp: events[len(events)-1].CommittedAt}
	body.Data.Source, body.Data.Group, body.Data.Events = source, g.Name, events
	return json.Marshal(&body)
}

// requestID returns the header webhook-id of a request whose content is identified by the given texts.
func requestID(group catalog.ID, first, last string) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%d %s %s", group, first, last))
	return "msg_" + hex.EncodeToString(sum[:16])
}

// alertmanagerPath is where Prometheus Alertmanager accepts alerts.
const alertmanagerPath = "/api/v2/alerts"

var errNotATransition = errors.New("the message is not a transition of an alert")

// postableAlert is an element of the array that Alertmanager accepts. An alert without an end fires until
// it has not been repeated for Alertmanager's resolve_timeout.
type postableAlert struct {
	Labels      map[string]string `json:"labels"`
	Annotations map[string]string `json:"annotations"`
	StartsAt    time.Time         `json:"startsAt"`
	EndsAt      time.Time         `json:"endsAt,omitzero"`
}

func encodeAlerts(messages []alert.Message) ([]byte, error) {
	alerts := make([]postableAlert, len(messages))
	for i, m := range messages {
		var labels map[string]json.RawMessage
		if m.Alert == "" || json.Unmarshal(m.Labels, &labels) != nil {
			return nil, errNotATransition
		}
		a := postableAlert{Labels: map[string]string{}, Annotations: map[string]string{"value": labelValue(m.Value)}, StartsAt: m.FiredAt, EndsAt: m.ResolvedAt}
		for name, v := range labels {
			if text := labelValue(v); text != "" {
				a.Labels[labelName(name)] = text
			}
		}
		a.Labels["alertname"], a.Labels["alertschema"] = m.Alert, m.Schema
		alerts[i] = a
	}
	return json.Marshal(alerts)
}

// labelValue returns a JSON string without its quotes, the empty string for null, and other values as JSON.
func labelValue(v json.RawMessage) (text string) {
	if json.Unmarshal(v, &text) != nil {
		return string(v)
	}
	return text
}

// labelName replaces the characters that older versions of Alertmanager refuse in the name of a label.
func labelName(name string) string {
	name = strings.Map(func(r rune) rune {
		if 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' {
			return r
		}
		return '_'
	}, name)
	if name == "" || name[0] <= '9' {
		return "_" + name
	}
	return name
}
