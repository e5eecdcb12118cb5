package redisimport

import (
	"fmt"
	"strings"
	"testing"
)

func bulkReply(lines ...string) string {
	text := strings.Join(lines, "\r\n") + "\r\n"
	return fmt.Sprintf("$%d\r\n%s\r\n", len(text), text)
}

func TestInspectSource(t *testing.T) {
	const myself = "a1 127.0.0.1:7000@17000 myself,master - 0 0 1 connected "
	staleReplica := bulkReply("role:slave", "master_host:127.0.0.1", "master_port:7001", "master_link_status:down")
	clusterMaster := bulkReply("role:master", "cluster_enabled:1")
	for _, c := range []struct {
		name    string
		cfg     Config
		replies string
		want    string // a part of the error or warning; empty if there is none
	}{
		{name: "standalone server", replies: bulkReply("redis_mode:standalone", "role:master", "cluster_enabled:0")},
		{name: "connected replica", replies: bulkReply("role:slave", "master_link_status:up")},
		{name: "Sentinel", replies: bulkReply("redis_mode:sentinel"), want: "is a Sentinel"},
		{name: "Sentinel of Valkey", replies: bulkReply("server_mode:sentinel"), want: "is a Sentinel"},
		{name: "server that is loading", replies: bulkReply("loading:1"), want: "still loading"},
		{name: "disconnected replica", replies: staleReplica, want: "not connected to its master 127.0.0.1:7001"},
		{name: "disconnected replica that is allowed", cfg: Config{AllowStale: true}, replies: staleReplica},
		{name: "replica in a cluster", replies: bulkReply("role:slave", "cluster_enabled:1"), want: "import its master"},
		{name: "only master of a cluster", replies: clusterMaster + bulkReply(myself+"0-16382 16383")},
		{name: "master with a migrating slot", replies: clusterMaster + bulkReply(myself+"0-16383 [7->-b2]"), want: "16383 of 16384 slots"},
		{
			name: "one of several masters",
			replies: clusterMaster + bulkReply(myself+"0-5460", "b2 127.0.0.1:7001@17001 master - 0 0 2 connected 5461-16383",
				"c3 127.0.0.1:7002@17002 slave b2 0 0 2 connected"),
			want: "5461 of 16384 slots; the other masters are 127.0.0.1:7001",
		},
		{name: "CLUSTER is refused", replies: clusterMaster + "-NOPERM\r\n", want: "other masters are unknown"},
		{name: "INFO is refused", replies: "-NOPERM\r\n", want: "read INFO"},
		{name: "INFO is refused with a named database", cfg: Config{From: Server{Database: "0"}}, replies: "-NOPERM\r\n", want: "cannot check"},
	} {
		got := ""
		c.cfg.Warn = func(message string) { got = message }
		im := &importer{Config: c.cfg, from: answering(t, c.replies)}
		if part, err := im.inspectSource(); err != nil {
			got = err.Error()
		} else if part != nil {
			got = part.Error()
		}
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestSourceWithoutKeyspaceSectionIsNotEmpty(t *testing.T) {
	im := &importer{from: answering(t, bulkReply())}
	if all, err := im.listDatabases(); err == nil {
		t.Errorf("got the databases %q, want an error", all)
	}
}
