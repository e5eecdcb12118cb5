package install

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"nodedb.internal/services/base/product"
	"nodedb.internal/services/testkit/peer"
)

// checkout returns the root of the repository, or skips the test.
func checkout(t *testing.T) string {
	t.Helper()
	if os.Getenv("NODEDB_TEST_INSTALL") == "" {
		t.Skip("NODEDB_TEST_INSTALL is not set")
	}
	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	return root
}

// run runs a command in dir and returns its standard output.
func run(t *testing.T, dir string, args ...string) string {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v: %v\n%s%s", args, err, out, &stderr)
	}
	return string(out)
}

func readFile(t *testing.T, path ...string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(path...))
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// serveAndQuery starts a server with the given command, runs a query with the binary, and
// interrupts the process group as Ctrl-C does. It returns what the command wrote.
func serveAndQuery(t *testing.T, dir, binary string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
	cmd.Dir, cmd.SysProcAttr = dir, &syscall.SysProcAttr{Setpgid: true}
	cmd.Env = append(os.Environ(), "NODEDB_DATA="+t.TempDir(), "NODEDB_PG_ADDR=127.0.0.1:0", "NODEDB_METRICS=", "NODEDB_PASSWORD=secret")
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	pipe, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	var output strings.Builder
	reader, psql := bufio.NewReader(io.TeeReader(pipe, &output)), regexp.MustCompile(`psql -h \S+ -p (\d+)`)
	var port []string
	for port == nil {
		line, err := reader.ReadString('\n')
		if err != nil {
			t.Fatalf("%v ended before it was ready:\n%s", args, &output)
		}
		port = psql.FindStringSubmatch(line)
	}
	url := "postgres://nodedb:secret@127.0.0.1:" + port[1] + "/nodedb?sslmode=disable"
	if got := run(t, dir, binary, "sql", "--url", url, "-c", "SELECT version()"); !strings.Contains(got, "NodeDB "+product.Version) {
		t.Errorf("version() is %q, want version %s", got, product.Version)
	}
	if err := syscall.Kill(-cmd.Process.Pid, syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
	if _, err := io.Copy(io.Discard, reader); err != nil {
		t.Fatal(err)
	}
	// After an interrupt, make always ends itself with the same signal.
	if err := cmd.Wait(); err != nil && args[0] != "make" {
		t.Errorf("%v: %v\n%s", args, err, &output)
	}
	return output.String()
}

func TestInstallAndRunFromAClone(t *testing.T) {
	clone, prefix := filepath.Join(t.TempDir(), "nodedb"), t.TempDir()
	run(t, prefix, "git", "clone", "--quiet", "--depth=1", "file://"+checkout(t), clone)
	run(t, clone, "make", "install", "PREFIX="+prefix)
	binary := filepath.Join(prefix, "bin", "nodedb")
	if got := run(t, prefix, binary, "--version"); !strings.HasPrefix(got, "NodeDB "+product.Version) {
		t.Errorf("--version prints %q, want version %s", got, product.Version)
	}
	output := serveAndQuery(t, clone, binary, "make", "run")
	if !strings.Contains(output, "Compiling") || strings.Contains(output, "***") {
		t.Errorf("make run must say that it compiles, and end without an error:\n%s", output)
	}
}

func TestPackagesRunOutsideTheCheckout(t *testing.T) {
	root, dpkg := checkout(t), peer.Find(t, "dpkg-deb")
	dist, unpacked := t.TempDir(), t.TempDir()
	run(t, root, "make", "package", "SYSTEMS=linux/"+runtime.GOARCH, "DIST="+dist)

	run(t, dist, dpkg, "--extract", "nodedb_"+product.Version+"_"+runtime.GOARCH+".deb", unpacked)
	for file, want := range map[string]string{
		"usr/share/doc/nodedb/THIRD-PARTY-NOTICES":     "github.com/hashicorp/raft@",
		"usr/share/bash-completion/completions/nodedb": "complete ",
	} {
		if !strings.Contains(readFile(t, unpacked, file), want) {
			t.Errorf("%s does not contain %q", file, want)
		}
	}
	if man := run(t, unpacked, "gzip", "-dc", "usr/share/man/man1/nodedb.1.gz"); !strings.Contains(man, "nodedb cluster explain") {
		t.Errorf("the man page does not describe the commands:\n%.500s", man)
	}
	// Start the server as the systemd unit does, with its absolute paths inside the unpacked tree.
	unit := regexp.MustCompile(`(?m)^ExecStart=(.*)$`).FindStringSubmatch(readFile(t, unpacked, "lib/systemd/system/nodedb.service"))
	if unit == nil {
		t.Fatal("the systemd unit has no ExecStart")
	}
	command := strings.Fields(unit[1])
	for i, word := range command {
		if filepath.IsAbs(word) {
			command[i] = filepath.Join(unpacked, word)
		}
	}
	serveAndQuery(t, unpacked, command[0], command...)

	name := "nodedb-" + product.Version + "-linux-" + runtime.GOARCH
	run(t, dist, "tar", "-xzf", name+".tar.gz")
	binary := filepath.Join(dist, name, "nodedb")
	serveAndQuery(t, dist, binary, binary, "start")
}

// The test follows the guide literally: it runs the shell blocks and saves the Go block.
func TestEmbeddingGuide(t *testing.T) {
	root, dir := checkout(t), t.TempDir()
	if err := os.Symlink(root, filepath.Join(dir, "nodedb")); err != nil {
		t.Fatal(err)
	}
	script := "unset GOWORK\n"
	for _, block := range regexp.MustCompile("(?s)```(sh|go)\n(.*?)```").FindAllStringSubmatch(readFile(t, root, "docs/guides/embedding.md"), -1) {
		if block[1] == "go" {
			script += "cat >main.go <<'EOF'\n" + block[2] + "EOF\n"
		} else {
			script += block[2]
		}
	}
	if got := run(t, dir, "bash", "-ec", script); got != "42\n" {
		t.Errorf("the program prints %q, want 42", got)
	}
}
