package resp

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/frontend-svc/internal/session"
	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/command"
	"nodedb.internal/services/redis/resp"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
)

// maxName limits the length of values set with CLIENT SETNAME and CLIENT SETINFO.
const maxName = 1 << 10

// lineBytes is the approximate length of a CLIENT LIST line without those values.
const lineBytes = 384

// client is the state of a connection that CLIENT LIST shows to other connections.
type client struct {
	s                      *session.Session
	user                   catalog.ID
	addr, local            string
	name, library, version string
	opened                 time.Time
	db                     keyspaceName
	topics                 [topicKinds]int
	protocol               int64
}

// publishClientInfo publishes the connection's current state for CLIENT LIST. It must be called after every
// change of that state.
func (c *conn) publishClientInfo() {
	v := client{
		s: c.s, user: c.user.ID, addr: c.Remote, local: c.LocalAddr().String(), opened: c.opened, db: c.db.keyspaceName,
		name: c.about.name, library: c.about.library, version: c.about.version, protocol: c.protocolVersion(),
	}
	for kind, names := range c.sub.topics {
		v.topics[kind] = len(names)
	}
	c.listener.mu.Lock()
	defer c.listener.mu.Unlock()
	c.listener.clients[c] = v
}

// kind returns the value that the TYPE filter compares.
func (v *client) kind() string {
	if v.topics != [topicKinds]int{} {
		return "pubsub"
	}
	return "normal"
}

// unmeasured holds the CLIENT LIST fields that have no meaning in NodeDB. The line must have all of
// Redis's fields in the same order, because redis-py needs their names and node-redis relies on
// their positions.
const unmeasured = "multi=-1 qbuf=0 qbuf-free=0 argv-mem=0 multi-mem=0 rbs=0 rbp=0 obl=0 oll=0 omem=0 tot-mem=0 events=r"

func (v *client) String() string {
	a, flags := v.s.Activity(), "N"
	if v.kind() == "pubsub" {
		flags = "P"
	}
	word := strings.NewReplacer(" ", "_", "\n", "_", "\r", "_").Replace
	return fmt.Sprintf("id=%d addr=%s laddr=%s fd=0 name=%s age=%d idle=%d flags=%s db=%d sub=%d psub=%d ssub=%d "+unmeasured+
		" cmd=%s user=%s redir=-1 resp=%d lib-name=%s lib-ver=%s\n",
		a.PID, v.addr, v.local, v.name, time.Since(v.opened)/time.Second, (clock.Now().UnixMicro()-a.Changed)/1e6, flags, v.db.number,
		v.topics[keyspace.Channel], v.topics[keyspace.Pattern], v.topics[keyspace.ShardChannel],
		word(cmp.Or(a.Query, "NULL")), word(a.User), v.protocol, v.library, v.version)
}

// visibleClients returns the clients whose activity the user could also see in SQL, sorted by ID.
func (c *conn) visibleClients() []client {
	c.resolveTarget(&c.db)
	c.listener.mu.Lock()
	all := slices.Collect(maps.Values(c.listener.clients))
	c.listener.mu.Unlock()
	if role := c.db.role; !role.Inherits(catalog.ReadAllStats) {
		all = slices.DeleteFunc(all, func(v client) bool { return !role.Inherits(v.user) })
	}
	slices.SortFunc(all, func(a, b client) int { return cmp.Compare(a.s.PID(), b.s.PID()) })
	return all
}

func (c *conn) isSuperuser() bool {
	c.resolveTarget(&c.db)
	return c.db.role != nil && c.db.role.Superuser
}

func isValidClientName(name []byte) bool {
	return len(name) <= maxName && !bytes.ContainsFunc(name, func(r rune) bool { return r < '!' || r > '~' })
}

func (c *conn) setClientName(name []byte) (refusal string) {
	if !isValidClientName(name) {
		return "ERR Client names cannot contain spaces, newlines or special characters."
	}
	c.about.name = string(name)
	c.s.Name(c.about.name)
	c.publishClientInfo()
	return ""
}

func (c *conn) setName(args [][]byte) {
	if refusal := c.setClientName(args[2]); refusal != "" {
		c.w.Error(refusal)
		return
	}
	c.w.OK()
}

func (c *conn) getName([][]byte) {
	if c.about.name == "" {
		c.w.Null()
		return
	}
	c.w.String(c.about.name)
}

func (c *conn) setInfo(args [][]byte) {
	field := &c.about.library
	switch {
	case command.Is(args[2], "lib-ver"):
		field = &c.about.version
	case !command.Is(args[2], "lib-name"):
		c.w.Error("ERR Unrecognized option '" + truncateArg(args[2]) + "'")
		return
	}
	if !isValidClientName(args[3]) {
		c.w.Error("ERR " + truncateArg(args[2]) + " cannot contain spaces, newlines or special characters.")
		return
	}
	*field = string(args[3])
	c.publishClientInfo()
	c.w.OK()
}

func (c *conn) onOrOff(args [][]byte) {
	if !command.Is(args[2], "on") && !command.Is(args[2], "off") {
		c.w.Error(errSyntax)
		return
	}
	c.w.OK()
}

func (c *conn) clientInfo([][]byte) {
	c.listener.mu.Lock()
	v := c.listener.clients[c]
	c.listener.mu.Unlock()
	c.w.Verbatim("txt", v.String())
}

func (c *conn) clientList(args [][]byte) {
	all, refusal := c.visibleClients(), ""
	switch {
	case len(args) == 2:
	case len(args) == 4 && command.Is(args[2], "type"):
		all, refusal = c.filterClients(all, args[2], args[3])
	case len(args) > 3 && command.Is(args[2], "id"):
		ids := map[int64]bool{}
		for _, arg := range args[3:] {
			id, ok := resp.ParseInt(arg)
			if ids[id] = true; !ok {
				refusal = "ERR Invalid client ID"
			}
		}
		all = slices.DeleteFunc(all, func(v client) bool { return !ids[int64(v.s.PID())] })
	default:
		refusal = errSyntax
	}
	if refusal != "" {
		c.w.Error(refusal)
		return
	}
	size := 0
	for _, v := range all {
		size += lineBytes + len(v.name) + len(v.library) + len(v.version)
	}
	c.writeLargeReply(2*(size-keptBuffer), func() { // once for the text and once for the reply
		var text strings.Builder
		text.Grow(size)
		for _, v := range all {
			text.WriteString(v.String())
		}
		c.w.Verbatim("txt", text.String())
	})
}

// filterClients returns the clients whose attribute by equals arg, or an error reply.
func (c *conn) filterClients(all []client, by, arg []byte) (_ []client, refusal string) {
	var of func(v client) string
	want := string(arg)
	switch string(appendLower(nil, by)) {
	case "id":
		if id, ok := resp.ParseInt(arg); !ok || id < 1 {
			return nil, "ERR client-id should be greater than 0"
		}
		of = func(v client) string { return strconv.Itoa(int(v.s.PID())) }
	case "addr":
		of = func(v client) string { return v.addr }
	case "laddr":
		of = func(v client) string { return v.local }
	case "user":
		want, of = c.userNamed(arg), func(v client) string { return v.s.Activity().User }
	case "type":
		if want = strings.ToLower(want); !slices.Contains([]string{"normal", "pubsub", "master", "replica", "slave"}, want) {
			return nil, "ERR Unknown client type '" + truncateArg(arg) + "'"
		}
		of = func(v client) string { return v.kind() }
	default:
		return nil, errSyntax
	}
	return slices.DeleteFunc(all, func(v client) bool { return of(v) != want }), ""
}

// clientsToKill returns the clients that match the filters of CLIENT KILL, or an error reply.
func (c *conn) clientsToKill(filters [][]byte) (all []client, refusal string) {
	if len(filters)%2 != 0 || len(filters) > 32 {
		return nil, errSyntax
	}
	all, skipMe := c.visibleClients(), true
	for f := range slices.Chunk(filters, 2) {
		if command.Is(f[0], "skipme") && (command.Is(f[1], "yes") || command.Is(f[1], "no")) {
			skipMe = command.Is(f[1], "yes")
		} else if all, refusal = c.filterClients(all, f[0], f[1]); refusal != "" {
			return nil, refusal
		}
	}
	return slices.DeleteFunc(all, func(v client) bool { return skipMe && v.s == c.s }), ""
}

// clientKill terminates sessions like pg_terminate_backend, and requires the same privileges.
func (c *conn) clientKill(args [][]byte) {
	filters, old := args[2:], len(args) == 3
	if old {
		filters = [][]byte{[]byte("addr"), args[2], []byte("skipme"), []byte("no")}
	}
	all, refusal := c.clientsToKill(filters)
	for _, v := range all {
		if v.s == c.s {
			c.setEndReason(listener.ErrCloseSilently)
			continue
		}
		kill := &wire.Interruption{PID: v.s.PID(), User: c.db.role.Name, Terminate: true}
		if _, err := c.listener.Config.Session.Registry.Interrupt(c.Context(), kill); err != nil {
			refusal = c.recordFailure(err)
		}
	}
	switch {
	case refusal != "":
		c.w.Error(refusal)
	case !old:
		c.w.Count(len(all))
	case len(all) == 0:
		c.w.Error("ERR No such client")
	default:
		c.w.OK()
	}
}

func (c *conn) clientReply(args [][]byte) {
	switch off := c.muted && c.skips == 0; {
	case command.Is(args[2], "on"):
		c.unmute()
		c.w.OK()
	case command.Is(args[2], "off"):
		c.flush()
		c.muted, c.skips = true, 0
	case !command.Is(args[2], "skip"):
		c.w.Error(errSyntax)
	case !off:
		c.flush()
		c.muted, c.skips = true, 2 // skip the replies to this command and the next
	}
}

// countSkippedReply is called after each command while CLIENT REPLY SKIP is in effect.
func (c *conn) countSkippedReply() {
	if c.skips--; c.skips == 0 {
		c.flushSegment()
		c.unmute()
	}
}

func (c *conn) unmute() {
	if c.muted {
		c.flush()
	}
	c.muted, c.skips = false, 0
}
