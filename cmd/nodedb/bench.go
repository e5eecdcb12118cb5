package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"

	"nodedb.internal/embedded"
	"nodedb.internal/services/process"
	"nodedb.internal/services/sql/series/hostmetrics"
)

func benchCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "bench", Short: "Load generated data into a running server and measure the rate"}
	cmd.AddCommand(benchSeriesCommand())
	return cmd
}

// seriesBench holds the flags of `nodedb bench series`.
type seriesBench struct {
	to, dir, schema string
	span            time.Duration
	load            hostmetrics.Load
}

func benchSeriesCommand() *cobra.Command {
	var b seriesBench
	cmd := &cobra.Command{
		Use:   "series",
		Short: "Write generated host metrics to the line protocol port",
		Long: "Write generated host metrics to the line protocol port, and report the rate.\n\n" +
			"Each host has one row every 10 seconds, with 10 tags and 10 fields. The rows end at the current\n" +
			"time and go to the time series cpu in --schema. Both are created if necessary, and are kept, so\n" +
			"you can query them afterwards.\n\n" +
			"Unless --to has a user and a password, the command logs in as nodedb with the password that\n" +
			"`nodedb sql` would use.",
		Example: "  nodedb bench series\n" +
			"  nodedb bench series --hosts 4000 --span 24h --clients 8\n" +
			"  nodedb bench series --to https://loader:secret@db.example:8086",
		Args: withUsageExitCode(cobra.NoArgs),
	}
	f := cmd.Flags()
	f.StringVar(&b.to, "to", "127.0.0.1:8086", "`ADDRESS` of the line protocol port: HOST:PORT, or an http or https URL")
	f.StringVar(&b.dir, "data", dataDir(), "data directory that holds the password")
	f.StringVar(&b.schema, "schema", "bench", "schema of the time series")
	f.DurationVar(&b.span, "span", 24*time.Hour, "period of time that the rows cover")
	f.IntVar(&b.load.Hosts, "hosts", 100, "number of hosts, which is the number of series")
	f.IntVar(&b.load.Clients, "clients", 4, "number of concurrent requests")
	f.IntVar(&b.load.BatchLines, "batch", 5000, "rows per request")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		server, err := b.prepare()
		if err != nil {
			return &process.UsageError{Cause: err}
		}
		defer server.Client.CloseIdleConnections()
		ctx, stop := interruptibleContext(cmd)
		defer stop()
		return b.run(ctx, server, cmd.OutOrStdout(), cmd.ErrOrStderr())
	}
	return cmd
}

// prepare checks the flags, completes the load, and returns the server.
func (b *seriesBench) prepare() (*hostmetrics.Server, error) {
	switch l := b.load; {
	case l.Hosts < 1 || l.Hosts > 10_000_000:
		return nil, errors.New("--hosts must be between 1 and 10000000")
	case l.Clients < 1 || l.Clients > 1000:
		return nil, errors.New("--clients must be between 1 and 1000")
	case l.BatchLines < 1 || l.BatchLines > 100_000:
		return nil, errors.New("--batch must be between 1 and 100000")
	case b.span < hostmetrics.Interval:
		return nil, fmt.Errorf("--span must be at least %v", hostmetrics.Interval)
	case b.schema == "" || strings.ContainsAny(b.schema, "\"\\\n"):
		return nil, errors.New("--schema must be a name without quotes or backslashes")
	}
	b.load.Steps = int(b.span / hostmetrics.Interval)
	b.load.Start = time.Now().Truncate(hostmetrics.Interval).Add(-time.Duration(b.load.Steps-1) * hostmetrics.Interval)
	if !strings.Contains(b.to, "://") {
		b.to = "http://" + b.to
	}
	u, err := url.Parse(b.to)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return nil, errors.New("--to must be HOST:PORT, or an http or https URL") // The value may contain a password.
	}
	server := &hostmetrics.Server{
		URL: u.Scheme + "://" + u.Host, User: cmp.Or(u.User.Username(), embedded.User),
		Client: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: b.load.Clients}, Timeout: 2 * time.Minute},
	}
	var given bool
	if server.Password, given = u.User.Password(); !given {
		server.Password = findPassword(b.dir)
	}
	return server, nil
}

func (b *seriesBench) run(ctx context.Context, server *hostmetrics.Server, out, progress io.Writer) error {
	// A user who may not create schemas can still write to an existing one.
	err := server.Post(ctx, "/query?q="+url.QueryEscape(`CREATE DATABASE "`+b.schema+`"`), nil)
	if refused, ok := errors.AsType[*hostmetrics.StatusError](err); err != nil && (!ok || refused.Status != http.StatusForbidden) {
		return adviseBench(err)
	}
	var written atomic.Int64
	began, done := time.Now(), make(chan error)
	go func() { done <- b.load.Write(ctx, server, "/write?db="+url.QueryEscape(b.schema), &written) }()
	for tick, running := time.Tick(time.Second), true; running; {
		select {
		case <-tick:
			rows := written.Load()
			fmt.Fprintf(progress, "%3d%%  %d of %d rows, %.0f rows/s\n", 100*rows/b.load.Rows(), rows, b.load.Rows(), float64(rows)/time.Since(began).Seconds())
		case err = <-done:
			running = false
		}
	}
	rows, seconds := written.Load(), time.Since(began).Seconds()
	fmt.Fprintf(out, "Wrote %d rows of %d hosts in %.1f s: %.0f rows/s, %.0f values/s.\n",
		rows, b.load.Hosts, seconds, float64(rows)/seconds, float64(rows)*float64(len(hostmetrics.Fields))/seconds)
	switch {
	case err != nil && ctx.Err() != nil:
		return errors.New("interrupted")
	case err != nil:
		return adviseBench(err)
	}
	query := "SELECT time_bucket('1 hour', time) AS hour, avg(usage_user) FROM " + pgx.Identifier{b.schema}.Sanitize() + ".cpu GROUP BY 1 ORDER BY 1;"
	fmt.Fprintf(out, "Try this in `nodedb sql`:\n  %s\n", query)
	return nil
}

func adviseBench(err error) error {
	switch refused, ok := errors.AsType[*hostmetrics.StatusError](err); {
	case !ok:
		return &advised{remoteError{err}, "Is the server running? `nodedb start` prints the address of its line protocol port; pass it as --to."}
	case refused.Status == http.StatusUnauthorized:
		return &advised{remoteError{err}, "The password comes from --to, PGPASSWORD, NODEDB_PASSWORD or the directory that --data names, in that order."}
	}
	return remoteError{err}
}
