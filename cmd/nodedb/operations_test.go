package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"nodedb.internal/services/rpc/pki"
)

var shellBlock = regexp.MustCompile("(?ms)^```sh\n(.*?)^```$")

// The commands of docs/operate/certificates.md work in order, and after each block a
// membership process could use the directory.
func TestOperationsOnCertificates(t *testing.T) {
	text, err := os.ReadFile(filepath.Join("..", "..", "docs", "operate", "certificates.md"))
	if err != nil {
		t.Fatal(err)
	}
	blocks := shellBlock.FindAllStringSubmatch(string(text), -1)
	if len(blocks) < 5 {
		t.Fatalf("%d blocks of commands", len(blocks))
	}
	dir, bin := t.TempDir(), t.TempDir()
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(exe, filepath.Join(bin, "nodedb")); err != nil {
		t.Fatal(err)
	}
	state := func() *pki.Files {
		t.Helper()
		f, err := pki.LoadFiles(filepath.Join(dir, "certs"))
		if err != nil {
			t.Fatal(err)
		}
		return f
	}
	var signers []pki.Fingerprint
	for _, block := range blocks {
		cmd := exec.Command("sh", "-ec", block[1])
		cmd.Dir = dir
		cmd.Env = append(command(t).Env, "PATH="+bin+":"+os.Getenv("PATH"))
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s%v\n%s", block[1], err, out)
		}
		f := state()
		signers = append(signers, pki.FingerprintOf(f.CA.Certificate()))
		if len(f.Tokens) != 1 || f.Tokens[0].CA != signers[len(signers)-1] {
			t.Errorf("after\n%sthe tokens are %v", block[1], f.Tokens)
		}
		for _, name := range []string{"ca.key", "join-token"} {
			if info, err := os.Stat(filepath.Join(dir, "certs", name)); err != nil || info.Mode().Perm() != 0o600 {
				t.Errorf("after\n%s%s: %v, %v", block[1], name, info.Mode(), err)
			}
		}
	}
	if n := len(signers); signers[0] != signers[n-3] || signers[n-3] == signers[n-2] || signers[n-2] != signers[n-1] {
		t.Errorf("signers, block by block: %v", signers)
	}
	if f := state(); len(f.Trusted) != 1 {
		t.Errorf("%d authorities are trusted at the end", len(f.Trusted))
	}
}
