package sqldiff

import (
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/peer"
)

var record = flag.Bool("record", false, "record PostgreSQL's answers to the scripts in testdata/recorded")

// maxFailures is the maximum number of differences that are printed for a script.
const maxFailures = 200

// checksViewsOnConflict is the first server_version_num of PostgreSQL 15 in which ON CONFLICT DO UPDATE
// fails at a row that the view hides.
const checksViewsOnConflict = 150020

// minimumVersions lists the scripts that older releases of PostgreSQL 15 answer differently. Such a
// release is neither recorded nor compared with.
var minimumVersions = map[string]int{"viewupserts": checksViewsOnConflict}

// TestScripts runs every script on a new NodeDB. By default it compares the answers with those
// recorded from PostgreSQL, in the script's recorded mode. With NODEDB_TEST_LONG it compares them
// with a live PostgreSQL in every mode, and checks that the recordings are current. With -record
// it first records PostgreSQL's answers again.
func TestScripts(t *testing.T) {
	var postgres *peer.Postgres
	if *record || !length.Sample() {
		postgres = startPostgres(t)
	}
	excuses, err := ReadExcuses("testdata/excuses.txt")
	if err != nil {
		t.Fatal(err)
	}
	paths, err := filepath.Glob("testdata/*.sql")
	if err != nil || len(paths) == 0 {
		t.Fatalf("no scripts: %v", err)
	}
	var total Report
	ran := 0
	for _, path := range paths {
		name := strings.TrimSuffix(filepath.Base(path), ".sql")
		t.Run(name, func(t *testing.T) {
			ran++
			statements, err := ReadScript(path)
			if err != nil {
				t.Fatal(err)
			}
			s := &scriptTest{name: name, statements: statements, excuses: excuses}
			tooOld := postgres != nil && minimumVersions[name] != 0 && serverVersion(t, postgres.DSN()) < minimumVersions[name]
			if tooOld {
				t.Logf("using the recording, because the installed PostgreSQL is older than %d", minimumVersions[name])
			} else if *record {
				s.record(t, postgres)
			}
			if length.Sample() || tooOld {
				s.compareWithRecording(t)
			} else {
				s.compareWithPostgres(t, postgres)
			}
			total.Add(s.report)
		})
	}
	t.Log(total)
	if length.Sample() || ran < len(paths) {
		return // the statements that did not run may need the excuses
	}
	for _, e := range excuses {
		if e.Used == 0 {
			t.Errorf("excuses.txt:%d: no statement needs this excuse: %v", e.Line, e.Pattern)
		}
	}
}

// TestRecordingsHaveScripts finds recordings that were left behind when a script was removed.
func TestRecordingsHaveScripts(t *testing.T) {
	files, err := os.ReadDir("testdata/recorded")
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		if _, err := os.Stat("testdata/" + strings.TrimSuffix(f.Name(), ".jsonl") + ".sql"); err != nil {
			t.Errorf("recording %s has no script: %v", f.Name(), err)
		}
	}
}

// scriptTest runs one script. Both servers start empty, so that the answers do not depend on
// which other scripts ran before.
type scriptTest struct {
	name       string
	statements []*Statement
	excuses    []*Excuse
	report     Report
}

func (s *scriptTest) recordingPath() string { return "testdata/recorded/" + s.name + ".jsonl" }

func (s *scriptTest) recordAdvice() string {
	return "To record PostgreSQL's answers again, run: make record RUN=" + s.name
}

func (s *scriptTest) statementsFor(m Mode) []*Statement {
	return slices.DeleteFunc(slices.Clone(s.statements), func(x *Statement) bool { return !x.Runs(m) })
}

// play runs the script on one server, in a new session, and returns the answers.
func (s *scriptTest) play(t *testing.T, dsn string, m Mode) []*Outcome {
	c, err := Dial(t.Context(), dsn, settings)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if m != RecordedMode(s.name) { // the recorded mode runs first
		if err := c.Clean(t.Context(), s.statements); err != nil {
			t.Fatal(err)
		}
	}
	var answers []*Outcome
	for _, x := range s.statementsFor(m) {
		answers = append(answers, c.Run(t.Context(), x, m))
	}
	return answers
}

func (s *scriptTest) record(t *testing.T, postgres *peer.Postgres) {
	m := RecordedMode(s.name)
	resetPostgres(t, postgres)
	if err := WriteRecording(s.recordingPath(), s.statementsFor(m), s.play(t, postgres.DSN(), m)); err != nil {
		t.Fatal(err)
	}
}

func (s *scriptTest) readRecording(t *testing.T) []*Outcome {
	answers, err := ReadRecording(s.recordingPath(), s.statementsFor(RecordedMode(s.name)))
	if err != nil {
		t.Fatalf("%v\n%s", err, s.recordAdvice())
	}
	return answers
}

func (s *scriptTest) compareWithRecording(t *testing.T) {
	m := RecordedMode(s.name)
	s.compare(t, m, s.readRecording(t), s.play(t, startNodeDB(t), m))
}

func (s *scriptTest) compareWithPostgres(t *testing.T, postgres *peer.Postgres) {
	resetPostgres(t, postgres)
	nodedb := startNodeDB(t)
	for i := range Mode(numModes) {
		m := (RecordedMode(s.name) + i) % numModes
		want := s.play(t, postgres.DSN(), m)
		s.compare(t, m, want, s.play(t, nodedb, m))
		if i == 0 {
			t.Run("recording", func(t *testing.T) { s.checkRecording(t, want) })
		}
	}
}

// checkRecording fails if the live server no longer gives the recorded answers.
func (s *scriptTest) checkRecording(t *testing.T, live []*Outcome) {
	m := RecordedMode(s.name)
	recorded := s.readRecording(t)
	for i, x := range s.statementsFor(m) {
		if d := Compare(x, live[i], recorded[i]); !d.Equal() {
			t.Errorf("%s:%d: the recording is stale (%v)\n%s\nlive:\n%vrecorded:\n%v%s",
				x.File, x.Line, d, x.SQL, live[i], recorded[i], s.recordAdvice())
		}
	}
}

func (s *scriptTest) compare(t *testing.T, m Mode, want, got []*Outcome) {
	r := &s.report
	for i, x := range s.statementsFor(m) {
		r.Compared++
		d := Compare(x, want[i], got[i])
		if d.Words && !length.Sample() { // recordings lack details and hints
			r.Words++
			if testing.Verbose() {
				t.Logf("words: %s:%d (%s)\n  %s\n  postgres: %v\n  nodedb:   %v", x.File, x.Line, m, x.SQL, want[i].Err, got[i].Err)
			}
		}
		switch {
		case d.Equal():
			r.Equal++
		case applyExcuse(s.excuses, x, got[i]):
			r.Excused++
		default:
			r.Different++
			if r.Different <= maxFailures {
				t.Error(describeDifference(x, m, d, want[i], got[i]))
			}
		}
	}
}
