package schema

import (
	"crypto/rand"
	"encoding/binary"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/schema/catalog"
)

// defineKeyspace judges a new collection for what keyspaces have, and gives one of these its seed.
func defineKeyspace(c *catalog.Collection) error {
	if err := c.CheckObjects(); err != nil || !c.Engine.Has(catalog.Objects) {
		return err
	}
	var seed [8]byte
	rand.Read(seed[:])
	c.Seed = binary.BigEndian.Uint64(seed[:])
	return checkEvents(&c.Events)
}

// prepareKeyspace is defineKeyspace for an action.
func prepareKeyspace(n *catalog.Collection, a *catalog.Action) error {
	if err := n.CheckObjectsAction(a); err != nil || a.SetEvents == nil {
		return err
	}
	a.SetEvents = new(*a.SetEvents)
	return checkEvents(a.SetEvents)
}

// checkEvents leaves each letter once, so that they fit into a mark.
func checkEvents(letters *string) error {
	e, ok := keyspace.ParseEvents(*letters)
	if !ok {
		return dberr.New(dberr.InvalidParameterValue, "invalid value for parameter \"events\": %q", *letters)
	}
	*letters = e.String()
	return nil
}
