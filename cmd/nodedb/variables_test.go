package main

import (
	"strings"
	"testing"
)

func TestVariablesThatAreNoSettingsAreNamed(t *testing.T) {
	cmd := command(t, "version")
	cmd.Env = append(cmd.Env, "NODEDB_LOG_LEVL=info", "NODEDB_PASSWORD=x", "NODEDB_SCRAPE=:1", "NODEDB_CERTS=x", "NODEDB_PORT_6432_TCP=tcp://10.0.0.1:6432", "NODEDB_SOMETHING_ELSE=1")
	var errs strings.Builder
	cmd.Stderr = &errs
	if err := cmd.Run(); err != nil {
		t.Fatal(err)
	}
	want := "nodedb: the environment variable NODEDB_LOG_LEVL is not a setting and is ignored: did you mean NODEDB_LOG_LEVEL?\n" +
		"nodedb: the environment variable NODEDB_SOMETHING_ELSE is not a setting and is ignored\n"
	if errs.String() != want {
		t.Errorf("warned\n%swant\n%s", &errs, want)
	}
}

func TestABadClockOffsetIsAMistake(t *testing.T) {
	cmd := command(t, "start", "--data", t.TempDir(), "--listen", "127.0.0.1:0", "--metrics", "")
	cmd.Env = append(cmd.Env, "NODEDB_TEST_CLOCK_OFFSET=late")
	out, _ := cmd.CombinedOutput()
	if code := cmd.ProcessState.ExitCode(); code != 2 || !strings.Contains(string(out), "NODEDB_TEST_CLOCK_OFFSET") || strings.Contains(string(out), "panic") {
		t.Errorf("exit code %d, %s", code, out)
	}
}
