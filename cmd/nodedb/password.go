package main

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"nodedb.internal/embedded"
)

// storedPassword returns the password that the first start generated. It reads the file that
// NODEDB_PASSWORD_FILE names, which members may share, and falls back to the data directory.
func storedPassword(dir string) (string, error) {
	if file := os.Getenv("NODEDB_PASSWORD_FILE"); file != "" {
		if b, err := os.ReadFile(file); !errors.Is(err, os.ErrNotExist) {
			return strings.TrimSpace(string(b)), err
		}
	}
	return embedded.Password(dir)
}

func passwordCommand() *cobra.Command {
	dir := dataDir()
	cmd := &cobra.Command{
		Use:     "password",
		Short:   "Print the superuser password that the first start generated",
		Example: "  PGPASSWORD=$(nodedb password) psql -h 127.0.0.1 -p 6432 -U nodedb nodedb",
		Args:    withUsageExitCode(cobra.NoArgs),
	}
	cmd.Flags().StringVar(&dir, "data", dir, "data directory")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		p, err := storedPassword(dir)
		if errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("%s has no password file: the server was never started, or its password was set with NODEDB_PASSWORD", dir)
		}
		if err != nil {
			return err
		}
		_, err = fmt.Fprintln(cmd.OutOrStdout(), p)
		return err
	}
	return cmd
}
