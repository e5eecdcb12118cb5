package main

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"nodedb.internal/services/base/config"
	"nodedb.internal/services/process"
	"nodedb.internal/services/rpc/pki"
)

func certsCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "certs",
		Short: "Create and show the certificates that authenticate a cluster's processes",
		Args:  withUsageExitCode(cobra.NoArgs),
	}
	cmd.AddCommand(certsInitCommand(), certsAdminCommand(), certsTokenCommand(), certsShowCommand())
	return cmd
}

// defaultCerts is the default directory for a cluster's certificates.
const defaultCerts = "certs"

func certsInitCommand() *cobra.Command {
	dir, cluster := defaultCerts, "nodedb"
	var names []string
	var ifMissing bool
	var deal string
	cmd := &cobra.Command{
		Use:   "init",
		Short: "Create a cluster's CA, join token and admin certificate",
		Long: "Create a directory with a cluster's CA (ca.crt, ca.key), join token (join-token) and admin\n" +
			"certificate (admin.crt, admin.key). Membership processes need the CA files and join-token. Other\n" +
			"processes need join-token until they have joined. Tools need ca.crt and the admin files.\n\n" +
			"Existing files are never overwritten. They cause an error unless you pass --if-missing.",
		Example: "  nodedb certs init --out certs\n" +
			"  nodedb certs init --out certs --cluster prod --san db.example.com,10.0.0.7\n" +
			"  grpcurl -cacert certs/ca.crt -cert certs/admin.crt -key certs/admin.key localhost:7400 list",
		Args: withUsageExitCode(cobra.NoArgs),
	}
	cmd.Flags().StringVar(&dir, "out", dir, "directory to create")
	cmd.Flags().StringVar(&cluster, "cluster", cluster, "name of the cluster: a-z, 0-9, '-', '_'")
	cmd.Flags().StringSliceVar(&names, "san", nil, "DNS names and IP addresses to include in every process's certificate, in addition to localhost and its own")
	cmd.Flags().BoolVar(&ifMissing, "if-missing", false, "do nothing if the directory is already complete")
	cmd.Flags().StringVar(&deal, "distribute", "", "also copy the files that each role needs into the subdirectories membership, storage, gateway and frontend of this directory")
	config.AliasFlag(cmd.Flags(), "deal", "distribute")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		all, err := pki.ParseNames(names...)
		if err != nil {
			return &process.UsageError{Cause: fmt.Errorf("--san: %w", err)}
		}
		wrote := true
		if ifMissing {
			wrote, err = pki.EnsureFiles(dir, cluster, all, time.Now())
		} else {
			err = pki.InitFiles(dir, cluster, all, time.Now())
		}
		if err == nil && deal != "" {
			err = pki.Distribute(dir, deal)
		}
		switch {
		case errors.Is(err, pki.ErrExists):
			return fmt.Errorf("%w; choose another --out, or pass --if-missing", err)
		case err != nil:
			return fmt.Errorf("certificates: %w", err)
		case !wrote:
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s is complete: nothing to do.\n", dir)
		default:
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s holds the certificates of cluster %s.\nKeep ca.key and join-token secret; back up ca.key.\n", dir, cluster)
		}
		return err
	}
	return cmd
}

func certsAdminCommand() *cobra.Command {
	dir, name := defaultCerts, "admin"
	cmd := &cobra.Command{
		Use:   "admin",
		Short: "Create or renew an admin certificate",
		Long: "Create a certificate for a person or a tool, signed by the cluster's CA. The files NAME.crt and\n" +
			"NAME.key are written to --certs. If NAME.key already exists, the certificate is renewed.",
		Example: "  nodedb certs admin --certs certs --name alice",
		Args:    withUsageExitCode(cobra.NoArgs),
	}
	cmd.Flags().StringVar(&dir, "certs", dir, "the cluster's certificate directory, which must contain ca.key")
	cmd.Flags().StringVar(&name, "name", name, "name of the person or tool that the certificate identifies")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := pki.ValidateName(name); err != nil {
			return &process.UsageError{Cause: fmt.Errorf("--name: %w", err)}
		}
		until, err := pki.IssueAdmin(dir, name, time.Now())
		if err != nil {
			return fmt.Errorf("issue admin certificate: %w", err)
		}
		_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s is valid until %s.\n", filepath.Join(dir, name+".crt"), until.UTC().Format(time.DateOnly))
		return err
	}
	return cmd
}

func certsTokenCommand() *cobra.Command {
	dir := defaultCerts
	var roles []string
	cmd := &cobra.Command{
		Use:   "token",
		Short: "Generate an additional join token",
		Long: "Print a new join token, which becomes valid when you add it to the file join-token. The file\n" +
			"can hold several tokens, one per line. Membership processes reload it when it changes.",
		Example: "  nodedb certs token --certs certs >>certs/join-token",
		Args:    withUsageExitCode(cobra.NoArgs),
	}
	cmd.Flags().StringVar(&dir, "certs", dir, "the cluster's certificate directory, which must contain ca.key")
	cmd.Flags().StringSliceVar(&roles, "for", nil, tokenRoles)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		f, err := pki.LoadFiles(dir)
		if err != nil {
			return fmt.Errorf("join token: %w", err)
		}
		token, err := pki.NewToken(f.CA).For(roles...)
		if err != nil {
			return &process.UsageError{Cause: fmt.Errorf("--for: %w", err)}
		}
		_, err = fmt.Fprintln(cmd.OutOrStdout(), token.Text())
		return err
	}
	return cmd
}

func certsShowCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "show [DIR]",
		Short: "Show the owners and expiry dates of the certificates in a directory",
		Long: "Show all certificates (*.crt) and join tokens in a directory. DIR is a cluster's certificate\n" +
			"directory, or the subdirectory certs in the data directory of a process.",
		Example: "  nodedb certs show certs\n" +
			"  nodedb certs show /var/lib/nodedb/certs",
		Args: withUsageExitCode(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			dir := defaultCerts
			if len(args) > 0 {
				dir = args[0]
			}
			return showCerts(cmd.OutOrStdout(), dir, time.Now())
		},
	}
}

func showCerts(w io.Writer, dir string, now time.Time) error {
	files, err := filepath.Glob(filepath.Join(dir, "*.crt"))
	if err != nil {
		return err
	}
	if len(files) == 0 {
		return fmt.Errorf("%s holds no certificates: create them with `nodedb certs init`", dir)
	}
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "file\tof\tgood until\tfingerprint\tnames")
	for _, file := range files {
		certs, err := pki.ReadCertificates(file)
		if err != nil {
			return err
		}
		for _, c := range certs {
			of := c.Subject.CommonName
			if id, err := pki.IdentityOf(c); err == nil {
				of = id.String()
			} else if c.IsCA {
				of = "authority: " + of
			}
			until := c.NotAfter.UTC().Format(time.DateOnly)
			if now.After(c.NotAfter) {
				until += " (ended)"
			} else if left := c.NotAfter.Sub(now); left < 30*24*time.Hour {
				until += fmt.Sprintf(" (%d days left)", int(left.Hours()/24))
			}
			names := pki.Names{DNS: c.DNSNames, IPs: c.IPAddresses}
			fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\n", filepath.Base(file), of, until, pki.FingerprintOf(c), strings.Join(names.Strings(), " "))
		}
	}
	if tokens, err := pki.LoadTokens(filepath.Join(dir, pki.TokenFile)); err == nil {
		for _, token := range tokens {
			fmt.Fprintf(t, "%s\tcluster %s\t\t%s\t%s\n", pki.TokenFile, token.Cluster, token.CA, strings.Join(token.Roles(), " "))
		}
	}
	return t.Flush()
}
