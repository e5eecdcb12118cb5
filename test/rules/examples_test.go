package rules

import (
	"context"
	"errors"
	"net"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/embedded"
	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/peer"
)

// A reader may open any page first, so the examples of each page must work on a new database.
func TestExamplesOfEachPage(t *testing.T) {
	for _, p := range pagesWithExamples(t) {
		t.Run(p.path, func(t *testing.T) { runExamples(t, startDatabase(t), p) })
	}
}

// A reader may also follow the README and then the whole manual on one database, so no page may
// leave anything behind that breaks a later one.
func TestExamplesInReadingOrder(t *testing.T) {
	length.Long(t)
	db := startDatabase(t)
	for _, p := range pagesWithExamples(t) {
		t.Run(p.path, func(t *testing.T) { runExamples(t, db, p) })
	}
}

func pagesWithExamples(t *testing.T) []page {
	pages := slices.DeleteFunc(pagesInReadingOrder(t), func(p page) bool {
		return !slices.ContainsFunc(p.codeBlocks(), codeBlock.isExample)
	})
	if len(pages) < 10 {
		t.Fatalf("only %d pages have examples: the test looks in the wrong place", len(pages))
	}
	return pages
}

// isExample reports whether the block runs against a database. Shell blocks do so only if they
// show their output, because the others start servers or need a cluster.
func (b codeBlock) isExample() bool {
	return b.language == "sql" || b.language == "console" || b.language == "sh" && shellOutput.MatchString(b.text)
}

func startDatabase(t *testing.T) *embedded.DB {
	db, err := embedded.Start(embedded.Config{Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Stop(context.Background()) })
	return db
}

// runExamples runs a page's SQL blocks in one session, with its transcripts in between. The shell
// blocks share variables, so they run afterwards as one script.
func runExamples(t *testing.T, db *embedded.DB, p page) {
	conn, err := pgconn.Connect(t.Context(), db.DSN())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	var script string
	for _, block := range p.codeBlocks() {
		switch {
		case !block.isExample():
		case block.language == "sql":
			runSQL(t, conn, block.text)
		case block.language == "console":
			runTranscript(t, db, block.text)
		default:
			script += block.text
		}
	}
	if script != "" {
		runShell(t, db, script)
	}
}

// statement is an SQL example with the rows or the SQLSTATE that its comment promises.
type statement struct{ sql, rows, state string }

// trailingComment is a comment after the semicolon that ends a statement.
var trailingComment = regexp.MustCompile(`; +--.*`)

func runSQL(t *testing.T, conn *pgconn.PgConn, block string) {
	var want statement
	for line := range strings.Lines(block) {
		code, rows, _ := strings.Cut(strings.TrimRight(line, "\n"), "-- => ")
		code, state, _ := strings.Cut(code, "-- error ")
		code = strings.TrimRight(trailingComment.ReplaceAllString(code, ";"), " ")
		want = statement{want.sql + code + "\n", want.rows + rows, want.state + state}
		if inBody := strings.Count(want.sql, "$$")%2 == 1; inBody || !strings.HasSuffix(code, ";") {
			continue
		}
		switch rows, failure := query(t, conn, want.sql); {
		case failure.Code != want.state:
			t.Errorf("%sgot SQLSTATE %q (%s), want %q", want.sql, failure.Code, failure.Message, want.state)
		case want.rows != "" && rows != want.rows:
			t.Errorf("%sgot  %s\nwant %s", want.sql, rows, want.rows)
		}
		want = statement{}
	}
	if want.sql != "" {
		t.Errorf("the example does not end with a semicolon:\n%s", want.sql)
	}
}

// query returns a statement's rows in the manual's notation, or its error.
func query(t *testing.T, conn *pgconn.PgConn, sql string) (string, pgconn.PgError) {
	results, err := conn.Exec(t.Context(), sql).ReadAll()
	if failure, ok := errors.AsType[*pgconn.PgError](err); ok {
		return "", *failure
	}
	if err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
	var rows []string
	for _, result := range results {
		for _, row := range result.Rows {
			var cells []string
			for _, cell := range row {
				cells = append(cells, string(cell))
			}
			rows = append(rows, strings.Join(cells, " | "))
		}
	}
	return strings.Join(rows, "; "), pgconn.PgError{}
}

const (
	psqlPrompt  = "nodedb=# "
	redisPrompt = "127.0.0.1:6381> "
)

// runTranscript types the commands of a psql or redis-cli session into the real client, and
// compares the output. It skips the shell command that starts the client.
func runTranscript(t *testing.T, db *embedded.DB, transcript string) {
	prompt, cmd := psqlPrompt, (*exec.Cmd)(nil)
	if strings.Contains(transcript, psqlPrompt) {
		cmd = exec.CommandContext(t.Context(), peer.Find(t, "psql"), "-X", db.DSN())
	} else {
		host, port, err := net.SplitHostPort(db.Addr("resp"))
		if err != nil {
			t.Fatal(err)
		}
		prompt, cmd = redisPrompt, exec.CommandContext(t.Context(), peer.Find(t, "redis-cli"), "--no-raw", "-h", host, "-p", port)
	}
	var input, want string
	for line := range strings.Lines(transcript) {
		if command, ok := strings.CutPrefix(line, prompt); ok {
			input += command
		} else if !strings.HasPrefix(line, "$ ") {
			want += line
		}
	}
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "REDISCLI_AUTH=" + db.Password()}
	cmd.Stdin = strings.NewReader(input)
	got, err := cmd.CombinedOutput()
	if err != nil || trimLines(string(got)) != trimLines(want) {
		t.Errorf("%serror %v, got\n%swant\n%s", input, err, got, want)
	}
}

var trailingSpaces = regexp.MustCompile(`(?m) +$`)

func trimLines(text string) string {
	return strings.TrimRight(trailingSpaces.ReplaceAllString(text, ""), "\n")
}

var shellOutput = regexp.MustCompile(`(?m)^# => (.*\n)`)

// runShell runs the examples of the HTTP API, and compares their output with the "# =>" comments.
func runShell(t *testing.T, db *embedded.DB, script string) {
	peer.Find(t, "curl")
	peer.Find(t, "jq")
	var want string
	for _, m := range shellOutput.FindAllStringSubmatch(script, -1) {
		want += m[1]
	}
	cmd := exec.CommandContext(t.Context(), peer.Find(t, "bash"), "-eo", "pipefail", "-c", script)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "PASSWORD=" + db.Password(), "NODEDB=http://" + db.Addr("http")}
	if got, err := cmd.CombinedOutput(); err != nil || string(got) != want {
		t.Errorf("error %v, got\n%swant\n%s", err, got, want)
	}
}
