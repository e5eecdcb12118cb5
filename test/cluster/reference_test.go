package cluster

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"nodedb.internal/services/testkit/reference"
)

const metricsPage = "../../docs/reference/metrics.md"

// metricFamily is what the reference says about one metric.
type metricFamily struct {
	kind, help string
	labels     []string
	roles      []string
}

var (
	familyHeader = regexp.MustCompile(`(?m)^# HELP (nodedb_\w+) (.*)\n# TYPE \w+ (\w+)\n\w+(\{.*\})? `)
	labelName    = regexp.MustCompile(`[{,](\w+)="`)
)

// The metrics reference lists exactly what the processes of a cluster export.
func TestMetricsReference(t *testing.T) {
	t.Parallel()
	addrs := startWithMetrics(t)
	families := map[string]*metricFamily{}
	for _, role := range slices.Sorted(maps.Keys(addrs)) {
		for _, m := range familyHeader.FindAllStringSubmatch(fetchMetrics(t, addrs[role]), -1) {
			f := families[m[1]]
			if f == nil {
				f = &metricFamily{help: m[2], kind: m[3]}
				for _, label := range labelName.FindAllStringSubmatch(m[4], -1) {
					if label[1] != "le" {
						f.labels = append(f.labels, reference.Code(label[1]))
					}
				}
				families[m[1]] = f
			}
			f.roles = append(f.roles, role)
		}
	}
	page := "# Metrics\n\n" +
		"Every process serves these metrics at `/metrics` in Prometheus's text format, together with those of\n" +
		"the Go runtime. A standalone server has all roles, but no metrics about other processes.\n" +
		"See [Monitor](../operate/monitor.md) for addresses and alerts.\n\n" +
		reference.Table("Metric", "Type", "Labels", "Roles", "Meaning")
	for _, name := range slices.Sorted(maps.Keys(families)) {
		f := families[name]
		roles := strings.Join(f.roles, ", ")
		if len(f.roles) == len(addrs) {
			roles = "all"
		}
		page += reference.Row(reference.Code(name), f.kind, strings.Join(f.labels, ", "), roles, f.help)
	}
	reference.Check(t, metricsPage, page)
}
