package main

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestCerts(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "certs")
	out, errs, code := run(t, "certs", "init", "--out", dir, "--cluster", "prod", "--san", "db.example.com,10.0.0.7")
	if code != 0 || !strings.Contains(out, "cluster prod") {
		t.Fatalf("init: %q %q, exit code %d", out, errs, code)
	}
	before, err := os.ReadFile(filepath.Join(dir, "ca.key"))
	if err != nil {
		t.Fatal(err)
	}
	if _, errs, code = run(t, "certs", "init", "--out", dir); code != 1 || !strings.Contains(errs, "--if-missing") {
		t.Errorf("a second time: %q, exit code %d", errs, code)
	}
	if out, errs, code = run(t, "certs", "init", "--out", dir, "--if-missing"); code != 0 || !strings.Contains(out, "nothing to do") {
		t.Errorf("if missing: %q %q, exit code %d", out, errs, code)
	}
	if after, err := os.ReadFile(filepath.Join(dir, "ca.key")); err != nil || string(after) != string(before) {
		t.Errorf("the authority's key was overwritten: %v", err)
	}
	if out, errs, code = run(t, "certs", "admin", "--certs", dir, "--name", "alice"); code != 0 || !strings.Contains(out, "alice.crt is valid until 20") {
		t.Errorf("admin: %q %q, exit code %d", out, errs, code)
	}
	out, errs, code = run(t, "certs", "show", dir)
	for _, want := range []string{"nodedb://prod/admin/admin", "nodedb://prod/admin/alice", "authority: NodeDB cluster prod", "join-token"} {
		if code != 0 || !strings.Contains(out, want) {
			t.Errorf("show: want %q in\n%s%s", want, out, errs)
		}
	}
	token, err := os.ReadFile(filepath.Join(dir, "join-token"))
	if err != nil {
		t.Fatal(err)
	}
	if secret := strings.TrimSpace(string(token)); strings.Contains(out, secret[strings.LastIndex(secret, ".")+1:]) {
		t.Errorf("the token's secret is shown:\n%s", out)
	}
	// Other tools can use the files as they are.
	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, "alice.crt"), filepath.Join(dir, "alice.key"))
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	ca, err := os.ReadFile(filepath.Join(dir, "ca.crt"))
	if err != nil || !roots.AppendCertsFromPEM(ca) {
		t.Fatalf("ca.crt: %v", err)
	}
	if _, err := pair.Leaf.Verify(x509.VerifyOptions{Roots: roots, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}); err != nil {
		t.Error(err)
	}
}

func TestCertsThatAreRefused(t *testing.T) {
	dir := t.TempDir()
	for _, c := range []struct {
		args string
		code int
		want string
	}{
		{"certs init --out " + dir + "/a --cluster Prod", 1, "cluster"},
		{"certs init --out " + dir + "/a --cluster a.b", 1, "dots"},
		{"certs init --out " + dir + "/a --san *.example.com", 2, "--san"},
		{"certs admin --certs " + dir, 1, "ca.key"},
		{"certs admin --certs " + dir + " --name ../x", 2, "--name"},
		{"certs show " + dir, 1, "certs init"},
		{"certs show a b", 2, "arg"},
		{"health --addr x", 2, "host:port"},
	} {
		_, errs, code := run(t, strings.Fields(c.args)...)
		if code != c.code || !strings.Contains(errs, c.want) {
			t.Errorf("%s: %q, exit code %d; want %q, %d", c.args, errs, code, c.want, c.code)
		}
	}
	if _, err := os.Stat(filepath.Join(dir, "a")); err == nil {
		t.Error("what is refused leaves a directory")
	}
}

func TestShowMarksWhatHasEnded(t *testing.T) {
	dir := t.TempDir()
	if _, errs, code := run(t, "certs", "init", "--out", dir+"/c"); code != 0 {
		t.Fatal(errs)
	}
	for days, want := range map[int]string{0: "", 710: "days left)", 800: "(ended)"} {
		var out strings.Builder
		if err := showCerts(&out, dir+"/c", time.Now().AddDate(0, 0, days)); err != nil {
			t.Fatal(err)
		}
		if got := out.String(); !strings.Contains(got, want) || want == "" && strings.ContainsAny(got, "()") {
			t.Errorf("after %d days want %q in\n%s", days, want, got)
		}
	}
}

func TestHealth(t *testing.T) {
	ready := true
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/readyz" && !ready {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		w.Write([]byte(r.URL.Path + "\n"))
	}))
	defer s.Close()
	addr := s.Listener.Addr().String()
	if out, errs, code := run(t, "health", "--addr", addr); code != 0 || out != "/readyz\n" {
		t.Errorf("%q %q, exit code %d", out, errs, code)
	}
	ready = false
	if _, errs, code := run(t, "health", "--addr", addr); code != 1 || !strings.Contains(errs, "not healthy: /readyz") {
		t.Errorf("%q, exit code %d", errs, code)
	}
	if out, errs, code := run(t, "health", "--live", "--addr", addr); code != 0 || out != "/startupz\n" {
		t.Errorf("%q %q, exit code %d", out, errs, code)
	}
	// The command also takes the address from NODEDB_METRICS, even if it is a wildcard address.
	_, port, _ := strings.Cut(addr, ":")
	ready = true
	cmd := command(t, "health")
	cmd.Env = append(cmd.Env, "NODEDB_METRICS=:"+port)
	if out, err := cmd.Output(); err != nil || string(out) != "/readyz\n" {
		t.Errorf("%q, %v", out, err)
	}
	s.Close()
	if _, errs, code := run(t, "health", "--addr", addr); code != 1 || !strings.Contains(errs, "not healthy") {
		t.Errorf("%q, exit code %d", errs, code)
	}
}
