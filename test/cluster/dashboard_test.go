package cluster

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// The Grafana dashboard queries only metrics and queues that exist, and its panels do not overlap.
func TestDashboard(t *testing.T) {
	text, err := os.ReadFile(filepath.Join("..", "..", "deploy", "grafana", "nodedb.json"))
	if err != nil {
		t.Fatal(err)
	}
	var board struct {
		Panels []struct {
			ID          int
			Type, Title string
			Description string
			GridPos     struct{ X, Y, W, H int }
			Targets     []struct{ Expr string }
		}
	}
	if err := json.Unmarshal(text, &board); err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile(metricsPage)
	if err != nil {
		t.Fatal(err)
	}
	documented := documentedMetrics(t)
	for _, row := range regexp.MustCompile("(?m)^\\| `(nodedb_\\w+)` ").FindAllSubmatch(page, -1) {
		documented[string(row[1])] = false
	}
	name := regexp.MustCompile(`\b(nodedb_[a-z_]+)\{`)
	queue := regexp.MustCompile(`queue="([a-z_]+)"`)
	ids := map[int]bool{}
	taken := map[[2]int]string{}
	asked := map[string]bool{}
	for _, p := range board.Panels {
		if ids[p.ID] {
			t.Errorf("%s: another panel has the number %d", p.Title, p.ID)
		}
		ids[p.ID] = true
		for x := p.GridPos.X; x < p.GridPos.X+p.GridPos.W; x++ {
			for y := p.GridPos.Y; y < p.GridPos.Y+p.GridPos.H; y++ {
				if other, ok := taken[[2]int{x, y}]; ok || x >= 24 {
					t.Fatalf("%s overlaps %q or extends beyond the page", p.Title, other)
				}
				taken[[2]int{x, y}] = p.Title
			}
		}
		if p.Type == "row" {
			continue
		}
		if p.Description == "" || len(p.Targets) == 0 {
			t.Errorf("%s has no description or asks for nothing", p.Title)
		}
		for _, target := range p.Targets {
			for _, m := range name.FindAllStringSubmatch(target.Expr, -1) {
				asked[strings.TrimSuffix(m[1], "_bucket")] = true
			}
			for _, q := range queue.FindAllStringSubmatch(target.Expr, -1) {
				asked["length of "+q[1]] = true
			}
		}
	}
	if len(asked) < 30 {
		t.Errorf("the dashboard asks for %d metrics", len(asked))
	}
	for m := range asked {
		if _, ok := documented[m]; !ok {
			t.Errorf("the dashboard asks for %s, which nothing exports", m)
		}
	}
}
