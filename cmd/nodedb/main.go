// Command nodedb is the NodeDB server and its command-line tools.
//
//	nodedb start      run all services in one process
//	nodedb sql        run SQL statements, interactively or from a file
//	nodedb password   print the password that the first start generated
//	nodedb backup     write a point-in-time backup to a directory or a bucket
//	nodedb restore    restore a backup into an empty cluster
//	nodedb import     copy the keys of a running Redis server
//	nodedb bench      write generated data and measure the rate
//	nodedb cluster    inspect and operate a cluster
//	nodedb audit      verify that the audit log is unmodified
//	nodedb certs      create and show the cluster's certificates
//	nodedb health     check whether a process is ready
//	nodedb log check  check a data directory for corrupt or missing files
//	nodedb swim-sim   simulate the failure detector
//	nodedb version    print the version
//
// To run the services as separate processes, use nodedb membership-svc, storage-svc, gateway-svc
// and frontend-svc.
package main

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"nodedb.internal/services/base/config"
	"nodedb.internal/services/process"
)

func main() {
	err := adviseUsage(newRootCommand().Execute())
	var silent silentError
	if errors.As(err, &silent) { // The error has already been printed.
		os.Exit(process.ExitCode(err))
	}
	process.Exit("nodedb", err)
}

// defaultDir is the default data directory of `start` and of the other commands.
const defaultDir = "./nodedb-data"

// dataDir returns the default data directory for commands that do not start a server. Like the
// server, they honor NODEDB_DATA.
func dataDir() string {
	if dir := os.Getenv("NODEDB_DATA"); dir != "" {
		return dir
	}
	return defaultDir
}

func newRootCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "nodedb",
		Short:   "NodeDB: a distributed database for tables, documents, Redis keys and time series",
		Version: versionLine(),
		Example: "  nodedb start                          # data in ./nodedb-data, psql on 127.0.0.1:6432\n" +
			"  nodedb sql -c 'SELECT 1'\n" +
			"  nodedb log check ./nodedb-data",
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	cmd.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return &process.UsageError{Cause: err} })
	cmd.SetVersionTemplate("{{.Version}}\n")
	cmd.CompletionOptions.HiddenDefaultCmd = true
	cmd.AddGroup(&cobra.Group{ID: "services", Title: "Cluster services:"})
	cmd.AddCommand(startCommand(), sqlCommand(), passwordCommand(), backupCommand(), restoreCommand(), importCommand(), benchCommand(), clusterCommand(), auditCommand(), certsCommand(), healthCommand(), logCommand(), swimSimCommand(), versionCommand())
	cmd.AddCommand(serviceCommands()...)
	rejectUnknownSubcommands(cmd)
	cmd.PersistentPreRun = func(cmd *cobra.Command, _ []string) { warnOfVariables(cmd.ErrOrStderr(), cmd.Root(), os.Environ()) }
	return cmd
}

// rejectUnknownSubcommands makes commands that only group subcommands reject an unknown subcommand. By
// default, cobra would print the help and exit successfully.
func rejectUnknownSubcommands(cmd *cobra.Command) {
	for _, sub := range cmd.Commands() {
		rejectUnknownSubcommands(sub)
		if !sub.HasSubCommands() || sub.Runnable() {
			continue
		}
		sub.RunE = func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return cmd.Help()
			}
			var names []string
			for _, c := range cmd.Commands() {
				names = append(names, c.Name())
			}
			err := fmt.Errorf("%q is not a subcommand of %s", args[0], cmd.CommandPath())
			if near := config.Nearest(args[0], names); near != "" {
				err = fmt.Errorf("%w (did you mean %q?)", err, near)
			}
			return &process.UsageError{Cause: &advised{err, fmt.Sprintf("`%s --help` lists the commands.", cmd.CommandPath())}}
		}
	}
}

// silentError ends the process with the exit code of its cause, without printing a message.
type silentError struct{ cause error }

func (e silentError) Error() string { return e.cause.Error() }

// Unwrap returns the cause.
func (e silentError) Unwrap() error { return e.cause }

// withUsageExitCode wraps an argument validator, so that its errors exit with the code for usage errors.
func withUsageExitCode(check cobra.PositionalArgs) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if err := check(cmd, args); err != nil {
			return &process.UsageError{Cause: err}
		}
		return nil
	}
}
