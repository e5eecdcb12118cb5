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
		Long: "Run clusters of the failure detector in virtual time, and print what came of it: how often\n" +
			"probes fail by chance, how soon a crash is noticed and known to all, how a split heals, and\n" +
			"what slow members do to the others, with and without the rules of Lifeguard.\n\n" +
			"The same seed prints the same figures. It takes some minutes of one core; --long, hours.",
		Example: "  nodedb swim-sim --members 32 --seed 7\n" +
			"  nodedb swim-sim --members 128 --json > swim.json\n" +
			"  nodedb swim-sim --docs docs/internals",
		Args: usage(cobra.NoArgs),
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.IntVar(&o.Members, "members", 128, fmt.Sprintf("members of a cluster, %d to %d", sim.Least, sim.Most))
	f.Uint64Var(&o.Seed, "seed", 1, "what chance follows")
	f.IntSliceVar(&o.Sizes, "sizes", []int{32, 128, 1000}, "further clusters in which detection and dissemination are measured")
	f.Uint64Var(&o.Probes, "probes", 400_000, "how many probes are counted for each share of lost messages")
	f.BoolVar(&o.Long, "long", false, "slow members in all combinations of the Lifeguard paper")
	f.BoolVar(&asJSON, "json", false, "print JSON; times are in ns")
	f.BoolVar(&quiet, "quiet", false, "do not say on standard error what is running")
	f.StringVar(&docs, "docs", "", "directory whose swim.md and swim.svg are written anew")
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
