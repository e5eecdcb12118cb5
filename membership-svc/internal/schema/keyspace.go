package schema

import (
	"crypto/rand"
	"encoding/binary"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/schema/catalog"
)

// defineKeyspace gives a new keyspace its hash seed and normalizes its events. It ignores other collections.
func defineKeyspace(c *catalog.Collection) error {
	if c.Engine != catalog.Keyspace {
		return nil
	}
	var seed [8]byte
	rand.Read(seed[:])
	c.Seed = binary.BigEndian.Uint64(seed[:])
	return checkEvents(&c.Events)
}

// prepareKeyspace normalizes the events that an action sets.
func prepareKeyspace(a *catalog.Action) error {
	if a.SetEvents == nil {
		return nil
	}
	a.SetEvents = new(*a.SetEvents)
	return checkEvents(a.SetEvents)
}

// checkEvents validates the event letters and removes duplicates, so that they fit into a dump
// marker.
func checkEvents(letters *string) error {
	e, ok := keyspace.ParseEvents(*letters)
	if !ok {
		return dberr.New(dberr.InvalidParameterValue, "invalid value for parameter \"events\": %q", *letters)
	}
	*letters = e.String()
	return nil
}
