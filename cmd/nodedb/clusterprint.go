package main

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"nodedb.internal/cmd/internal/shell"
	"nodedb.internal/services/base/lifecycle"
	"nodedb.internal/services/rpc/rpcclient"
)

// print writes v as JSON if --json is set. Otherwise it calls table to write aligned columns.
func (o *operator) print(cmd *cobra.Command, v any, table func(*tabwriter.Writer)) error {
	if o.json {
		e := json.NewEncoder(cmd.OutOrStdout())
		e.SetIndent("", "  ")
		return e.Encode(v)
	}
	w := tabwriter.NewWriter(cmd.OutOrStdout(), 0, 0, 2, ' ', 0)
	table(w)
	return w.Flush()
}

// printDone prints the message for a completed action.
func (o *operator) printDone(cmd *cobra.Command, what string) error {
	if o.json {
		return json.NewEncoder(cmd.OutOrStdout()).Encode(map[string]string{"done": what})
	}
	_, err := fmt.Fprintln(cmd.OutOrStdout(), what)
	return err
}

// printRow prints one table row. It escapes tabs and line breaks, because names, addresses and reasons
// come from other processes.
func printRow(w *tabwriter.Writer, cells ...any) {
	for i, c := range cells {
		if i > 0 {
			fmt.Fprint(w, "\t")
		}
		fmt.Fprint(w, shell.Line(fmt.Sprint(c)))
	}
	fmt.Fprintln(w)
}

// orDash returns s, or a dash if s is empty.
func orDash(s string) string {
	if s == "" {
		return "-"
	}
	return s
}

func (o *operator) printStatus(ctx context.Context, cmd *cobra.Command, c *rpcclient.Control) error {
	st, err := c.Status(ctx)
	if err != nil {
		return err
	}
	return o.print(cmd, st, func(w *tabwriter.Writer) {
		ready := "ready"
		if !st.Ready && st.Phase == lifecycle.GatewayEnable.String() { // Startup has reached its last phase.
			ready = "not ready"
		} else if !st.Ready {
			ready = "starting: " + st.Phase
		}
		var voters []string
		for _, m := range st.Members {
			name := m.Node
			if !m.Voter {
				name += " (learner)"
			}
			voters = append(voters, name)
		}
		printRow(w, "asked", st.Node+", "+ready)
		printRow(w, "cluster", orDash(st.ClusterID))
		fmt.Fprintf(w, "catalog\tversion %d, entry %d\n", st.CatalogVersion, st.Applied)
		printRow(w, "leader", fmt.Sprintf("%s, term %d", orDash(st.Leader), st.Term))
		printRow(w, "members", orDash(strings.Join(voters, ", ")))
		fmt.Fprintf(w, "nodes\t%d\n", st.Nodes)
		if st.Shards == 0 {
			fmt.Fprintf(w, "shards\tnone yet: they are created when %d storage processes have joined\n", st.InitialStorageNodes)
		} else {
			fmt.Fprintf(w, "shards\t%d, of %d replicas each\n", st.Shards, st.Replication)
		}
		fmt.Fprintf(w, "schema changes\t%d in progress\n", st.SchemaChanges)
	})
}

func (o *operator) printNodes(ctx context.Context, cmd *cobra.Command, c *rpcclient.Control) error {
	nodes, err := c.Nodes(ctx)
	if err != nil {
		return err
	}
	return o.print(cmd, nodes, func(w *tabwriter.Writer) {
		fmt.Fprintln(w, "NODE\tROLE\tALIVE\tSTATE\tREPLICAS\tLEADS\tCONTROL\tTRANSPORT\tSTARTS\tVERSION")
		for _, n := range nodes {
			alive := string(n.Liveness)
			if n.Liveness == rpcclient.Unknown {
				alive = "unknown"
			}
			state := n.State
			if state == "" {
				state = "serving"
			}
			switch {
			case n.Decommissioning && n.Replicas > 0:
				state += ", is emptied"
			case n.Decommissioning:
				state += ", empty"
			}
			printRow(w, n.Name, orDash(n.Role), alive, state, n.Replicas, n.Leads, orDash(n.Control), orDash(n.Transport), n.Epoch, orDash(n.Version))
		}
	})
}

func (o *operator) printShards(ctx context.Context, cmd *cobra.Command, c *rpcclient.Control) error {
	shards, err := c.Shards(ctx)
	if err != nil {
		return err
	}
	return o.print(cmd, shards, func(w *tabwriter.Writer) {
		fmt.Fprintln(w, "SHARD\tVSHARDS\tLEADER\tTERM\tREPLICAS")
		for _, s := range shards {
			var names []string
			for _, r := range s.Replicas {
				switch lag, answers := s.Lags[r]; {
				case !answers:
					r += " (silent)"
				case lag > 0:
					r += fmt.Sprintf(" (%d behind)", lag)
				}
				names = append(names, r)
			}
			replicas := strings.Join(names, ", ")
			if s.Learner != "" {
				replicas += ", " + s.Learner + " (learner)"
			}
			if s.Leaving != "" {
				replicas += ", without " + s.Leaving + " soon"
			}
			if len(s.SplitInto) == 2 {
				replicas += fmt.Sprintf(", is split into %d and %d", s.SplitInto[0], s.SplitInto[1])
			}
			printRow(w, s.ID, fmt.Sprintf("%d-%d", s.First, s.Last), orDash(s.Leader), s.Term, replicas)
		}
	})
}

// fetchAndPrintMembers prints the members of the cluster and their roles in the metadata group.
func (o *operator) fetchAndPrintMembers(ctx context.Context, cmd *cobra.Command, c *rpcclient.Control) error {
	view, err := c.View(ctx)
	if err != nil {
		return err
	}
	group, err := c.Members(ctx)
	if err != nil {
		return err
	}
	metadata := map[string]string{}
	for _, m := range group {
		metadata[m.Node] = "learner"
		if m.Leader {
			metadata[m.Node] = "leader"
		} else if m.Voter {
			metadata[m.Node] = "voter"
		}
	}
	type member struct {
		rpcclient.Seen
		Metadata string `json:"metadata,omitempty"`
	}
	all := struct {
		Node    string   `json:"node"`
		Health  int      `json:"health"`
		Members []member `json:"members"`
	}{view.Node, view.Health, []member{}}
	for _, m := range view.Members {
		all.Members = append(all.Members, member{m, metadata[m.Node]})
	}
	return o.print(cmd, all, func(w *tabwriter.Writer) {
		fmt.Fprintln(w, "MEMBER\tROLE\tALIVE\tDRAINS\tINCARNATION\tBY\tCONFIRMED\tMETADATA")
		for _, m := range all.Members {
			printRow(w, m.Node, orDash(m.Role), orDash(string(m.Liveness)), formatYesNo(m.Draining),
				fmt.Sprintf("%d.%d", m.Epoch, m.Counter), orDash(strings.Join(m.By, ", ")), m.Confirmations, orDash(m.Metadata))
		}
		fmt.Fprintf(w, "\nAs seen by %s, whose own health score is %d (0 is healthy).\n", shell.Line(all.Node), all.Health)
	})
}

func (o *operator) printMembers(cmd *cobra.Command, members []rpcclient.MemberStatus) error {
	return o.print(cmd, members, func(w *tabwriter.Writer) {
		fmt.Fprintln(w, "MEMBER\tVOTE\tLEADS")
		for _, m := range members {
			printRow(w, m.Node, formatYesNo(m.Voter), formatYesNo(m.Leader))
		}
	})
}

func formatYesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

func (o *operator) addMember(ctx context.Context, cmd *cobra.Command, c *rpcclient.Control, node string) error {
	members, err := c.AddMember(ctx, node)
	if err != nil {
		return err
	}
	return o.printMembers(cmd, members)
}

func (o *operator) removeMember(ctx context.Context, cmd *cobra.Command, c *rpcclient.Control, node string) error {
	members, err := c.RemoveMember(ctx, node)
	if err != nil {
		return err
	}
	return o.printMembers(cmd, members)
}

func (o *operator) drain(ctx context.Context, cmd *cobra.Command, c *rpcclient.Control, node string) error {
	if err := c.Drain(ctx, node); err != nil {
		return err
	}
	return o.printDone(cmd, node+" is draining")
}

func (o *operator) leave(ctx context.Context, cmd *cobra.Command, c *rpcclient.Control, node string) error {
	if err := c.Leave(ctx, node); err != nil {
		return err
	}
	return o.printDone(cmd, node+" was removed from the node list")
}

func (o *operator) explain(ctx context.Context, cmd *cobra.Command, c *rpcclient.Control) error {
	found, err := c.Explain(ctx)
	if err != nil {
		return err
	}
	return o.print(cmd, found, func(w *tabwriter.Writer) {
		if len(found) == 0 {
			fmt.Fprintln(w, "Nothing is wrong, as far as the metadata leader can see.")
		}
		for _, f := range found {
			printRow(w, fmt.Sprintf("%s: %s: %s", f.Severity, f.Subject, f.Problem))
			printRow(w, "  "+f.Advice)
		}
	})
}
