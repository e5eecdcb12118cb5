package resp

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/schema/catalog"
)

const eventsSetting = "notify-keyspace-events"

// settings returns the Redis settings that have a meaningful value in NodeDB.
func (c *conn) settings() map[string]string {
	t := &c.db
	if first := numberedTarget(0); !c.resolveTarget(t) && c.resolveTarget(&first) { // a new database inherits the events of database 0
		t = &first
	}
	var events keyspace.Events
	if t.queues != nil {
		events, _ = keyspace.ParseEvents(t.space.Events)
	}
	idle, _ := c.s.IdleTimeout()
	return map[string]string{
		"save": "", "appendonly": "yes", "appendfsync": "always", "maxmemory": "0", "maxmemory-policy": "noeviction",
		"cluster-enabled": "no", "slowlog-log-slower-than": "-1", "slowlog-max-len": "0",
		"databases": strconv.Itoa(keyspace.Databases), "maxclients": strconv.Itoa(c.listener.Config.MaxConnections),
		"proto-max-bulk-len": strconv.Itoa(c.in.max), "timeout": strconv.Itoa(int(idle.Seconds())), "port": c.port(),
		eventsSetting: events.String(),
	}
}

func (c *conn) configGet(args [][]byte) {
	all, found := c.settings(), map[string]bool{}
	for _, pattern := range args[2:] {
		pattern := strings.ToLower(truncateArg(pattern))
		for name := range all {
			if keyspace.Match(pattern, name) {
				found[name] = true
			}
		}
	}
	c.w.Map(len(found))
	for _, name := range slices.Sorted(maps.Keys(found)) {
		c.writeStrings(name, all[name])
	}
}

// configSet can change only notify-keyspace-events. It accepts other settings if the value equals
// the current one.
func (c *conn) configSet(args [][]byte) {
	if len(args)%2 != 0 {
		c.w.Error(errSyntax)
		return
	}
	all := c.settings()
	var events *keyspace.Events
	for pair := range slices.Chunk(args[2:], 2) {
		name := strings.ToLower(truncateArg(pair[0]))
		failed := "ERR CONFIG SET failed (possibly related to argument '" + name + "') - "
		switch is, known := all[name]; {
		case !known:
			c.w.Error("ERR Unknown option or number of arguments for CONFIG SET - '" + truncateArg(pair[0]) + "'")
			return
		case name == eventsSetting:
			e, ok := keyspace.ParseEvents(string(pair[1]))
			if events = &e; !ok {
				c.w.Error(failed + "Invalid event class character. Use 'Ag$lshzxeKEtmdn'.")
				return
			}
		case !strings.EqualFold(is, string(pair[1])):
			c.w.Error(failed + "can't set immutable config")
			return
		}
	}
	if events != nil {
		if err := c.setEvents(*events); err != nil {
			c.w.Error(c.recordFailure(err))
			return
		}
	}
	c.w.OK()
}

// setEvents atomically sets the events of all numbered databases and the selected keyspace. It
// creates database 0 if necessary, because databases created later inherit its events.
func (c *conn) setEvents(events keyspace.Events) error {
	if first := numberedTarget(0); events != 0 {
		if err := c.openTarget(&first); err != nil {
			return err
		}
	}
	all := c.existingDatabases()
	if c.db.number < 0 && c.resolveTarget(&c.db) {
		all = append(all, &c.db)
	}
	all = slices.DeleteFunc(all, func(t *target) bool { return hasEvents(t.space, events) })
	if len(all) == 0 {
		return nil
	}
	var sql []string
	for _, t := range all {
		sql = append(sql, t.setEvents(events))
	}
	if err := c.runSQL(strings.Join(sql, ";")); err != nil {
		return err
	}
	before := all[0].space
	c.listener.awaitCatalog(c.Context(), batchTimeout, func(s *catalog.Snapshot) bool {
		now := s.Collection(before.ID)
		return now == nil || now.Version > before.Version
	})
	return nil
}

func hasEvents(space *catalog.Collection, events keyspace.Events) bool {
	has, _ := keyspace.ParseEvents(space.Events)
	return has == events
}
