package rules

import (
	"os/exec"
	"strings"
	"testing"
)

// Every shell command of the README is either a target of the Makefile or belongs to the section
// that test/e2e/compose runs. The README's other examples run with those of the manual.
func TestReadmeCommandsExist(t *testing.T) {
	dir := root(t)
	readme := readPage(t, dir, "README.md")
	_, composeSection, _ := strings.Cut(readme.text, "\n## Run a cluster\n")
	composeSection, _, _ = strings.Cut(composeSection, "\n## ")
	targets := 0
	for _, block := range readme.codeBlocks() {
		if block.language != "sh" {
			continue
		}
		for line := range strings.Lines(block.text) {
			command, _, _ := strings.Cut(line, "#")
			switch words := strings.Fields(command); {
			case len(words) == 0:
			case words[0] == "make" && len(words) == 2:
				targets++
				if out, err := exec.Command("make", "-C", dir, "-n", words[1]).CombinedOutput(); err != nil {
					t.Errorf("%s%s", line, out)
				}
			case words[0] != "docker" && words[0] != "psql" && words[0] != "echo", !strings.Contains(composeSection, line):
				t.Errorf("no test runs this command of the README: %s", line)
			}
		}
	}
	if targets == 0 {
		t.Error("the README shows no make command: the test looks in the wrong place")
	}
}
