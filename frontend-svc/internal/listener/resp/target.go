package resp

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/frontend-svc/internal/session"
	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/command"
	"nodedb.internal/services/redis/resp"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

// keyspaceName names a keyspace.
type keyspaceName struct {
	schema, name string
	number       int // -1 if it is not a numbered database
}

// target is a keyspace resolved for one user in one catalog snapshot.
type target struct {
	keyspaceName
	snap   *catalog.Snapshot // nil until the first lookup
	role   *security.Role    // nil if the user was dropped
	space  *catalog.Collection
	rights catalog.Privileges
	queues *queueSet // nil unless both the keyspace and the user exist
}

func numberedTarget(n int) target {
	return target{keyspaceName: keyspaceName{keyspace.Schema, keyspace.Name(n), n}}
}

func (t *target) table() plan.Table { return plan.Table{ID: t.space.ID, Version: t.space.Version} }

// qualifiedName returns the qualified name for use in SQL statements.
func (p keyspaceName) qualifiedName() string {
	if p.number >= 0 {
		return p.schema + "." + p.name
	}
	quote := func(s string) string { return `"` + strings.ReplaceAll(s, `"`, `""`) + `"` }
	return quote(p.schema) + "." + quote(p.name)
}

// resolveTarget resolves a target in the current catalog, and reports whether the keyspace exists.
func (c *conn) resolveTarget(t *target) bool {
	snap := c.listener.Catalog()
	if snap == t.snap {
		return t.queues != nil
	}
	rights := c.listener.Logins.Privileges(snap)
	*t = target{keyspaceName: t.keyspaceName, snap: snap, role: rights.Known(c.user.Name, c.user.ID), space: snap.Lookup(t.schema, t.name)}
	if t.role == nil || t.space == nil || t.space.Engine != catalog.Keyspace {
		return false
	}
	t.rights, t.queues = privileges(rights, snap, t.role, t.space), c.listener.queuesFor(queueKey{t.role.ID, t.space.ID})
	return true
}

// privileges returns the privileges that a role has on a keyspace.
func privileges(r *security.Snapshot, snap *catalog.Snapshot, role *security.Role, space *catalog.Collection) catalog.Privileges {
	if !r.MayUse(snap, role, space.Schema) {
		return 0
	}
	return r.Privileges(role, space.Object(), space.Owner)
}

// openTarget is like resolveTarget for a caller that needs the keyspace. It creates a numbered database
// that does not exist.
func (c *conn) openTarget(t *target) error {
	if c.resolveTarget(t) {
		return nil
	}
	if t.snap.Rewriting(t.schema, t.name) != nil {
		if c.listener.awaitCatalog(c.Context(), batchTimeout, func(s *catalog.Snapshot) bool { return s.Rewriting(t.schema, t.name) == nil }); c.resolveTarget(t) {
			return nil
		}
	}
	if t.role != nil && t.space == nil && t.number >= 0 {
		if err := c.createDatabase(t); !c.resolveTarget(t) && err != nil {
			return err
		}
	}
	return t.resolveError()
}

// resolveError returns the reason why resolveTarget failed, or nil if it succeeded.
func (t *target) resolveError() error {
	switch {
	case t.queues != nil:
		return nil
	case t.role == nil:
		return listener.ErrShutdown
	case t.space != nil:
		return dberr.New(dberr.ObjectNotInPrerequisiteState, "%s is a %s, not a keyspace", t.qualifiedName(), t.space.Kind()).
			WithHint("Rename it in SQL, or SELECT another database.")
	}
	return dberr.New(dberr.UndefinedTable, "keyspace %s does not exist", t.qualifiedName()).
		WithHint("In SQL: CREATE COLLECTION %s TYPE KEYSPACE.", t.qualifiedName())
}

// createDatabase creates a numbered database as the client's user. The database inherits the keyspace
// events of database 0.
func (c *conn) createDatabase(t *target) error {
	select {
	case c.listener.creating[t.number] <- struct{}{}:
		defer func() { <-c.listener.creating[t.number] }()
	case <-c.Context().Done():
		return c.Context().Err()
	}
	if c.resolveTarget(t); t.space != nil {
		return nil
	}
	create := "CREATE COLLECTION IF NOT EXISTS " + t.qualifiedName() + " TYPE KEYSPACE"
	sql := create
	if first := numberedTarget(0); c.resolveTarget(&first) && first.space.Events != "" {
		events, _ := keyspace.ParseEvents(first.space.Events)
		sql += ";" + t.setEvents(events)
	}
	err := c.runSQL(sql)
	if errors.Is(err, dberr.InsufficientPrivilege) {
		return dberr.New(dberr.InsufficientPrivilege, "database %d does not exist, and this user may not create it", t.number).
			WithHint("As a superuser, in SQL: %s; GRANT ALL ON %s TO %s.", create, t.qualifiedName(), t.role.Name)
	}
	// Wait briefly even after an error, because another frontend may have created the keyspace
	// concurrently.
	wait := batchTimeout
	if err != nil {
		wait = pollTime
	}
	c.listener.awaitCatalog(c.Context(), wait, func(s *catalog.Snapshot) bool { return s.Lookup(t.schema, t.name) != nil })
	if err != nil {
		err = batchError(err, false, false) // the client's command was not started
	}
	return err
}

func (p keyspaceName) setEvents(e keyspace.Events) string {
	return fmt.Sprintf("ALTER COLLECTION %s SET (events = '%s')", p.qualifiedName(), e)
}

// runSQL runs statements in the client's session.
func (c *conn) runSQL(sql string) error {
	ctx, cancel := context.WithTimeout(c.Context(), batchTimeout)
	defer cancel()
	return c.s.Script(ctx, sql, session.Discard{})
}

// existingDatabases returns the numbered databases that exist.
func (c *conn) existingDatabases() (all []*target) {
	for n := range keyspace.Databases {
		if t := numberedTarget(n); c.resolveTarget(&t) {
			all = append(all, &t)
		}
	}
	return all
}

// parseSelectArg resolves the argument of SELECT, or returns an error reply.
func (c *conn) parseSelectArg(arg []byte) (t target, refusal string) {
	if n, ok := resp.ParseInt(arg); ok {
		if n < 0 || n >= keyspace.Databases {
			return t, "ERR DB index is out of range"
		}
		return numberedTarget(int(n)), ""
	}
	schema, name, ok := strings.Cut(truncateArg(arg), ".")
	if !ok {
		schema, name = keyspace.Schema, schema
	}
	t.keyspaceName = keyspaceName{schema, name, -1}
	if n, ok := keyspace.Number(&catalog.Collection{Schema: schema, Name: name}); ok {
		return numberedTarget(n), ""
	}
	switch c.resolveTarget(&t); {
	case catalog.IsTemp(schema), t.space == nil && !strings.ContainsAny(name, "_abcdefghijklmnopqrstuvwxyz"):
		return t, errNotInteger
	case !c.listener.Logins.Privileges(t.snap).MayUse(t.snap, t.role, schema):
		return t, "NOPERM permission denied for schema " + schema
	case t.queues == nil:
		return t, errorReply(t.resolveError())
	}
	return t, ""
}

func (c *conn) selectDB(args [][]byte) {
	t, refusal := c.parseSelectArg(args[1])
	if refusal != "" {
		c.w.Error(refusal)
		return
	}
	c.db = t
	c.publishClientInfo()
	c.w.OK()
}

// flushAll runs FLUSHDB on every numbered database, provided that the user may flush all of them.
func (c *conn) flushAll(args [][]byte) {
	if len(args) > 2 || len(args) == 2 && !command.Is(args[1], "sync") && !command.Is(args[1], "async") {
		c.w.Error(errSyntax)
		return
	}
	all := c.existingDatabases()
	for _, t := range all {
		if t.rights&catalog.TruncatePrivilege == 0 {
			c.w.Error(command.Forbidden("flushall"))
			return
		}
	}
	for _, t := range all {
		if reply := c.executeInternal(t, keyspace.AppendCommand(nil, "flushdb"), true); string(reply) != "+OK\r\n" {
			c.appendReplies(reply)
			return
		}
	}
	c.w.OK()
}
