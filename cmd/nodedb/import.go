package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"nodedb.internal/cmd/internal/redisimport"
	"nodedb.internal/cmd/internal/shell"
	"nodedb.internal/services/process"
)

func importCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "import", Short: "Import data from another database",
		// The error does not quote an unexpected argument, which may be an address with a password.
		Args: withUsageExitCode(func(_ *cobra.Command, args []string) error {
			if len(args) > 0 {
				return errors.New("want `nodedb import redis ADDRESS`")
			}
			return nil
		}),
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(importRedisCommand())
	return cmd
}

func importRedisCommand() *cobra.Command {
	var to, dir string
	var database uint
	var allowPartial, allowStale bool
	cmd := &cobra.Command{
		Use:   "redis ADDRESS",
		Short: "Copy the keys of a running Redis server, with their TTLs",
		Long: "Copy the keys of a running Redis server, with their TTLs. Existing keys are replaced, so you can\n" +
			"repeat the import. Keys that cannot be copied are listed, and the exit code is then 1.\n\n" +
			"A Sentinel, and a replica that is not connected to its master, are refused. For a Redis Cluster,\n" +
			"import each master with --allow-partial.\n\n" +
			"An address is HOST:PORT, or redis://USER:PASSWORD@HOST:PORT/DATABASE; rediss:// is TLS.\n" +
			"If an address has no password, the Redis password comes from REDISCLI_AUTH, and the command logs in\n" +
			"to NodeDB as user nodedb with the password that `nodedb sql` would use.",
		Example: "  nodedb import redis 127.0.0.1:6379\n" +
			"  nodedb import redis rediss://reader:secret@cache.example --db 2 --to redis://app:secret@db.example/sessions",
		Args: withUsageExitCode(func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return errors.New("want one ADDRESS, that of the Redis server; pass NodeDB's address with --to")
			}
			return nil
		}),
	}
	cmd.Flags().StringVar(&to, "to", "127.0.0.1:6381", "`ADDRESS` of NodeDB's Redis listener")
	cmd.Flags().UintVar(&database, "db", 0, "the `NUMBER` of the one database to copy (default: all)")
	cmd.Flags().StringVar(&dir, "data", dataDir(), "data directory that contains NodeDB's password file")
	cmd.Flags().BoolVar(&allowPartial, "allow-partial", false, "exit with code 0 after copying one master of a Redis Cluster")
	cmd.Flags().BoolVar(&allowStale, "allow-stale", false, "copy from a replica even if it is not connected to its master")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		cfg, err := importConfig(args[0], to, dir)
		if err != nil {
			return &process.UsageError{Cause: err}
		}
		if cmd.Flags().Changed("db") {
			cfg.From.Database = strconv.FormatUint(uint64(database), 10)
		}
		cfg.AllowStale = allowStale
		return importRedis(cmd, cfg, allowPartial)
	}
	return cmd
}

func importConfig(from, to, dir string) (cfg redisimport.Config, err error) {
	if cfg.From, err = redisimport.ParseServer(from, 6379); err != nil {
		return cfg, fmt.Errorf("the address of Redis: %w", err)
	}
	if cfg.To, err = redisimport.ParseServer(to, 6381); err != nil {
		return cfg, fmt.Errorf("--to: %w", err)
	}
	cfg.From.Password = cmp.Or(cfg.From.Password, os.Getenv("REDISCLI_AUTH"))
	if cfg.To.Password == "" {
		cfg.To.Password = findPassword(dir)
	}
	return cfg, nil
}

func importRedis(cmd *cobra.Command, cfg redisimport.Config, allowPartial bool) error {
	ctx, stop := interruptibleContext(cmd)
	defer stop()
	cfg.Progress = importProgress(cmd.ErrOrStderr())
	cfg.Failed = func(database, key string, why error) {
		fmt.Fprintf(cmd.ErrOrStderr(), "not copied: key %.200q of database %s: %s\n", key, shell.Line(database), shell.Line(why.Error()))
	}
	cfg.Warn = func(message string) { fmt.Fprintln(cmd.ErrOrStderr(), "warning:", shell.Line(message)) }
	counts, err := redisimport.Run(ctx, cfg)
	part, isPartial := errors.AsType[*redisimport.PartialError](err)
	switch {
	case ctx.Err() != nil:
		return &advised{errors.New("interrupted"), "Run the same command again. It replaces the keys that were already copied."}
	case errors.Is(err, redisimport.ErrStale):
		return &advised{remoteError{err}, "Import the master, wait until the replica has synchronized, or pass --allow-stale."}
	case err != nil && !isPartial:
		return remoteError{err}
	}
	fmt.Fprintf(cmd.OutOrStdout(), "Copied %d keys of %d databases, %s; %d were gone before they were read.\n",
		counts.Keys, counts.Databases, formatBytes(counts.Bytes), counts.Vanished)
	if isPartial && (allowPartial || counts.Failed > 0) {
		cfg.Warn(part.Error())
	}
	switch {
	case counts.Failed > 0:
		return fmt.Errorf("%d keys could not be copied", counts.Failed)
	case isPartial && !allowPartial:
		return &advised{remoteError{part}, "Import each master, and pass --allow-partial to accept that each has only a part."}
	}
	return nil
}

// importProgressEvery is the minimum time between two progress lines.
var importProgressEvery = 5 * time.Second

// importProgress returns a callback that periodically prints the progress.
func importProgress(out io.Writer) func(string, redisimport.Counts) {
	last := time.Now()
	return func(database string, so redisimport.Counts) {
		if time.Since(last) >= importProgressEvery {
			last = time.Now()
			fmt.Fprintf(out, "%d keys, %s; database %s\n", so.Keys, formatBytes(so.Bytes), shell.Line(database))
		}
	}
}
