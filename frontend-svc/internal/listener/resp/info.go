package resp

import (
	"context"
	"fmt"
	"net"
	"os"
	"runtime"
	"runtime/metrics"
	"slices"
	"strconv"
	"strings"
	"time"

	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/base/product"
	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/command"
	"nodedb.internal/services/redis/resp"
	"nodedb.internal/services/schema/catalog"
)

// sections lists the sections of INFO. Each function returns alternating names and values. All
// sections except the last describe this process.
var sections = []struct {
	name   string
	fields func(*conn) []any
}{
	{"Server", (*conn).serverInfo},
	{"Clients", func(c *conn) []any {
		return []any{"connected_clients", c.listener.Sessions(), "maxclients", c.listener.Config.MaxConnections, "blocked_clients", c.listener.blocked.Load()}
	}},
	{"Memory", memoryInfo},
	{"Persistence", func(*conn) []any {
		return []any{"loading", 0, "async_loading", 0, "rdb_bgsave_in_progress", 0, "aof_enabled", 1, "aof_rewrite_in_progress", 0}
	}},
	{"Stats", func(c *conn) []any {
		return []any{"total_connections_received", c.listener.connections.Load(), "total_commands_processed", c.listener.commands.Load(), "evicted_keys", 0}
	}},
	{"Replication", func(*conn) []any { return []any{"role", "master", "connected_slaves", 0} }},
	{"Cluster", func(*conn) []any { return []any{"cluster_enabled", 0} }},
	{"Keyspace", (*conn).keyspaceInfo},
}

// countTime is how long INFO waits for key counts, unless the keyspace section is requested by
// name. Client libraries send INFO before they use a connection, and a new leader serves keys long
// before it has counted them.
const countTime = time.Second

func (c *conn) info(args [][]byte) {
	asked := func(name string) bool {
		return slices.ContainsFunc(args[1:], func(arg []byte) bool { return command.Is(arg, name) })
	}
	all := len(args) == 1 || asked("default") || asked("all") || asked("everything")
	if !asked("keyspace") {
		var cancel context.CancelFunc
		c.requestCtx, cancel = context.WithTimeout(c.Context(), countTime)
		defer func() { cancel(); c.requestCtx = nil }()
	}
	var parts []string
	for _, s := range sections {
		if !all && !asked(strings.ToLower(s.name)) {
			continue
		}
		text := "# " + s.name + "\r\n"
		for field := range slices.Chunk(s.fields(c), 2) {
			text += fmt.Sprintf("%v:%v\r\n", field...)
		}
		parts = append(parts, text)
	}
	c.w.Verbatim("txt", strings.Join(parts, "\r\n"))
}

func (c *conn) port() string {
	_, port, _ := net.SplitHostPort(c.LocalAddr().String())
	return port
}

func (c *conn) serverInfo() []any {
	up := int64(time.Since(c.listener.opened).Seconds())
	return []any{
		"redis_version", redisVersion, "nodedb_version", product.Version, "redis_mode", "standalone", "os", runtime.GOOS + " " + runtime.GOARCH,
		"arch_bits", strconv.IntSize, "process_id", os.Getpid(), "tcp_port", c.port(), "server_time_usec", clock.Now().UnixMicro(),
		"uptime_in_seconds", up, "uptime_in_days", up / (24 * 60 * 60),
	}
}

// memoryInfo reports the heap objects as used memory, and all memory that the Go runtime has mapped
// as the peak.
func memoryInfo(*conn) []any {
	samples := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/total:bytes"}}
	metrics.Read(samples)
	used, peak := samples[0].Value.Uint64(), samples[1].Value.Uint64()
	human := func(n uint64) string { return fmt.Sprintf("%.2fM", float64(n)/(1<<20)) }
	return []any{
		"used_memory", used, "used_memory_human", human(used), "used_memory_peak", peak, "used_memory_peak_human", human(peak),
		"maxmemory", 0, "maxmemory_human", "0B", "maxmemory_policy", "noeviction",
	}
}

// keyspaceInfo lists the non-empty numbered databases that the user may read. Parsers expect
// avg_ttl, which Redis also reports as 0 when it is unknown.
func (c *conn) keyspaceInfo() (fields []any) {
	for _, t := range c.existingDatabases() {
		if t.rights&catalog.SelectPrivilege == 0 {
			continue
		}
		head, rest, _ := resp.Next(c.executeInternal(t, keyspace.AppendCommand(nil, keyspace.CountKeys), false))
		if head.Kind != '*' {
			break // the other databases would take as long to fail
		}
		keys, rest, _ := resp.Next(rest)
		if expiring, _, _ := resp.Next(rest); keys.N > 0 {
			fields = append(fields, t.name, fmt.Sprintf("keys=%d,expires=%d,avg_ttl=0", keys.N, expiring.N))
		}
	}
	return fields
}

func (c *conn) role([][]byte) {
	c.w.Array(3)
	c.w.String("master")
	c.w.Int(0)
	c.w.Array(0)
}

func (c *conn) lastSave([][]byte) { c.w.Int(clock.Now().Unix()) }

// wait returns immediately, because an acknowledged write is already on a majority of replicas. The
// reply is the number of followers in that majority.
func (c *conn) wait(args [][]byte) {
	_, counts := resp.ParseInt(args[1])
	switch timeout, ok := resp.ParseInt(args[2]); {
	case !counts:
		c.w.Error(errNotInteger)
	case !ok:
		c.w.Error("ERR timeout is not an integer or out of range")
	case timeout < 0:
		c.w.Error("ERR timeout is negative")
	default:
		spread := c.resolveTarget(&c.db) && c.db.space.Spread
		var others []int
		for _, s := range c.db.snap.Shards() {
			if spread || s.First == keyspace.Home {
				others = append(others, len(s.Replicas)/2)
			}
		}
		if len(others) == 0 {
			others = []int{0}
		}
		c.w.Count(slices.Min(others))
	}
}
