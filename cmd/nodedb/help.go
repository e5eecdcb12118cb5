package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"nodedb.internal/services/base/config"
)

const (
	commonTitle = "Common"
	helpWidth   = 120
)

// commonFlags are the settings that most users need. Help shows them first.
var commonFlags = []string{"config", "data", "log-level", "cluster", "join", "advertise", "certs", "pg-addr", "native-addr", "http-addr", "resp-addr", "ilp-addr"}

// groupFlagsInHelp makes the help of a server command list its flags by subject.
func groupFlagsInHelp(cmd *cobra.Command) {
	for _, name := range commonFlags {
		if f := cmd.Flags().Lookup(name); f != nil {
			config.SetGroup(f, commonTitle)
		}
	}
	cmd.SetUsageFunc(func(cmd *cobra.Command) error {
		var b strings.Builder
		fmt.Fprintf(&b, "Usage:\n  %s\n\nExamples:\n%s\n", cmd.UseLine(), cmd.Example)
		for _, g := range flagGroups(cmd) {
			fmt.Fprintf(&b, "\n%s:\n%s", g.Title, g.Flags.FlagUsagesWrapped(helpWidth))
		}
		_, err := fmt.Fprint(cmd.OutOrStderr(), b.String())
		return err
	})
}

// flagGroups returns the groups of a command's flags, the common ones first.
func flagGroups(cmd *cobra.Command) []config.Group {
	groups := config.Groups(cmd.Flags())
	if at := slices.IndexFunc(groups, func(g config.Group) bool { return g.Title == commonTitle }); at > 0 {
		groups = slices.Concat(groups[at:at+1], groups[:at], groups[at+1:])
	}
	return groups
}
