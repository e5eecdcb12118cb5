package planner

import (
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/schema/catalog"
)

// eventsOption is Redis's notify-keyspace-events among the options of a keyspace.
const eventsOption = "events"

// defineKeyspace gives a keyspace its columns.
func (b *binder) defineKeyspace(c *creation) error {
	if c.stmt.HasElements {
		return b.unsupported(c.stmt.Pos(), "keyspace \"%s\" cannot have declared columns", c.coll.Name)
	}
	c.coll.Columns, c.coll.NextColumn = catalog.ObjectColumns(), catalog.ExpiresColumn+1
	c.coll.PrimaryKey, c.coll.Spread = []uint32{catalog.KeyColumn}, c.stmt.Spread
	return nil
}

// events reads the value of eventsOption.
func (b *binder) events(o *ast.Option) (string, error) {
	if l, ok := o.Value.(*ast.Literal); ok && l.Kind == ast.StringLiteral {
		if e, ok := keyspace.ParseEvents(l.Text); ok {
			return e.String(), nil
		}
	}
	return "", b.errorf(o.Pos(), dberr.InvalidParameterValue, "invalid value for parameter \"%s\"", o.Name).
		WithHint("It is a string of the letters KEg$lshzxetdnmA.")
}

// alterKeyspace plans a clause of ALTER, unless that is one which a keyspace takes as a table does.
func (b *binder) alterKeyspace(c *catalog.Collection, a *ast.AlterAction) (actions []catalog.Action, done bool, err error) {
	switch a.Kind {
	case ast.OwnerTo, ast.ReplicaIdentity:
		return nil, false, nil
	case ast.SetOptions, ast.ResetOptions:
		var events string
		for i := range a.Options {
			if o := &a.Options[i]; o.Name != eventsOption || o.Namespace != "" {
				err = b.errorf(-1, dberr.InvalidParameterValue, "unrecognized parameter \"%s\"", o.Name)
			} else if a.Kind == ast.SetOptions {
				events, err = b.events(o)
			}
			if err != nil {
				return nil, true, err
			}
		}
		return []catalog.Action{{SetEvents: &events}}, true, nil
	case ast.EnableRowSecurity, ast.DisableRowSecurity, ast.ForceRowSecurity, ast.NoForceRowSecurity:
		return nil, true, c.RefuseForObjects("row-level security")
	case ast.AddConstraint:
		if a.Constraint.Kind == ast.PrimaryKey {
			if actions, again := b.keyAgain(c, a.Constraint); again {
				return actions, true, nil
			}
		}
	}
	return nil, true, c.RefuseForObjects("other columns, defaults or constraints")
}

// keyspacesStay refuses the changes that would give a keyspace what it cannot have.
func (b *binder) keyspacesStay(changes []*catalog.Change) error {
	for _, x := range changes {
		if x.CreateCollection != nil {
			if err := x.CreateCollection.Collection.CheckObjects(); err != nil {
				return err
			}
		}
		if x.AlterCollection == nil {
			continue
		}
		c := b.Snapshot.Collection(x.AlterCollection.ID)
		for i := 0; c != nil && i < len(x.AlterCollection.Actions); i++ {
			if err := c.CheckObjectsAction(&x.AlterCollection.Actions[i]); err != nil {
				return err
			}
		}
	}
	return nil
}
