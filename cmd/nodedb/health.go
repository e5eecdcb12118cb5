package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"nodedb.internal/services/base/telemetry"
	"nodedb.internal/services/process"
)

func healthCommand() *cobra.Command {
	addr, timeout, wait, live := "", 2*time.Second, time.Duration(0), false
	cmd := &cobra.Command{
		Use:   "health",
		Short: "Check whether a process is ready (exit code 0) or not (1)",
		Long: "Check through a process's --metrics address whether it is ready. The exit code is 0 if it is ready,\n" +
			"and 1 if it is not ready or does not respond. This suits health checks in containers without a shell.\n" +
			"Without --addr, the command uses NODEDB_METRICS, or else tries the services' default addresses on\n" +
			"this machine. For probes that run every few seconds, nodedb-health is cheaper.\n" +
			"If a remote process requires a password, set NODEDB_SCRAPE_PASSWORD_FILE to a file that contains it.",
		Example: "  nodedb health\n" +
			"  nodedb health --addr 127.0.0.1:7502 --live\n" +
			"  nodedb health --wait 5m",
		Args: withUsageExitCode(cobra.NoArgs),
	}
	cmd.Flags().StringVar(&addr, "addr", addr, "the process's --metrics address, as host:port")
	cmd.Flags().DurationVar(&timeout, "timeout", timeout, "how long to wait for the response")
	cmd.Flags().DurationVar(&wait, "wait", wait, "keep polling for up to this long until the process is ready")
	cmd.Flags().BoolVar(&live, "live", false, "check only that the process is running and its startup has not failed (/startupz)")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		addrs, err := healthAddrs(addr, os.Getenv("NODEDB_METRICS"))
		if err != nil {
			return err
		}
		path := "/readyz"
		if live {
			path = "/startupz"
		}
		answer, err := askOneOf(cmd.Context(), addrs, path, timeout)
		for end := time.Now().Add(wait); err != nil && time.Now().Before(end); {
			select {
			case <-time.After(healthEvery):
			case <-cmd.Context().Done():
				return err
			}
			answer, err = askOneOf(cmd.Context(), addrs, path, timeout)
		}
		if err != nil {
			return err
		}
		_, err = fmt.Fprintln(cmd.OutOrStdout(), answer)
		return err
	}
	return cmd
}

// healthEvery is the polling interval of --wait.
const healthEvery = 250 * time.Millisecond

// askOneOf returns the response from the first address that is reachable.
func askOneOf(ctx context.Context, addrs []string, path string, timeout time.Duration) (answer string, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for _, addr := range addrs {
		var silent *net.OpError
		if answer, err = askHealth(ctx, "http://"+addr+path); !errors.As(err, &silent) {
			break
		}
	}
	return answer, err
}

// healthAddrs returns the addresses to try: the flag's value, else the setting's value, else the
// default addresses of all services.
func healthAddrs(flag, setting string) ([]string, error) {
	addr := flag
	if addr == "" {
		addr = setting
	}
	if addr == "" {
		return []string{"127.0.0.1:7402", "127.0.0.1:7502", "127.0.0.1:7602", "127.0.0.1:7702"}, nil
	}
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, &process.UsageError{Cause: fmt.Errorf("address %q: want host:port", addr)}
	}
	// A wildcard listen address, such as :7402 or [::]:7402, means this machine.
	if ip := net.ParseIP(host); host == "" || ip != nil && ip.IsUnspecified() {
		host = "127.0.0.1"
	}
	return []string{net.JoinHostPort(host, port)}, nil
}

// maxHealth is the maximum number of response bytes that are shown.
const maxHealth = 16 << 10

// askHealth returns the response body if the status is 200 OK. Otherwise it returns an error that
// contains the body.
func askHealth(ctx context.Context, url string) (string, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return "", err
	}
	password, err := telemetry.ReadPassword(os.Getenv("NODEDB_SCRAPE_PASSWORD_FILE"))
	if err != nil {
		return "", err
	}
	if password != "" {
		req.SetBasicAuth("nodedb", password)
	}
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}} // Bypass any proxy, because the process is usually local.
	resp, err := client.Do(req)
	if err != nil {
		return "", fmt.Errorf("not healthy: %w", err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxHealth))
	if err != nil {
		return "", fmt.Errorf("not healthy: %w", err)
	}
	text := strings.TrimSpace(string(body))
	if resp.StatusCode != http.StatusOK {
		return "", errors.New("not healthy: " + text)
	}
	return text, nil
}
