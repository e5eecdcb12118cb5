package main

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"nodedb.internal/cmd/internal/shell"
	"nodedb.internal/services/base/config"
)

// prefix is the prefix of all environment variables that hold settings.
const prefix = "NODEDB_"

// others lists the variables that have no flag. The code reads them by name, or compose.yaml uses
// them.
var others = []string{"NODEDB_PASSWORD", "NODEDB_JOIN_TOKEN", "NODEDB_STORAGE"}

// kubernetes matches the variables that Kubernetes sets for every service named nodedb.
var kubernetes = regexp.MustCompile(`_SERVICE_(HOST|PORT.*)$|_PORT(_[0-9]+_.*)?$`)

// warnOfVariables warns about NODEDB_ variables that match no setting. Without the warning, a
// misspelled variable would silently leave the default in effect.
func warnOfVariables(w io.Writer, root *cobra.Command, environ []string) {
	known := slices.Clone(others)
	add := func(f *pflag.Flag) { known = append(known, config.EnvName(f.Name)) }
	for _, c := range root.Commands() {
		switch {
		case c.GroupID == "services", c.Name() == "start":
			c.Flags().VisitAll(add)
		case c.Name() == "cluster":
			c.PersistentFlags().VisitAll(add)
		}
	}
	for _, e := range environ {
		name, _, _ := strings.Cut(e, "=")
		if !strings.HasPrefix(name, prefix) || strings.HasPrefix(name, "NODEDB_TEST_") || slices.Contains(known, name) || kubernetes.MatchString(name) {
			continue
		}
		advice := ""
		if near := config.Nearest(name, known); near != "" {
			advice = fmt.Sprintf(": did you mean %s?", near)
		}
		fmt.Fprintf(w, "nodedb: the environment variable %s is not a setting and is ignored%s\n", shell.Line(name), advice)
	}
}
