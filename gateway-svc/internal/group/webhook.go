package group

import (
	"strconv"
	"strings"

	"nodedb.internal/gateway-svc/internal/event"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// webhookPrefix starts the names of the options that define a group's webhook.
const webhookPrefix = "webhook_"

// setWebhookOption applies an option to a copy of the group's webhook, or to a new webhook. Its errors do
// not repeat the value, which can be a secret.
func setWebhookOption(g *catalog.Group, o *ast.Option) (err error) {
	w := catalog.Webhook{Format: catalog.JSONFormat, BatchSize: catalog.DefaultWebhookBatch}
	if g.Webhook != nil {
		w = *g.Webhook
	}
	switch strings.TrimPrefix(o.Name, webhookPrefix) {
	case "url":
		w.URL = o.Text()
	case "secret":
		w.Secret = o.Text()
	case "format":
		w.Format = catalog.WebhookFormat(strings.ToLower(o.Text()))
	case "batch_size":
		w.BatchSize, err = strconv.Atoi(o.Text())
	case "max_attempts":
		w.MaxAttempts, err = strconv.Atoi(o.Text())
	default:
		return dberr.New(dberr.InvalidParameterValue, "unrecognized parameter \"%s\"", o.Name)
	}
	if err != nil || o.Value == nil {
		return dberr.New(dberr.InvalidParameterValue, "invalid value for parameter \"%s\"", o.Name)
	}
	g.Webhook = &w
	return nil
}

// EndLeases makes all partitions of a group free. It writes nothing if none is leased.
func EndLeases(tx event.Tx, g *catalog.Group) error {
	_, _, err := tx.ExecInternal("UPDATE pg_nodedb_events.offsets SET holder = '', leased_until = 0 WHERE group_id = $1 AND holder <> ''", bigint(g.ID))
	return err
}
