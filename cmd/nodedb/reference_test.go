package main

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/testkit/reference"
)

func TestReferencePages(t *testing.T) {
	reference.Check(t, "../../docs/reference/cli.md", commandsPage())
	reference.Check(t, "../../docs/reference/settings.md", settingsPage())
	reference.Check(t, "../../docs/reference/errors.md", errorsPage())
}

func isServer(cmd *cobra.Command) bool { return cmd.GroupID == "services" || cmd.Name() == "start" }

func commandsPage() string {
	page := "# Commands\n\n" +
		"Every command exits with 0 on success, 1 on failure, 2 for a wrong command line or setting, and 3\n" +
		"when stored data is corrupt. `nodedb completion bash`, `zsh` or `fish` prints a completion script.\n"
	var describe func(*cobra.Command)
	describe = func(cmd *cobra.Command) {
		page += fmt.Sprintf("\n## %s\n\n```text\n%s\n\n%s\n", cmd.CommandPath(), cmd.UseLine(), cmp.Or(cmd.Long, cmd.Short))
		if cmd.Example != "" {
			page += "\nExamples:\n" + cmd.Example + "\n"
		}
		page += "```\n"
		if isServer(cmd) {
			page += "\nIts flags are listed under [Settings](settings.md).\n"
		} else if flags := cmd.LocalFlags(); flags.HasAvailableFlags() {
			page += "\n" + reference.Table("Flag", "Default", "Meaning")
			flags.VisitAll(func(f *pflag.Flag) {
				if !f.Hidden {
					page += reference.Row(flagName(f), flagDefault(f), f.Usage)
				}
			})
		}
		for _, sub := range cmd.Commands() {
			describe(sub)
		}
	}
	for _, cmd := range newRootCommand().Commands() {
		describe(cmd)
	}
	return page
}

func flagName(f *pflag.Flag) string {
	if f.Shorthand != "" {
		return reference.Code("-" + f.Shorthand + ", --" + f.Name)
	}
	return reference.Code("--" + f.Name)
}

func flagDefault(f *pflag.Flag) string {
	if f.DefValue == "[]" {
		return ""
	}
	return reference.Code(f.DefValue)
}

func settingsPage() string {
	page := "# Settings\n\n" +
		"`nodedb start` and the four service commands read each setting from a flag, then from an environment\n" +
		"variable, then from the YAML file that `--config` names. For example, `--log-level` is also\n" +
		"`NODEDB_LOG_LEVEL` and the key `log-level`. An unknown key in the file is an error.\n" +
		"Write durations as `500ms` or `1m30s`, and sizes as `64KiB` or `2GB`.\n\n" +
		"`nodedb start` has all settings. The column Services names the service commands that also have a\n" +
		"setting, with their default where it differs.\n"
	commands := newRootCommand().Commands()
	start := commands[slices.IndexFunc(commands, func(c *cobra.Command) bool { return c.Name() == "start" })]
	for _, g := range flagGroups(start) {
		page += "\n## " + g.Title + "\n\n" + reference.Table("Flag", "Default", "Services", "Meaning")
		g.Flags.VisitAll(func(f *pflag.Flag) {
			page += reference.Row(flagName(f), flagDefault(f), servicesWith(commands, f), f.Usage)
		})
	}
	page += "\n## Former names\n\nThese names still work as flags, variables and keys.\n\n" + reference.Table("Former name", "Current name")
	start.Flags().VisitAll(func(f *pflag.Flag) {
		if f.Hidden {
			page += reference.Row(flagName(f), reference.Code("--"+f.Usage))
		}
	})
	return page
}

// servicesWith names the service commands that have a flag of `nodedb start`.
func servicesWith(commands []*cobra.Command, f *pflag.Flag) string {
	var names []string
	everywhere := true
	for _, cmd := range commands {
		if cmd.GroupID != "services" {
			continue
		}
		name, own := strings.TrimSuffix(cmd.Name(), "-svc"), cmd.Flags().Lookup(f.Name)
		switch {
		case own == nil:
			everywhere = false
		case own.DefValue != f.DefValue:
			names, everywhere = append(names, fmt.Sprintf("%s (%s)", name, cmp.Or(flagDefault(own), "empty"))), false
		default:
			names = append(names, name)
		}
	}
	if everywhere {
		return "all"
	}
	return strings.Join(names, ", ")
}

func errorsPage() string {
	page := "# Error codes\n\n" +
		"Every error has a name and a SQLSTATE, which are PostgreSQL's where PostgreSQL has the same condition.\n" +
		"The HTTP listener and the Redis listener report it with the status and the prefix shown.\n\n" +
		reference.Table("Retry", "Meaning") +
		reference.Row("no", "Sending the same request again cannot help.") +
		reference.Row("transaction", "Run the whole transaction again.") +
		reference.Row("request", "Nothing was executed, so you can send the request again.") +
		reference.Row("unknown", "The request may or may not have taken effect. Check before you repeat it.") +
		"\n" + reference.Table("SQLSTATE", "Name", "HTTP", "Redis", "Retry", "Advice")
	retry := map[dberr.Safety]string{dberr.Final: "no", dberr.Restart: "transaction", dberr.Safe: "request", dberr.Unknown: "unknown"}
	codes := dberr.Codes()
	slices.SortStableFunc(codes, func(a, b dberr.Code) int { return cmp.Compare(a.SQLState(), b.SQLState()) })
	for _, code := range codes {
		info := code.Info()
		page += reference.Row(info.SQLState, reference.Code(info.Name), strconv.Itoa(info.HTTP), info.RESP, retry[info.Safety], info.Advice)
	}
	return page
}
