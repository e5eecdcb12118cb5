package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/spf13/cobra"

	"nodedb.internal/services/auth/audit"
	"nodedb.internal/services/process"
)

func auditCommand() *cobra.Command {
	var to target
	var kept string
	verify := &cobra.Command{
		Use:   "verify",
		Short: "Verify the audit log's hash chain and print its head",
		Long: "Fetch the audit log as a superuser, verify its hash chain locally, and print the chain's head.\n" +
			"The command exits with code 3 if an entry was changed, removed or inserted.\n\n" +
			"Anyone who can write the server's files can forge a whole new chain. To detect that, store the\n" +
			"head elsewhere and pass it with --head next time. The log must then continue from that entry.",
		Example: "  nodedb audit verify >head\n  nodedb audit verify --head \"$(cat head)\"",
		Args:    withUsageExitCode(cobra.NoArgs),
	}
	verify.Flags().StringVar(&kept, "head", "", "head printed by an earlier run, as NUMBER:HASH")
	to.registerFlags(verify.Flags())
	verify.RunE = func(cmd *cobra.Command, _ []string) (err error) {
		var earlier audit.Head
		if cmd.Flags().Changed("head") {
			if earlier, err = audit.ParseHead(kept); err != nil {
				return &process.UsageError{Cause: err}
			}
		}
		log, err := fetchAuditLog(cmd.Context(), to)
		if err != nil {
			return err
		}
		head, err := audit.Verify(log, earlier)
		if err != nil {
			return err
		}
		fmt.Fprintf(cmd.ErrOrStderr(), "the audit log is sound: %d entries\n", len(log))
		_, err = fmt.Fprintln(cmd.OutOrStdout(), head)
		return err
	}
	cmd := &cobra.Command{Use: "audit", Short: "Verify the audit log", Example: "  nodedb audit verify"}
	cmd.AddCommand(verify)
	return cmd
}

func fetchAuditLog(ctx context.Context, from target) (log []*audit.Entry, err error) {
	conn, err := pgconn.Connect(ctx, from.dsn())
	if err != nil {
		return nil, adviseConnect(err, from.dir)
	}
	defer conn.Close(ctx)
	res := conn.ExecParams(ctx, "SHOW AUDIT CHAIN", nil, nil, nil, nil).Read()
	if res.Err != nil {
		return nil, remoteError{res.Err}
	}
	for _, row := range res.Rows {
		if len(row) != 5 {
			return nil, errors.New("the server's response is not an audit log")
		}
		number, bad := strconv.ParseUint(string(row[0]), 10, 64)
		first, worse := strconv.ParseUint(string(row[1]), 10, 64)
		if err := errors.Join(bad, worse); err != nil {
			return nil, fmt.Errorf("the server's response is not an audit log: %w", err)
		}
		log = append(log, &audit.Entry{Number: number, First: first, Text: string(row[2]), Previous: string(row[3]), Hash: string(row[4])})
	}
	return log, nil
}
