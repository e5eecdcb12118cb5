package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/spf13/cobra"

	"nodedb.internal/cmd/internal/archive"
	"nodedb.internal/cmd/internal/shell"
	"nodedb.internal/services/base/dberr"
)

const (
	locationHelp = "Backups are stored in a directory or in a bucket (s3://bucket/prefix). S3 credentials come from\n" +
		"AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Use --endpoint for a service other than Amazon S3.\n\n"
	connectionHelp = "The command connects in the same way as `nodedb sql`. The user must be a superuser."
)

func backupCommand() *cobra.Command {
	var from target
	var endpoint string
	cmd := &cobra.Command{
		Use:   "backup DIR|s3://BUCKET/PREFIX",
		Short: "Write a point-in-time backup while the database stays online",
		Long: "Write a point-in-time backup of all data, the schema and the users. Clients can keep writing.\n\n" +
			"To resume an interrupted backup, run the command again. Later backups to the same location write\n" +
			"only what has changed, and each of them can be restored.\n\n" + locationHelp + connectionHelp,
		Example: "  nodedb backup /mnt/backups\n" +
			"  nodedb backup s3://backups/prod --url postgres://nodedb:secret@db.example:6432/nodedb\n" +
			"  nodedb backup list /mnt/backups\n" +
			"  nodedb backup check /mnt/backups",
		Args: withUsageExitCode(requireOneLocation),
	}
	from.registerFlags(cmd.Flags())
	cmd.PersistentFlags().StringVar(&endpoint, "endpoint", "", "URL of the S3-compatible service that hosts the bucket")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return from.withServer(cmd, func(ctx context.Context, s *archive.Server) error {
			store, err := archive.Open(args[0], endpoint)
			if err != nil {
				return err
			}
			m, err := archive.Backup(ctx, store, s, progressPrinter(cmd.ErrOrStderr()))
			if err != nil {
				return err
			}
			rows, bytes := m.Size()
			fmt.Fprintf(cmd.OutOrStdout(), "Backup %s has %d tables, %d rows, %s.\n", m.Name(), len(m.Tables), rows, formatBytes(bytes))
			return nil
		})
	}
	cmd.AddCommand(&cobra.Command{
		Use: "list DIR|s3://BUCKET/PREFIX", Short: "List the backups in a location, oldest first",
		Example: "  nodedb backup list /mnt/backups", Args: withUsageExitCode(requireOneLocation),
		RunE: func(cmd *cobra.Command, args []string) error {
			store, err := archive.Open(args[0], endpoint)
			if err != nil {
				return err
			}
			names, err := archive.List(cmd.Context(), store)
			for _, n := range names {
				fmt.Fprintln(cmd.OutOrStdout(), n)
			}
			if err == nil && len(names) == 0 {
				fmt.Fprintln(cmd.ErrOrStderr(), noBackupError(args[0]))
			}
			return err
		},
	})
	cmd.AddCommand(backupCheckCommand(&endpoint))
	return cmd
}

func backupCheckCommand(endpoint *string) *cobra.Command {
	var name string
	cmd := &cobra.Command{
		Use: "check DIR|s3://BUCKET/PREFIX", Short: "Verify backups without restoring them",
		Long: "Read every file that a restore would read and verify its checksum. The command needs no database\n" +
			"and changes nothing. It exits with code 3 if a file is corrupt or missing.",
		Example: "  nodedb backup check /mnt/backups\n" +
			"  nodedb backup check s3://backups/prod --name 2026-05-06T07-08-09.123456Z",
		Args: withUsageExitCode(requireOneLocation),
	}
	cmd.Flags().StringVar(&name, "name", "", "name of the `BACKUP` to verify (default: all)")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		ctx, stop := interruptibleContext(cmd)
		defer stop()
		store, err := archive.Open(args[0], *endpoint)
		if err != nil {
			return err
		}
		names := []string{name}
		if name == "" {
			if names, err = archive.List(ctx, store); err != nil {
				return err
			} else if len(names) == 0 {
				return noBackupError(args[0])
			}
		}
		damage, err := archive.Check(ctx, store, names, progressPrinter(cmd.ErrOrStderr()))
		if ctx.Err() != nil {
			return errors.New("interrupted")
		} else if err != nil {
			return err
		}
		spoiled := map[string]bool{}
		for _, d := range damage {
			of := "backup " + strings.Join(d.Backups, ", ")
			if len(d.Tables) > 0 {
				of = "table " + strings.Join(d.Tables, ", ") + " in " + of
			}
			fmt.Fprintf(cmd.OutOrStdout(), "%s (%s)\n", shell.Line(d.Err.Error()), shell.Line(of))
			for _, b := range d.Backups {
				spoiled[b] = true
			}
		}
		for _, n := range names {
			if !spoiled[n] {
				fmt.Fprintf(cmd.OutOrStdout(), "Backup %s is whole.\n", n)
			}
		}
		if len(damage) > 0 {
			return damaged{len(damage)}
		}
		return nil
	}
	return cmd
}

// interruptibleContext returns a context that SIGINT and SIGTERM cancel, so that the command can stop
// cleanly.
func interruptibleContext(cmd *cobra.Command) (context.Context, context.CancelFunc) {
	ctx := cmd.Context()
	if ctx == nil {
		ctx = context.Background()
	}
	return signal.NotifyContext(ctx, syscall.SIGINT, syscall.SIGTERM)
}

// requireOneLocation requires exactly one argument, the backup location. It rejects an empty argument, which
// would mean the current directory.
func requireOneLocation(_ *cobra.Command, args []string) error {
	if len(args) != 1 || args[0] == "" {
		return errors.New("want one location for backups: a directory, or s3://BUCKET/PREFIX")
	}
	return nil
}

// noBackupError returns the error for a location that holds no backup.
func noBackupError(place string) error {
	return &advised{fmt.Errorf("there is no backup in %s", place), "An interrupted backup does not count. Run `nodedb backup` again to finish it."}
}

func restoreCommand() *cobra.Command {
	var to target
	var endpoint, name string
	cmd := &cobra.Command{
		Use:   "restore DIR|s3://BUCKET/PREFIX",
		Short: "Restore a backup into an empty cluster",
		Long: "Restore a backup into a cluster of any size that has no tables. To resume an interrupted restore,\n" +
			"run the command again. Afterwards, users have the passwords that they had at the time of the backup.\n\n" +
			locationHelp + connectionHelp,
		Example: "  nodedb restore /mnt/backups\n" +
			"  nodedb restore /mnt/backups --name 2026-05-06T07-08-09.123456Z",
		Args: withUsageExitCode(requireOneLocation),
	}
	to.registerFlags(cmd.Flags())
	cmd.Flags().StringVar(&endpoint, "endpoint", "", "URL of the S3-compatible service that hosts the bucket")
	cmd.Flags().StringVar(&name, "name", "", "name of the `BACKUP` to restore (default: the newest)")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return to.withServer(cmd, func(ctx context.Context, s *archive.Server) error {
			store, err := archive.Open(args[0], endpoint)
			if err != nil {
				return err
			}
			m, err := archive.Load(ctx, store, name)
			if errors.Is(err, archive.ErrNone) {
				return noBackupError(args[0])
			} else if err != nil {
				return err
			}
			if err := archive.Restore(ctx, store, m, s, progressPrinter(cmd.ErrOrStderr())); err != nil {
				return err
			}
			rows, _ := m.Size()
			fmt.Fprintf(cmd.OutOrStdout(), "Backup %s is restored: %d tables, %d rows. Users now have their passwords from the time of the backup.\n", m.Name(), len(m.Tables), rows)
			return nil
		})
	}
	return cmd
}

// withServer connects to the database, calls f, and adds advice to any error.
func (t *target) withServer(cmd *cobra.Command, f func(context.Context, *archive.Server) error) error {
	ctx, stop := interruptibleContext(cmd)
	defer stop()
	s, err := archive.Connect(ctx, t.dsn())
	if err != nil {
		return adviseConnect(err, t.dir)
	}
	defer s.Close()
	if err = f(ctx, s); err == nil || errors.As(err, new(*advised)) {
		return err
	}
	hint := ""
	var server *pgconn.PgError
	if e, ok := dberr.As(err); ok {
		hint = e.Hint
	} else if errors.As(err, &server) {
		hint = server.Hint
	}
	switch {
	case ctx.Err() != nil:
		return &advised{errors.New("interrupted"), "Run the same command again to resume."}
	case hint != "":
		return &advised{remoteError{err}, shell.Line(hint)}
	}
	return remoteError{err}
}

// progressPrinter returns a callback that periodically prints the progress.
func progressPrinter(out io.Writer) func(archive.Progress) {
	const every = 5 * time.Second
	last := time.Now()
	return func(p archive.Progress) {
		if p.Warning != "" {
			fmt.Fprintf(out, "Warning: %s\n", shell.Line(p.Warning))
		} else if time.Since(last) >= every {
			last = time.Now()
			fmt.Fprintf(out, "%d rows, %s; table %s\n", p.Rows, formatBytes(p.Bytes), shell.Line(p.Table))
		}
	}
}

func formatBytes(bytes int64) string {
	for _, unit := range []string{"bytes", "KiB", "MiB"} {
		if bytes < 10<<10 {
			return fmt.Sprintf("%d %s", bytes, unit)
		}
		bytes >>= 10
	}
	return fmt.Sprintf("%d GiB", bytes)
}
