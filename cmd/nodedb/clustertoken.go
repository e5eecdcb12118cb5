package main

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"nodedb.internal/services/rpc/rpcclient"
)

func (o *operator) newTokenCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "token", Short: "Create, list and revoke join tokens",
		Example: "  NODEDB_JOIN_TOKEN=$(nodedb cluster token create) nodedb storage-svc --join db1.example.com:7400",
	}
	list := o.newQueryCommand("list", "List the valid join tokens", o.printTokens)
	list.Example = "  nodedb cluster token list\n  nodedb cluster token list --json"
	revoke := o.newActionCommand("revoke ID", "Revoke a join token; processes that already joined with it are not affected", "  nodedb cluster token revoke 4f1c09d2",
		func(ctx context.Context, cmd *cobra.Command, c *rpcclient.Control, id string) error {
			if err := c.RevokeToken(ctx, id); err != nil {
				return err
			}
			return o.printDone(cmd, "join token "+id+" is revoked")
		})
	cmd.AddCommand(o.createToken(), list, revoke)
	return cmd
}

const tokenRoles = "roles that may join with the token: storage, gateway, frontend (default: all three)"

func (o *operator) createToken() *cobra.Command {
	req := rpcclient.TokenRequest{Lifetime: 24 * time.Hour}
	cmd := o.newQueryCommand("create", "Create and print a join token; it cannot be shown again", func(ctx context.Context, cmd *cobra.Command, c *rpcclient.Control) error {
		t, text, err := c.CreateToken(ctx, req)
		if err != nil {
			return err
		}
		if o.json {
			return json.NewEncoder(cmd.OutOrStdout()).Encode(struct {
				rpcclient.JoinToken
				Token string `json:"token"`
			}{t, text})
		}
		_, err = fmt.Fprintln(cmd.OutOrStdout(), text)
		return err
	})
	cmd.Example = "  nodedb cluster token create --expires 1h\n  nodedb cluster token create --for storage --once"
	cmd.Flags().DurationVar(&req.Lifetime, "expires", req.Lifetime, "how long the token is valid, up to one year")
	cmd.Flags().StringSliceVar(&req.Roles, "for", nil, tokenRoles)
	cmd.Flags().BoolVar(&req.Once, "once", false, "let only one process join with the token")
	return cmd
}

func (o *operator) printTokens(ctx context.Context, cmd *cobra.Command, c *rpcclient.Control) error {
	tokens, err := c.Tokens(ctx)
	if err != nil {
		return err
	}
	return o.print(cmd, tokens, func(w *tabwriter.Writer) {
		fmt.Fprintln(w, "ID\tCREATED\tEXPIRES\tFOR\tUSES")
		for _, t := range tokens {
			uses := "any"
			if t.UsedBy != "" {
				uses = "used by " + t.UsedBy
			} else if t.Once {
				uses = "one"
			}
			fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", t.ID, t.Created.UTC().Format(time.RFC3339), t.Expires.UTC().Format(time.RFC3339), strings.Join(t.Roles, ","), uses)
		}
	})
}
