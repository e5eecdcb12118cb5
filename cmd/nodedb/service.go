package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"nodedb.internal/frontend-svc/frontend"
	"nodedb.internal/gateway-svc/gateway"
	"nodedb.internal/membership-svc/membership"
	"nodedb.internal/services/process"
	"nodedb.internal/services/rpc/pki"
	"nodedb.internal/storage-svc/storage"
)

// serviceCommands returns the commands that each run one service of a cluster.
func serviceCommands() []*cobra.Command {
	return []*cobra.Command{
		serviceCommand(pki.Membership, "manages the catalog, the node list and timestamps",
			membership.New(membership.Config{}),
			"  nodedb membership-svc --node membership-1 --certs ./certs --data /var/lib/nodedb\n"+
				"  nodedb membership-svc --node membership-2 --certs ./certs --join membership-1:7400"),
		serviceCommand(pki.Storage, "stores the shards", storage.New(storage.DefaultConfig()),
			"  nodedb storage-svc --join membership-1:7400 --certs ./certs --data /var/lib/nodedb"),
		serviceCommand(pki.Gateway, "plans queries and coordinates transactions", gateway.New(),
			"  nodedb gateway-svc --join membership-1:7400 --certs ./certs --data /var/lib/nodedb"),
		serviceCommand(pki.Frontend, "accepts client connections", frontend.New(),
			"  nodedb frontend-svc --join membership-1:7400 --certs ./certs --pg-addr :6432"),
	}
}

func serviceCommand(role pki.Role, what string, s process.Service, example string) *cobra.Command {
	settings := process.MemberSettings(role)
	cmd := process.Command(process.Spec{
		Name: s.Name(), Use: s.Name(), Settings: &settings, Example: example,
		Short: fmt.Sprintf("Run the service that %s", what),
		Long: fmt.Sprintf("Run the service that %s.\n\n", what) +
			"Processes find each other through membership processes (--join) and authenticate each other\n" +
			"with certificates; see nodedb certs. Every setting is also an environment variable (--log-level\n" +
			"is NODEDB_LOG_LEVEL) and a key of the file that --config names.",
		Ready: func(_ context.Context, p *process.Process) error {
			fmt.Printf("%s %s is ready.\n", s.Name(), p.Identity().Node)
			return nil
		},
	}, s)
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error { return adviseDamage(run(cmd, args), settings.DataDir) }
	groupFlagsInHelp(cmd)
	cmd.GroupID = "services"
	return cmd
}
