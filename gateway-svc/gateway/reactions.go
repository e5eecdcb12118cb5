package gateway

import (
	"nodedb.internal/gateway-svc/internal/event"
	"nodedb.internal/gateway-svc/internal/event/alert"
	"nodedb.internal/gateway-svc/internal/event/asynctrigger"
	"nodedb.internal/gateway-svc/internal/event/deadletter"
	"nodedb.internal/gateway-svc/internal/event/webhook"
	"nodedb.internal/services/base/clock"
)

// reactionSources returns the tasks of alerts, webhooks and asynchronous triggers.
func reactionSources(d taskDeps) []event.Source {
	metrics := d.env.Metrics()
	letters := deadletter.NewCounter(metrics)
	return []event.Source{
		alert.Source(d.env.Registries(), metrics),
		webhook.Source(webhook.Deps{
			Allowed: d.webhookAllow, Feed: d.feeds, Clock: clock.Now, Metrics: metrics, DeadLetters: letters.WithLabelValues(webhook.Kind),
		}),
		asynctrigger.Source(asynctrigger.Deps{Feed: d.feeds, Catalog: d.env.Catalog(), DeadLetters: letters.WithLabelValues(asynctrigger.Kind)}),
	}
}
