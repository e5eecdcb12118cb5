package keyspace

import (
	"nodedb.internal/gateway-svc/internal/engine"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/schema/catalog"
)

// eventsOption is the keyspace option that corresponds to Redis's notify-keyspace-events.
const eventsOption = "events"

// Define adds the fixed columns of a keyspace.
func (Engine) Define(b engine.Binder, c *catalog.Collection, q *ast.CreateTable) error {
	if q.HasElements {
		return b.Errorf(q.Pos(), dberr.FeatureNotSupported, "keyspace \"%s\" cannot have declared columns", c.Name)
	}
	c.Columns, c.NextColumn = catalog.KeyspaceColumns(), catalog.ExpiresColumn+1
	c.PrimaryKey, c.Spread = []uint32{catalog.KeyColumn}, q.Spread
	return nil
}

// SetOption accepts only eventsOption.
func (Engine) SetOption(b engine.Binder, c *catalog.Collection, o *ast.Option) (known bool, err error) {
	if o.Name != eventsOption {
		return false, nil
	}
	c.Events, err = parseEvents(b, o)
	return true, err
}

// parseEvents returns the value of eventsOption.
func parseEvents(b engine.Binder, o *ast.Option) (string, error) {
	if l, ok := o.Value.(*ast.Literal); ok && l.Kind == ast.StringLiteral {
		if e, ok := keyspace.ParseEvents(l.Text); ok {
			return e.String(), nil
		}
	}
	return "", b.Errorf(o.Pos(), dberr.InvalidParameterValue, "invalid value for parameter \"%s\"", o.Name).
		WithHint("It is a string of the letters KEg$lshzxetdnmA.")
}

// Alter accepts eventsOption and the clauses that pg_dump writes, and refuses all others.
func (Engine) Alter(b engine.Binder, c *catalog.Collection, a *ast.AlterAction) (actions []catalog.Action, handled bool, err error) {
	switch a.Kind {
	case ast.OwnerTo, ast.ReplicaIdentity:
		return nil, false, nil
	case ast.SetOptions, ast.ResetOptions:
		var events string
		for i := range a.Options {
			if o := &a.Options[i]; o.Name != eventsOption || o.Namespace != "" {
				err = b.Errorf(-1, dberr.InvalidParameterValue, "unrecognized parameter \"%s\"", o.Name)
			} else if a.Kind == ast.SetOptions {
				events, err = parseEvents(b, o)
			}
			if err != nil {
				return nil, true, err
			}
		}
		return []catalog.Action{{SetEvents: &events}}, true, nil
	case ast.EnableRowSecurity, ast.DisableRowSecurity, ast.ForceRowSecurity, ast.NoForceRowSecurity:
		return nil, true, c.CheckFeature(catalog.FeatureRowSecurity)
	case ast.AddConstraint:
		if a.Constraint.Kind == ast.PrimaryKey {
			if actions, again := b.RepeatedKey(c, a.Constraint); again {
				return actions, true, nil
			}
		}
	}
	return nil, true, c.CheckFeature(catalog.FeatureColumnChanges)
}
