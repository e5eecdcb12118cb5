package executor

import (
	"context"
	"strconv"
	"strings"

	"nodedb.internal/gateway-svc/internal/event/deadletter"
	"nodedb.internal/gateway-svc/internal/group"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// This file has the statements of alerts, webhooks and dead letters that take more than one plan.

const (
	// webhookGroup is the name of the consumer group that a statement creates together with its source.
	webhookGroup     = "webhook"
	maxAlertWebhooks = 16
)

// runDefinition plans and runs a CREATE statement. edit may change the new object before it is stored. It
// returns the object's schema, or "" if IF NOT EXISTS has skipped the statement.
func (x *execution) runDefinition(ctx context.Context, stmt ast.Stmt, edit func(*catalog.Collection)) (schema string, err error) {
	err = x.runUncached(ctx, func(c *planner.Context) (*physical.Prepared, error) {
		p, err := planner.Plan(c, x.text, stmt, nil)
		if schema = ""; err != nil || len(p.Changes) == 0 {
			return p, err
		}
		if created := p.Changes[0].CreateCollection; created != nil {
			edit(&created.Collection)
			schema = created.Collection.Schema
		} else if e, ok := p.Changes[0].Record.Entity(); ok {
			schema = e.Schema
		}
		return p, nil
	})
	return schema, err
}

func keepDefinition(*catalog.Collection) {}

// createWebhook creates a consumer group with a webhook, and keeps the statement's command tag.
func (x *execution) createWebhook(ctx context.Context, name string, source ast.Name, options []ast.Option) error {
	defer x.setTag(x.res.Tag)
	return x.runCreateGroup(ctx, &ast.CreateGroup{Group: ast.GroupName{Name: name, Source: source}, Options: options})
}

// runCreateWithWebhook creates a change stream or a topic together with its webhook.
func (x *execution) runCreateWithWebhook(ctx context.Context, s *ast.CreateWithWebhook) error {
	return x.defineTasks(ctx, func() error {
		schema, err := x.runDefinition(ctx, s.Create, keepDefinition)
		if schema == "" || err != nil {
			return err
		}
		return x.createWebhook(ctx, webhookGroup, ast.Name{At: -1, Schema: schema, Name: s.Source.Name}, s.Options)
	})
}

// runCreateAlert creates an alert together with its topic and its webhooks.
func (x *execution) runCreateAlert(ctx context.Context, s *ast.CreateAlert) error {
	if len(s.Webhooks) > maxAlertWebhooks {
		return dberr.New(dberr.ProgramLimitExceeded, "CREATE ALERT can have at most %d webhooks", maxAlertWebhooks)
	}
	return x.defineTasks(ctx, func() error {
		schema, err := x.runDefinition(ctx, s, keepDefinition)
		if schema == "" || err != nil {
			return err
		}
		defer x.setTag(x.res.Tag)
		alert := x.view.snap.Lookup(schema, s.Name.Name)
		topic := ast.Name{At: -1, Schema: schema, Name: alertTopicName(x.view.snap, alert)}
		_, err = x.runDefinition(ctx, &ast.CreateTable{Collection: true, Type: ast.Topic, Name: topic}, func(c *catalog.Collection) {
			c.OwnedBy = &catalog.ColumnRef{Collection: alert.ID}
		})
		for i, name := 0, webhookGroup; err == nil && i < len(s.Webhooks); i++ {
			err, name = x.createWebhook(ctx, name, topic, s.Webhooks[i]), webhookGroup+"_"+strconv.Itoa(i+2)
		}
		return err
	})
}

// alertTopicName returns a free name for the topic of an alert, in the way that PostgreSQL names sequences.
func alertTopicName(snap *catalog.Snapshot, alert *catalog.Collection) string {
	const maxName = 63
	for suffix, n := "_events", 1; ; suffix, n = "_events"+strconv.Itoa(n), n+1 {
		name := strings.ToValidUTF8(alert.Name[:min(len(alert.Name), maxName-len(suffix))], "") + suffix
		if snap.Lookup(alert.Schema, name) == nil && snap.StreamNamed(alert.Schema, name) == nil {
			return name
		}
	}
}

// checkWebhook validates the webhook of a group against its source, and warns if it cannot be delivered.
// That is no error, because the operator may be about to allow the receiver, and the events wait for it.
func (x *execution) checkWebhook(g *catalog.Group) error {
	w := g.Webhook
	if w == nil {
		return nil
	}
	// The warning reveals what --webhook-allow lists, so the privileges are checked first.
	if err := x.authorizer().Change(&catalog.Change{Record: new(catalog.Groups.Put(g))}); err != nil {
		return err
	}
	if topic := x.view.snap.Collection(g.Source); w.Format == catalog.AlertmanagerFormat && (topic == nil || topic.OwnedBy == nil) {
		return dberr.New(dberr.InvalidParameterValue, "only the topic of an alert can have a webhook with the format alertmanager")
	}
	if !w.Paused && !x.g.deps.WebhookAllow.MayReach(w) {
		x.warn(dberr.Warning, "no events are sent to "+w.Origin()+" until --webhook-allow lists it")
	}
	return nil
}

// pauseWebhook pauses or resumes the webhook of g, which is a copy of a group.
func pauseWebhook(g *catalog.Group, paused bool) error {
	if g.Webhook == nil {
		return dberr.New(dberr.WrongObjectType, "consumer group \"%s\" has no webhook to pause or resume", g.Name)
	}
	g.Webhook = new(*g.Webhook)
	g.Webhook.Paused = paused
	return nil
}

// dropDeadLetters runs DROP DEAD LETTERS.
func (x *execution) dropDeadLetters(ctx context.Context, s *ast.DropDeadLetters) error {
	const command = "DROP DEAD LETTERS"
	if err := x.requireWritable(command); err != nil {
		return err
	}
	consumer, err := x.findLetterOwner(ctx, s)
	if err != nil {
		return err
	}
	var total int64
	err = x.withTx(ctx, func(tx *Tx) (err error) {
		if s.Positions == nil {
			total, err = deadletter.RemoveAll(tx, consumer)
		}
		for i := 0; err == nil && i < len(s.Positions); i++ {
			var n int64
			n, err = deadletter.Remove(tx, consumer, s.Positions[i])
			total += n
		}
		return err
	})
	if err != nil {
		return err
	}
	return x.setTag(command + " " + strconv.FormatInt(total, 10))
}

// findLetterOwner returns the ID of the consumer group or trigger that a statement names, if the current
// user owns it.
func (x *execution) findLetterOwner(ctx context.Context, s *ast.DropDeadLetters) (catalog.ID, error) {
	if !s.OfTrigger {
		g, _, err := x.view.findGroup(ctx, ast.GroupName{Name: s.Consumer, Source: s.Source}, group.AnySource)
		if err != nil {
			return 0, err
		}
		return g.ID, x.authorizer().MustOwn(g.Owner, "consumer group", g.Name)
	}
	c, err := x.view.resolveTable(ctx, s.Source)
	if err == nil {
		err = x.authorizer().Owns(c)
	}
	if err != nil {
		return 0, err
	}
	switch t := c.TriggerNamed(s.Consumer); {
	case t == nil:
		return 0, dberr.New(dberr.UndefinedObject, "trigger \"%s\" for table \"%s\" does not exist", s.Consumer, c.Name)
	case t.Async == nil:
		return 0, dberr.New(dberr.WrongObjectType, "trigger \"%s\" for table \"%s\" is not asynchronous", t.Name, c.Name)
	default:
		return t.ID, nil
	}
}
