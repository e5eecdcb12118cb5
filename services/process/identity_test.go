package process

import (
	"bufio"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/pki"
)

func TestIdentityLastsAndItsEpochRises(t *testing.T) {
	dir := t.TempDir()
	if _, err := ReadIdentity(dir); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("before the first start: %v", err)
	}
	first, err := Boot(dir, pki.Storage, "")
	if err != nil {
		t.Fatal(err)
	}
	if first.Epoch != 1 || first.Role != pki.Storage || !strings.HasPrefix(first.Node, "storage-") {
		t.Errorf("first start: %+v", first)
	}
	if err := pki.ValidateName(first.Node); err != nil {
		t.Error(err)
	}
	for want := uint64(2); want < 5; want++ {
		again, err := Boot(dir, pki.Storage, "")
		if err != nil || again.Node != first.Node || again.Epoch != want {
			t.Errorf("start %d: %+v, %v", want, again, err)
		}
	}
	if got, err := ReadIdentity(dir); err != nil || got.Epoch != 4 || got.Node != first.Node {
		t.Errorf("read: %+v, %v", got, err)
	}
	// A wiped directory gets a new identity.
	if err := os.Remove(filepath.Join(dir, identityFile)); err != nil {
		t.Fatal(err)
	}
	if wiped, err := Boot(dir, pki.Storage, ""); err != nil || wiped.Node == first.Node || wiped.Epoch != 1 {
		t.Errorf("after a wipe: %+v, %v", wiped, err)
	}
}

func TestIdentityThatDoesNotFitIsRefused(t *testing.T) {
	dir := t.TempDir()
	var usage *UsageError
	if _, err := Boot(dir, pki.Gateway, "No/Name"); !errors.As(err, &usage) {
		t.Errorf("a bad name: %v", err)
	}
	if _, err := Boot(dir, pki.Gateway, "g1"); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		role pki.Role
		node string
		want string
	}{
		{pki.Storage, "g1", `role "gateway", not "storage"`},
		{pki.Gateway, "g2", "belongs to node g1, not g2"},
	} {
		if _, err := Boot(dir, c.role, c.node); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%v %s: got %v, want %q", c.role, c.node, err, c.want)
		}
	}
	if id, err := Boot(dir, pki.Gateway, "g1"); err != nil || id.Epoch != 2 {
		t.Errorf("refusals raise the epoch: %+v, %v", id, err)
	}
	for _, c := range []struct{ content, want string }{
		{"", "corrupt"},
		{"{", "corrupt"},
		{`{"version":1,"node":"g1","role":"gateway"}`, "corrupt"},
		{`{"version":1,"node":"../g1","role":"gateway","epoch":3}`, "corrupt"},
		{`{"version":1,"node":"g1","role":"king","epoch":3}`, "corrupt"},
		{`{"version":1,"node":"g1","role":"gateway","epoch":-3}`, "corrupt"},
		{`{"version":1,"node":"g1","role":"gateway","epoch":3,"x":1}`, "corrupt"},
		{`{"version":99,"name":"g1"}`, "later release"},
		{strings.Repeat(" ", 5000), "corrupt"},
	} {
		if err := os.WriteFile(filepath.Join(dir, identityFile), []byte(c.content), 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := Boot(dir, pki.Gateway, "g1")
		if err == nil || !strings.Contains(err.Error(), c.want) || c.want == "corrupt" && !errors.Is(err, dberr.DataCorrupted) {
			t.Errorf("%.60s: got %v, want %q", c.content, err, c.want)
		}
	}
}

// A start that is killed at any moment leaves a readable identity, and no epoch is ever returned
// twice.
func TestIdentitySurvivesKills(t *testing.T) {
	if dir := os.Getenv("NODEDB_TEST_BOOT"); dir != "" {
		for {
			id, err := Boot(dir, pki.Storage, "")
			if err != nil {
				fmt.Println("failed", err)
				os.Exit(1)
			}
			fmt.Println(id.Node, id.Epoch)
		}
	}
	kills := 20
	if testing.Short() {
		kills = 5
	}
	dir, name, highest := t.TempDir(), "", uint64(0)
	for range kills {
		cmd := exec.Command(os.Args[0], "-test.run", "^TestIdentitySurvivesKills$")
		cmd.Env = append(os.Environ(), "NODEDB_TEST_BOOT="+dir)
		out, err := cmd.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		lines := bufio.NewScanner(out)
		for n := 0; lines.Scan(); n++ {
			if n == 10 {
				cmd.Process.Kill() // Its output so far is still read.
			}
			var node string
			var epoch uint64
			if c, _ := fmt.Sscan(lines.Text(), &node, &epoch); c != 2 {
				if n >= 10 {
					break // The kill truncated this line.
				}
				t.Fatalf("a start says %q", lines.Text())
			}
			if epoch <= highest || name != "" && node != name {
				t.Fatalf("%s %d comes after %s %d", node, epoch, name, highest)
			}
			name, highest = node, epoch
		}
		cmd.Process.Kill()
		cmd.Wait()
	}
	if highest < uint64(kills) {
		t.Errorf("only %d starts", highest)
	}
}
