package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/mattn/go-isatty"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"nodedb.internal/cmd/internal/shell"
	"nodedb.internal/embedded"
	"nodedb.internal/services/process"
)

// target identifies the database that a command connects to.
type target struct{ url, host, dir string }

func (t *target) registerFlags(f *pflag.FlagSet) {
	f.StringVar(&t.url, "url", "", "PostgreSQL connection URL or keyword/value string")
	f.StringVar(&t.host, "addr", "127.0.0.1:6432", "server address as host:port; ignored with --url")
	f.StringVar(&t.dir, "data", dataDir(), "data directory that contains the password file; ignored with --url")
}

func (t *target) dsn() string {
	if t.url != "" {
		return t.url
	}
	return embedded.DSN(t.host, findPassword(t.dir))
}

func sqlCommand() *cobra.Command {
	var (
		to           target
		output, file string
		commands     []string
	)
	cmd := &cobra.Command{
		Use:   "sql",
		Short: "Run SQL interactively, or from -c TEXT, -f FILE or standard input",
		Long: "Run SQL statements and print their results.\n\n" +
			"Without --url, the command connects to 127.0.0.1:6432 as user nodedb. It takes the password\n" +
			"from PGPASSWORD or NODEDB_PASSWORD, or else from the data directory.",
		Example: "  nodedb sql\n" +
			"  nodedb sql -c 'SELECT 1' -o json\n" +
			"  nodedb sql -f schema.sql\n" +
			"  nodedb sql --url postgres://nodedb:secret@db.example:6432/nodedb",
		Args: withUsageExitCode(cobra.NoArgs),
	}
	cmd.Flags().StringArrayVarP(&commands, "command", "c", nil, "run the given SQL and exit; may be repeated")
	cmd.Flags().StringVarP(&file, "file", "f", "", "run the statements in a file and exit; - means standard input")
	cmd.Flags().StringVarP(&output, "output", "o", "aligned", "output format: aligned, csv or json")
	to.registerFlags(cmd.Flags())
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		format, err := shell.ParseFormat(output)
		if err != nil {
			return &process.UsageError{Cause: err}
		}
		ctx := cmd.Context()
		if ctx == nil {
			ctx = context.Background()
		}
		sh, err := shell.Connect(ctx, to.dsn(), format, cmd.OutOrStdout(), cmd.ErrOrStderr())
		if err != nil {
			return adviseConnect(err, to.dir)
		}
		defer sh.Close(ctx)
		if err := runSQL(ctx, sh, commands, file); err != nil {
			sh.Report(err)
			return silentError{err}
		}
		return nil
	}
	return cmd
}

func runSQL(ctx context.Context, sh *shell.Shell, commands []string, file string) error {
	for _, text := range commands {
		if err := sh.Exec(ctx, text); err != nil {
			return err
		}
	}
	switch {
	case file == "-":
		return sh.Run(ctx, os.Stdin)
	case file != "":
		f, err := os.Open(file)
		if err != nil {
			return err
		}
		defer f.Close()
		return sh.Run(ctx, f)
	case len(commands) > 0:
		return nil
	case isatty.IsTerminal(os.Stdin.Fd()):
		fmt.Fprintln(os.Stdout, `\? for help, \q to quit.`)
		return sh.Interactive(ctx)
	}
	return sh.Run(ctx, io.Reader(os.Stdin))
}

// findPassword returns the password of the user nodedb, or "" if it cannot be found.
func findPassword(dir string) string {
	for _, name := range []string{"PGPASSWORD", "NODEDB_PASSWORD"} {
		if p := os.Getenv(name); p != "" {
			return p
		}
	}
	p, err := storedPassword(dir)
	if err != nil {
		return ""
	}
	return strings.TrimSpace(p)
}
