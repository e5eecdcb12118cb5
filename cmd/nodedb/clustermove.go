package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/process"
	"nodedb.internal/services/rpc/rpcclient"
)

// progressEvery is how often a command polls the progress of the operation that it started.
const progressEvery = 500 * time.Millisecond

func (o *operator) newDecommissionCommand() *cobra.Command {
	var cancel, detach bool
	cmd := o.newActionCommand("decommission NODE", "Move all replicas off a storage process, and wait until it may be stopped",
		"  nodedb cluster decommission storage-5", func(ctx context.Context, cmd *cobra.Command, c *rpcclient.Control, node string) error {
			d, err := c.Decommission(ctx, node, cancel)
			switch {
			case err != nil:
				return err
			case cancel:
				return o.printDone(cmd, node+" can receive replicas again")
			}
			return o.watchDecommission(cmd, c, node, d, detach)
		})
	cmd.Long = "Move all replicas off a storage process, and wait until it may be stopped.\n\n" +
		"Decommissioning continues if you interrupt the command. Run it again to see the progress.\n" +
		"--timeout applies to each request, not to the whole operation."
	cmd.Flags().BoolVar(&cancel, "cancel", false, "cancel the decommissioning, so that the process receives replicas again")
	cmd.Flags().BoolVar(&detach, "no-wait", false, "return without waiting for the replicas to move")
	return cmd
}

// watchDecommission prints the progress of a decommissioning until it is done.
func (o *operator) watchDecommission(cmd *cobra.Command, c *rpcclient.Control, node string, d *rpcclient.Decommissioning, detach bool) error {
	ctx := cmd.Context()
	if ctx == nil {
		ctx = context.Background()
	}
	last := ""
	for {
		if line := o.progressLine(node, d); line != last {
			last = line
			fmt.Fprintln(cmd.OutOrStdout(), line)
		}
		if d.Done || detach {
			return nil
		}
		select {
		case <-time.After(progressEvery):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		call, end := context.WithTimeout(ctx, o.timeout)
		next, err := c.Decommission(call, node, false)
		end()
		switch {
		case err == nil:
			d = next
		case dberr.CodeOf(err).Safety() == dberr.Final:
			return err
		}
	}
}

func (o *operator) progressLine(node string, d *rpcclient.Decommissioning) string {
	switch {
	case o.json:
		b, err := json.Marshal(d)
		if err != nil {
			panic(err) // unreachable, because the value contains only numbers
		}
		return string(b)
	case d.Done:
		return node + " has no replicas: it may be stopped"
	}
	return fmt.Sprintf("%s has %d replicas, of which it leads %d; shards being moved: %v", node, d.Replicas, d.Leads, d.Moving)
}

func (o *operator) moveReplica() *cobra.Command {
	var from, to string
	cmd := &cobra.Command{
		Use: "move-replica SHARD --from NODE --to NODE", Short: "Move a replica of a shard to another storage process",
		Example: "  nodedb cluster move-replica 3 --from storage-1 --to storage-4",
		Args: withUsageExitCode(func(_ *cobra.Command, args []string) error {
			if len(args) != 1 || from == "" || to == "" {
				return errors.New("want the number of a shard, --from and --to: nodedb cluster move-replica 3 --from storage-1 --to storage-4")
			}
			return nil
		}),
	}
	cmd.Flags().StringVar(&from, "from", "", "node that currently holds the replica")
	cmd.Flags().StringVar(&to, "to", "", "node that should receive the replica")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		id, err := shardArg(args[0])
		if err != nil {
			return err
		}
		return o.withControlClient(cmd, func(ctx context.Context, cmd *cobra.Command, c *rpcclient.Control) error {
			if err := c.MoveReplica(ctx, id, from, to); err != nil {
				return err
			}
			return o.printDone(cmd, fmt.Sprintf("the replica of shard %d is moving from %s to %s", id, from, to))
		})
	}
	return cmd
}

// shardArg parses a shard ID.
func shardArg(arg string) (uint32, error) {
	id, err := strconv.ParseUint(arg, 10, 32)
	if err != nil || id == 0 {
		return 0, &process.UsageError{Cause: fmt.Errorf("shard %q: want a number from 1; nodedb cluster shards lists them", arg)}
	}
	return uint32(id), nil
}

func (o *operator) splitShard() *cobra.Command {
	var at uint16
	cmd := &cobra.Command{
		Use: "split-shard SHARD [--at VSHARD]", Short: "Split a shard in two while it stays online",
		Long: "Split a shard in two while it stays online.\n\n" +
			"The new shards start on the same storage processes and are rebalanced later. The shard's rows are\n" +
			"copied first, so the shard needs twice its disk space until the split finishes.",
		Example: "  nodedb cluster split-shard 3\n  nodedb cluster split-shard 3 --at 300",
		Args:    withUsageExitCode(cobra.ExactArgs(1)),
	}
	cmd.Flags().Uint16Var(&at, "at", 0, "first vshard of the second half (default: in the middle)")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		id, err := shardArg(args[0])
		if err != nil {
			return err
		}
		return o.withControlClient(cmd, func(ctx context.Context, cmd *cobra.Command, c *rpcclient.Control) error {
			lower, upper, err := c.SplitShard(ctx, id, at)
			if err != nil {
				return err
			}
			return o.printDone(cmd, fmt.Sprintf("shard %d is being split into %d and %d", id, lower, upper))
		})
	}
	return cmd
}
