package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"nodedb.internal/services/rpc/rpcclient"
)

// runRecoveryCheck runs the recovery check, and fails if anything was left unchecked or unrepaired.
func (o *operator) runRecoveryCheck(ctx context.Context, cmd *cobra.Command, c *rpcclient.Control) error {
	found, err := c.Check(ctx)
	if err != nil {
		return err
	}
	err = o.print(cmd, found, func(w *tabwriter.Writer) {
		if len(found) == 0 {
			fmt.Fprintln(w, "all processes agree with the catalog")
			return
		}
		fmt.Fprintln(w, "NODE\tACTION\tSUBJECT\tPROBLEM")
		for _, r := range found {
			fmt.Fprintf(w, "%s\t%s\t%q\t%q\n", r.Node, r.Action, r.Subject, r.Problem)
		}
	})
	if err == nil && slices.ContainsFunc(found, func(r rpcclient.Repair) bool {
		return r.Action == rpcclient.LeftAsItIs || r.Action == rpcclient.NotChecked
	}) {
		return errors.New("some items could not be checked or repaired; see the list above")
	}
	return err
}
