package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"nodedb.internal/services/cluster/swim/sim"
	"nodedb.internal/services/process"
)

func swimSimCommand() *cobra.Command {
	o := sim.Options{}
	var asJSON, quiet bool
	var docs string
	cmd := &cobra.Command{
		Use:   "swim-sim",
		Short: "Simulate the failure detector",
		Long: "Simulate the failure detector in virtual time. The report shows how often probes fail by chance,\n" +
			"how quickly a crash is detected and known to all members, how a partition heals, and how slow\n" +
			"members affect the others, with and without the Lifeguard extensions.\n\n" +
			"The same seed gives the same results. A run takes a few minutes on one core, or hours with --long.",
		Example: "  nodedb swim-sim --members 32 --seed 7\n" +
			"  nodedb swim-sim --members 128 --json > swim.json\n" +
			"  nodedb swim-sim --docs docs/internals",
		Args: withUsageExitCode(cobra.NoArgs),
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.IntVar(&o.Members, "members", 128, fmt.Sprintf("number of members in the simulated cluster, %d to %d", sim.Least, sim.Most))
	f.Uint64Var(&o.Seed, "seed", 1, "seed of the random number generator")
	f.IntSliceVar(&o.Sizes, "sizes", []int{32, 128, 1000}, "additional cluster sizes for which detection and dissemination are measured")
	f.Uint64Var(&o.Probes, "probes", 400_000, "number of probes to simulate for each message loss rate")
	f.BoolVar(&o.Long, "long", false, "simulate slow members in all parameter combinations from the Lifeguard paper")
	f.BoolVar(&asJSON, "json", false, "print JSON; times are in ns")
	f.BoolVar(&quiet, "quiet", false, "do not print progress to standard error")
	f.StringVar(&docs, "docs", "", "directory in which to regenerate swim.md and swim.svg")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := o.Validate(); err != nil {
			return &process.UsageError{Cause: err}
		}
		start := time.Now()
		if !quiet {
			o.Progress = func(what string) {
				fmt.Fprintf(cmd.ErrOrStderr(), "%6.1f s  %s\n", time.Since(start).Seconds(), what)
			}
		}
		r, err := sim.Measure(o)
		if err != nil {
			return err
		}
		if docs != "" {
			if err := writeSwimDocs(r, docs); err != nil {
				return err
			}
		}
		if asJSON {
			e := json.NewEncoder(cmd.OutOrStdout())
			e.SetIndent("", "  ")
			return e.Encode(r)
		}
		return r.Markdown(cmd.OutOrStdout())
	}
	return cmd
}

func writeSwimDocs(r *sim.Report, dir string) error {
	name := filepath.Join(dir, "swim.md")
	page, err := os.ReadFile(name)
	if err != nil {
		return err
	}
	text, err := r.Insert(string(page))
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	var svg bytes.Buffer
	if err := r.SVG(&svg); err != nil {
		return err
	}
	return errors.Join(
		os.WriteFile(name, []byte(text), 0o644),
		os.WriteFile(filepath.Join(dir, "swim.svg"), svg.Bytes(), 0o644))
}
