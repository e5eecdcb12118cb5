// Command nodedb runs the database, and talks to it.
//
//	nodedb start       all services in one process
//	nodedb sql         a shell for statements
//	nodedb password    the password that the first start made up
//	nodedb backup      all data as it is at one moment, to a directory or a bucket
//	nodedb restore     a backup into an empty cluster
//	nodedb import      the keys of a running Redis
//	nodedb bench       generated data, and how fast a server takes it
//	nodedb cluster     what a cluster is doing, and how it is operated
//	nodedb audit       whether the audit log is as it was written
//	nodedb certs       certificates with which processes trust each other
//	nodedb health      whether a process is ready
//	nodedb log check   what is in the logs, and what is damaged or missing
//	nodedb swim-sim    simulations of the failure detector
//	nodedb version
//
// The services of a cluster run as nodedb membership-svc, storage-svc,
// gateway-svc and frontend-svc.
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
	err := adviseUsage(root().Execute())
	var silent silentError
	if errors.As(err, &silent) { // it has been reported already
		os.Exit(process.ExitCode(err))
	}
	process.Exit("nodedb", err)
}

// defaultDir is where `start` keeps its data, and where the other commands look.
const defaultDir = "./nodedb-data"

// dataDir is where commands look that do not start anything: NODEDB_DATA says it
// to them too.
func dataDir() string {
	if dir := os.Getenv("NODEDB_DATA"); dir != "" {
		return dir
	}
	return defaultDir
}

func root() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "nodedb",
		Short:   "NodeDB: a distributed database for PostgreSQL and Redis clients",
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
	cmd.AddGroup(&cobra.Group{ID: "services", Title: "Processes of a cluster:"})
	cmd.AddCommand(startCommand(), sqlCommand(), passwordCommand(), backupCommand(), restoreCommand(), importCommand(), benchCommand(), clusterCommand(), auditCommand(), certsCommand(), healthCommand(), logCommand(), swimSimCommand(), versionCommand())
	cmd.AddCommand(serviceCommands()...)
	refuseStrangers(cmd)
	cmd.PersistentPreRun = func(cmd *cobra.Command, _ []string) { warnOfVariables(cmd.ErrOrStderr(), cmd.Root(), os.Environ()) }
	return cmd
}

// refuseStrangers has commands that are only a name for others refuse words that are none
// of these: cobra would show the help, and call it a success.
func refuseStrangers(cmd *cobra.Command) {
	for _, sub := range cmd.Commands() {
		refuseStrangers(sub)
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
			err := fmt.Errorf("%q is no command of %s", args[0], cmd.CommandPath())
			if near := config.Nearest(args[0], names); near != "" {
				err = fmt.Errorf("%w (did you mean %q?)", err, near)
			}
			return &process.UsageError{Cause: &advised{err, fmt.Sprintf("`%s --help` lists the commands.", cmd.CommandPath())}}
		}
	}
}

// silentError ends the process with the exit code of its cause and says nothing.
type silentError struct{ cause error }

func (e silentError) Error() string { return e.cause.Error() }

// Unwrap returns the cause.
func (e silentError) Unwrap() error { return e.cause }

// usage wraps a check of arguments, so that its error ends with the exit code of
// usage errors.
func usage(check cobra.PositionalArgs) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if err := check(cmd, args); err != nil {
			return &process.UsageError{Cause: err}
		}
		return nil
	}
}
