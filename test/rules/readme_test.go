package rules

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/embedded"
	"nodedb.internal/test/cluster"
)

var fence = regexp.MustCompile("(?ms)^```(\\w+)\n(.*?)^```$")

// TestReadmeExamplesWork runs the README's SQL on a new database, and looks for
// what its commands name: targets of the Makefile, subcommands of nodedb.
func TestReadmeExamplesWork(t *testing.T) {
	text, err := os.ReadFile(filepath.Join(root(t), "README.md"))
	if err != nil {
		t.Fatal(err)
	}
	ran := map[string]int{}
	for _, block := range fence.FindAllStringSubmatch(string(text), -1) {
		ran[block[1]]++
		switch block[1] {
		case "sql":
			runReadmeSQL(t, block[2])
		case "sh":
			for line := range strings.Lines(block[2]) {
				checkCommand(t, strings.TrimSpace(line))
			}
		default:
			t.Errorf("a block of %s: this test knows sh and sql", block[1])
		}
	}
	if ran["sql"] == 0 || ran["sh"] == 0 {
		t.Errorf("blocks found: %v, want sql and sh", ran)
	}
	checkLinks(t, string(text))
}

func runReadmeSQL(t *testing.T, text string) {
	db, err := embedded.Start(embedded.Config{Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Stop(t.Context())
	conn, err := pgconn.Connect(t.Context(), db.DSN())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	results, err := conn.Exec(t.Context(), text).ReadAll()
	if err != nil {
		t.Fatalf("the README's SQL fails: %v", err)
	}
	last := results[len(results)-1]
	if len(last.Rows) == 0 {
		t.Errorf("the README's last statement yields no rows: %v", last.CommandTag)
	}
}

// checkCommand checks a shell line of the README: without its comment.
func checkCommand(t *testing.T, line string) {
	command, _, _ := strings.Cut(line, "#")
	f := strings.Fields(command)
	switch {
	case len(f) == 0:
	case f[0] == "make" && len(f) == 2:
		cmd := exec.Command("make", "-n", f[1])
		cmd.Dir = root(t)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%s: %s", line, out)
		}
	case strings.HasPrefix(command, "go run ./cmd/nodedb ") && len(f) >= 4:
		nodedb, err := cluster.Binary()
		if err != nil {
			t.Fatal(err)
		}
		if out, err := exec.Command(nodedb, f[3], "--help").CombinedOutput(); err != nil {
			t.Errorf("%s: %s", line, out)
		}
	case strings.HasPrefix(command, "docker compose ") || f[0] == "psql" || f[0] == "echo":
		// test/e2e/compose runs what is under this heading.
		text, err := os.ReadFile(filepath.Join(root(t), "README.md"))
		if _, cluster, ok := strings.Cut(string(text), "## A cluster"); err != nil || !ok || !strings.Contains(cluster, line) {
			t.Errorf("%q: nothing runs it", line)
		}
	default:
		t.Errorf("%q: this test does not know how to check it", line)
	}
}

var link = regexp.MustCompile(`\]\(([^)#:]+)\)`)

// checkLinks looks for the files that the README points to.
func checkLinks(t *testing.T, text string) {
	for _, m := range link.FindAllStringSubmatch(text, -1) {
		if _, err := os.Stat(filepath.Join(root(t), m[1])); err != nil {
			t.Errorf("the README points to %s: %v", m[1], err)
		}
	}
}
