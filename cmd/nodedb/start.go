package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"nodedb.internal/embedded"
	"nodedb.internal/services/process"
	"nodedb.internal/services/rpc/pki"
)

func startCommand() *cobra.Command {
	services := embedded.New(embedded.Config{Listen: "127.0.0.1:6432"})
	settings := process.DefaultSettings("nodedb")
	settings.DataDir = defaultDir
	settings.Cluster = process.MemberSettings(pki.Membership).Cluster
	cmd := process.Command(process.Spec{
		Name:  "nodedb",
		Use:   "start",
		Short: "Run all services in this process",
		Long: "Run all services in this process until it receives SIGINT or SIGTERM. A second signal stops it\n" +
			"without waiting for running requests.\n\n" +
			"The first start creates the user nodedb and the database nodedb. The password comes from\n" +
			"NODEDB_PASSWORD, or is generated and written to the file password in the data directory.\n\n" +
			"With --cluster, the server keeps its data and becomes the first node of a cluster. The first such\n" +
			"start creates the cluster's certificates in --certs. Keep passing --cluster as long as the cluster\n" +
			"has other nodes. To add a node, start it with --join and a copy of --certs; it then receives\n" +
			"replicas. With three nodes, the cluster survives the failure of any one of them.\n\n" +
			"Every setting is also an environment variable (--log-level is NODEDB_LOG_LEVEL) and a key\n" +
			"of the file that --config names.",
		Example: "  nodedb start\n" +
			"  nodedb start --data /var/lib/nodedb --pg-addr 127.0.0.1:5432\n" +
			"  nodedb start --cluster --advertise db1.example.com\n" +
			"  nodedb start --join db1.example.com:7400\n" +
			"  NODEDB_LOG_LEVEL=info NODEDB_LOG_FORMAT=json nodedb start --config nodedb.yaml",
		Settings: &settings,
		Prepare: func(s *process.Settings) error {
			if s.DataDir == "" {
				return &process.UsageError{Cause: errors.New("--data is empty: name a directory")}
			}
			return nil
		},
		Ready: func(_ context.Context, p *process.Process) error {
			printBanner(services.Frontend.Addr, settings.DataDir, p.MetricsAddr())
			if addr := p.Advertised(); addr != "" {
				fmt.Printf("  nodedb start --join %s --certs %s\n", addr, shellWord(settings.Cluster.Certs))
			}
			return nil
		},
	}, services.All...)
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error { return adviseStart(run(cmd, args), settings.DataDir) }
	groupFlagsInHelp(cmd)
	// Accept --listen as an alias of --pg-addr, because many users try it first.
	cmd.Flags().SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		if name == "listen" {
			name = "pg-addr"
		}
		return pflag.NormalizedName(name)
	})
	return cmd
}

// printBanner prints instructions for connecting to the server.
func printBanner(addrOf func(protocol string) net.Addr, dir, metrics string) {
	host, port, _ := net.SplitHostPort(addrOf("pgwire").String())
	password := func(variable string) string {
		file := filepath.Join(dir, "password")
		if _, err := os.Stat(file); err != nil {
			return ""
		}
		return fmt.Sprintf("%s=$(cat %s) ", variable, shellWord(file))
	}
	fmt.Printf("NodeDB is ready.\n  %spsql -h %s -p %s -U %s %s\n", password("PGPASSWORD"), host, port, embedded.User, embedded.Database)
	if addr := addrOf("http"); addr != nil {
		fmt.Printf("  http://%s/ (console), /v1/query, /v1/ws\n", addr)
	}
	if addr := addrOf("native"); addr != nil {
		fmt.Printf("  nodedb://%s@%s\n", embedded.User, addr)
	}
	if addr := addrOf("resp"); addr != nil {
		host, port, _ := net.SplitHostPort(addr.String())
		fmt.Printf("  %sredis-cli -h %s -p %s\n", password("REDISCLI_AUTH"), host, port)
	}
	if addr := addrOf("ilp"); addr != nil {
		fmt.Printf("  http://%s/write, /api/v2/write (InfluxDB line protocol)\n", addr)
	}
	if metrics != "" {
		fmt.Printf("  http://%s/readyz, /metrics\n", metrics)
	}
}

// shellWord quotes s for a POSIX shell if necessary.
func shellWord(s string) string {
	for _, r := range s {
		switch {
		case r >= 'a' && r <= 'z', r >= 'A' && r <= 'Z', r >= '0' && r <= '9', r == '/', r == '.', r == '-', r == '_':
		default:
			return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
		}
	}
	return s
}
