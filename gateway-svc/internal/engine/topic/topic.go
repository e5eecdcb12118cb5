// Package topic is the gateway's half of the engine of topics.
//
// A topic has no rows, only a log of messages. PUBLISH, INSERT and COPY FROM add to it with plan.Publish,
// which is a write like any other: it commits or rolls back with its transaction, and a retried statement
// takes effect once. Packages feed and group read the log.
package topic

import (
	"time"

	"nodedb.internal/gateway-svc/internal/engine"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// Engine implements engine.Engine for topics.
type Engine struct{ engine.Defaults }

func (Engine) Name() catalog.Engine { return catalog.Topic }

func (Engine) CheckUse(c *catalog.Collection, u engine.Use) error {
	switch u {
	case engine.OnConflict:
		return engine.Unsupported("ON CONFLICT is not supported on topic \"%s\"", c.Name)
	case engine.InsertReturning:
		return engine.Unsupported("RETURNING is not supported on topic \"%s\"", c.Name)
	case engine.DocumentOperation:
		return engine.Unsupported("topic \"%s\" has no documents to read or write by key", c.Name)
	}
	return nil
}

// PlanScan fails, because messages are read only by position.
func (Engine) PlanScan(s *engine.Scan) (physical.Node, physical.Count, error) {
	return nil, physical.None, engine.Unsupported("topic \"%s\" cannot be read as a table", s.Coll.Name).WithHint("Use FROM TOPIC.")
}

// PlanDelete fails, because only the retention period removes messages.
func (Engine) PlanDelete(d *engine.Delete) (physical.Node, physical.Shape, error) {
	return nil, physical.Shape{}, engine.Unsupported("the messages of topic \"%s\" cannot be deleted", d.Coll.Name)
}

// Define adds the fixed columns and the default retention policy.
func (Engine) Define(_ engine.Binder, c *catalog.Collection, _ *ast.CreateTable) error {
	c.Columns, c.NextColumn = catalog.TopicColumns(), catalog.PayloadColumn+1
	c.Retention = c.TopicPolicy()
	return nil
}

// SetOption accepts the retention period and refuses everything else, including the storage parameters of tables.
func (Engine) SetOption(b engine.Binder, c *catalog.Collection, o *ast.Option) (known bool, err error) {
	if err := checkOptionName(b, o); err != nil {
		return true, err
	}
	c.Retention.DropAfter, err = catalog.ParseRetention(o.Text())
	return true, err
}

func checkOptionName(b engine.Binder, o *ast.Option) error {
	if o.Namespace != "" || o.Name != "retention" {
		return b.Errorf(-1, dberr.InvalidParameterValue, "unrecognized parameter \"%s\"", o.Name)
	}
	return nil
}

// Alter plans SET (...) and RESET (...), which also resume a paused retention policy. The planner handles
// OWNER TO.
func (Engine) Alter(b engine.Binder, c *catalog.Collection, a *ast.AlterAction) (actions []catalog.Action, handled bool, err error) {
	if a.Kind == ast.OwnerTo {
		return nil, false, nil
	} else if a.Kind != ast.SetOptions && a.Kind != ast.ResetOptions {
		return nil, true, c.CheckFeature(catalog.FeatureColumnChanges)
	}
	policy := &catalog.RetentionPolicy{Name: c.TopicPolicy().Name, DropAfter: int64(catalog.DefaultTopicRetention / time.Second)}
	for i := 0; i < len(a.Options) && err == nil; i++ {
		if err = checkOptionName(b, &a.Options[i]); err == nil && a.Kind == ast.SetOptions {
			policy.DropAfter, err = catalog.ParseRetention(a.Options[i].Text())
		}
	}
	return []catalog.Action{{SetRetention: policy}}, true, err
}
