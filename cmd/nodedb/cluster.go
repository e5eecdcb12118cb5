package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"nodedb.internal/cmd/internal/shell"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/process"
	"nodedb.internal/services/rpc/pki"
	"nodedb.internal/services/rpc/rpcclient"
)

// operator holds the connection and output options of the `nodedb cluster` commands.
type operator struct {
	addr, certs, ca, cert, key string
	timeout                    time.Duration
	json                       bool
}

func clusterCommand() *cobra.Command {
	o := &operator{}
	cmd := &cobra.Command{
		Use:   "cluster",
		Short: "Inspect and operate a cluster",
		Long: "Inspect and operate a cluster through the control interface of any membership process.\n" +
			"Requests that need the metadata leader are forwarded to it.\n\n" +
			"A cluster requires an admin certificate. Pass --certs with a directory that holds ca.crt, admin.crt\n" +
			"and admin.key, as created by `nodedb certs init`, or name the files with --ca, --cert and --key.\n" +
			"Otherwise the connection is unencrypted, which a cluster refuses. You can also set these flags with\n" +
			"environment variables: NODEDB_ADDR, NODEDB_CERTS, NODEDB_CA, NODEDB_CERT, NODEDB_KEY.",
		Example: "  nodedb cluster status --certs deploy/certs\n" +
			"  nodedb cluster nodes --addr localhost:7400 --json\n" +
			"  nodedb cluster transfer-leader --shard 3 --to storage-2\n" +
			"  nodedb cluster drain gateway-1",
	}
	f := cmd.PersistentFlags()
	f.SortFlags = false
	f.StringVar(&o.addr, "addr", envOrDefault("NODEDB_ADDR", "localhost:7400"), "control address of a membership process, host:port")
	f.StringVar(&o.certs, "certs", envOrDefault("NODEDB_CERTS", ""), "directory with ca.crt, admin.crt and admin.key")
	f.StringVar(&o.ca, "ca", envOrDefault("NODEDB_CA", ""), "file with the cluster's CA certificate")
	f.StringVar(&o.cert, "cert", envOrDefault("NODEDB_CERT", ""), "file with the client certificate")
	f.StringVar(&o.key, "key", envOrDefault("NODEDB_KEY", ""), "file with the private key of --cert")
	f.DurationVar(&o.timeout, "timeout", 30*time.Second, "how long to wait for a response")
	f.BoolVar(&o.json, "json", false, "print JSON")

	member := &cobra.Command{Use: "member", Short: "Add or remove members of the metadata group", Example: "  nodedb cluster member add membership-2"}
	member.AddCommand(
		o.newActionCommand("add NODE", "Add a membership process that has joined the cluster to the metadata group as a voter",
			"  nodedb cluster member add membership-2", o.addMember),
		o.newActionCommand("remove NODE", "Remove a process from the metadata group, even if it is the leader",
			"  nodedb cluster member remove membership-3", o.removeMember),
	)
	cmd.AddCommand(
		o.newQueryCommand("status", "Show a summary of the cluster, as seen by the contacted node", o.printStatus),
		o.newQueryCommand("nodes", "List the processes and their liveness", o.printNodes),
		o.newQueryCommand("shards", "List the shards with their replicas and leaders", o.printShards),
		o.newQueryCommand("members", "Show member liveness and voting status, as seen by the contacted node", o.fetchAndPrintMembers),
		o.newQueryCommand("explain", "Diagnose problems in the cluster and suggest fixes", o.explain),
		o.newQueryCommand("check", "Run the recovery check in all processes, and list its findings and repairs", o.runRecoveryCheck),
		member,
		o.newActionCommand("drain NODE", "Make a process transfer its leaderships, finish running requests and exit",
			"  nodedb cluster drain storage-1", o.drain),
		o.newActionCommand("leave NODE", "Remove a permanently stopped process from the node list",
			"  nodedb cluster leave gateway-1", o.leave),
		o.newDecommissionCommand(),
		o.moveReplica(), o.splitShard(),
		o.transferLeader(),
		o.newTokenCommand(),
	)
	return cmd
}

// envOrDefault returns the value of an environment variable, or otherwise if it is empty.
func envOrDefault(name, otherwise string) string {
	if v := os.Getenv(name); v != "" {
		return v
	}
	return otherwise
}

// newQueryCommand returns a subcommand without arguments.
func (o *operator) newQueryCommand(use, short string, f func(context.Context, *cobra.Command, *rpcclient.Control) error) *cobra.Command {
	return &cobra.Command{
		Use: use, Short: short, Args: withUsageExitCode(cobra.NoArgs),
		Example: fmt.Sprintf("  nodedb cluster %s\n  nodedb cluster %s --json", use, use),
		RunE:    func(cmd *cobra.Command, _ []string) error { return o.withControlClient(cmd, f) },
	}
}

// newActionCommand returns a subcommand with one argument, which the second word of use names.
func (o *operator) newActionCommand(use, short, example string, f func(context.Context, *cobra.Command, *rpcclient.Control, string) error) *cobra.Command {
	return &cobra.Command{
		Use: use, Short: short, Example: example,
		Args: withUsageExitCode(func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 {
				_, what, _ := strings.Cut(use, " ")
				return fmt.Errorf("want one %s: %s", what, example[2:])
			}
			return nil
		}),
		RunE: func(cmd *cobra.Command, args []string) error {
			return o.withControlClient(cmd, func(ctx context.Context, cmd *cobra.Command, c *rpcclient.Control) error {
				return f(ctx, cmd, c, args[0])
			})
		},
	}
}

// withControlClient connects to the cluster and calls f with the control client.
func (o *operator) withControlClient(cmd *cobra.Command, f func(context.Context, *cobra.Command, *rpcclient.Control) error) error {
	if _, _, err := net.SplitHostPort(o.addr); err != nil {
		return &process.UsageError{Cause: fmt.Errorf("--addr %q: want host:port", o.addr)}
	}
	creds, err := o.credentials()
	if err != nil {
		return err
	}
	conn, err := rpcclient.DialControl(o.addr, creds)
	if err != nil {
		return err
	}
	defer conn.Close()
	ctx := cmd.Context()
	if ctx == nil {
		ctx = context.Background()
	}
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()
	return o.addAdvice(f(ctx, cmd, rpcclient.NewControl(conn)))
}

func (o *operator) credentials() (credentials.TransportCredentials, error) {
	var creds *pki.Credentials
	var err error
	switch given := o.ca != "" || o.cert != "" || o.key != ""; {
	case given && (o.ca == "" || o.cert == "" || o.key == ""):
		return nil, &process.UsageError{Cause: errors.New("--ca, --cert and --key must be used together: pass all three, or use --certs")}
	case given:
		creds, err = pki.Load(o.cert, o.key, o.ca)
	case o.certs != "":
		creds, err = pki.LoadAdmin(o.certs)
	default:
		return insecure.NewCredentials(), nil
	}
	if err != nil {
		return nil, fmt.Errorf("certificates: %w", err)
	}
	keys := pki.NewKeyring(nil)
	if err := keys.Install(creds); err != nil {
		return nil, fmt.Errorf("certificates: %w", err)
	}
	return credentials.NewTLS(keys.Client(pki.Expect{Roles: []pki.Role{pki.Membership}}, "h2")), nil
}

// addAdvice adds advice to an error from the control interface.
func (o *operator) addAdvice(err error) error {
	if err == nil {
		return nil
	}
	e, ok := dberr.As(err)
	err = remoteError{err}
	switch {
	case ok && (e.Code == dberr.ConnectionFailure || e.Code == dberr.CannotConnectNow):
		return &advised{fmt.Errorf("%s does not answer: %w", o.addr, err),
			"Set --addr to the control address of a membership process. Pass --certs for a cluster, and omit it for a process without certificates."}
	case ok && (e.Code == dberr.InvalidAuthorization || e.Code == dberr.InsufficientPrivilege) && o.certs == "" && o.cert == "":
		return &advised{err, "Pass an admin certificate with --certs DIR."}
	case ok && e.Code == dberr.StatementTimeout:
		return &advised{err, fmt.Sprintf("There was no response within %v. The request may still take effect. Use --timeout to wait longer.", o.timeout)}
	case ok && e.Hint != "":
		return &advised{err, shell.Line(e.Hint)}
	}
	return err
}

func (o *operator) transferLeader() *cobra.Command {
	var shard, to string
	cmd := &cobra.Command{
		Use:   "transfer-leader",
		Short: "Transfer leadership of the metadata group or of a shard",
		Example: "  nodedb cluster transfer-leader\n" +
			"  nodedb cluster transfer-leader --to membership-2\n" +
			"  nodedb cluster transfer-leader --shard 3 --to storage-2",
		Args: withUsageExitCode(cobra.NoArgs),
	}
	cmd.Flags().StringVar(&shard, "shard", "", "ID of the shard (default: the metadata group)")
	cmd.Flags().StringVar(&to, "to", "", "node that should become the leader (default: the most up-to-date replica)")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		id := uint64(0)
		if shard != "" {
			var err error
			if id, err = strconv.ParseUint(shard, 10, 32); err != nil || id == 0 {
				return &process.UsageError{Cause: fmt.Errorf("--shard %q: want a number from 1; nodedb cluster shards lists them", shard)}
			}
		}
		return o.withControlClient(cmd, func(ctx context.Context, cmd *cobra.Command, c *rpcclient.Control) error {
			if err := c.TransferLeader(ctx, uint32(id), to); err != nil {
				return err
			}
			what := "the metadata group"
			if id != 0 {
				what = fmt.Sprintf("shard %d", id)
			}
			return o.printDone(cmd, "leadership of "+what+" was transferred")
		})
	}
	return cmd
}
