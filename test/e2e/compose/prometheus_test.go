package compose

import (
	"encoding/json"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"nodedb.internal/services/testkit/peer"
)

func TestPrometheusTakesTheConfiguration(t *testing.T) {
	out, err := exec.Command(peer.Find(t, "promtool"), "check", "config", "../../../deploy/prometheus.yml").CombinedOutput()
	if err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// checkPrometheus runs Prometheus with deploy/prometheus.yml on the containers' network, and checks that it
// discovers and scrapes n processes.
func (p *project) checkPrometheus(n int) {
	p.t.Helper()
	const image = "nodedbtest-prometheus"
	p.prometheus(image)
	id := strings.TrimSpace(p.run("docker", "run", "-d", "--network", p.name+"_default",
		"-v", filepath.Join(p.root, "deploy", "prometheus.yml")+":/prometheus.yml:ro", image,
		"/usr/bin/prometheus", "--config.file=/prometheus.yml", "--storage.tsdb.path=/data"))
	defer exec.Command("docker", "rmi", "-f", image).Run()
	defer exec.Command("docker", "rm", "-f", "-v", id).Run()
	addr := strings.TrimSpace(p.run("docker", "inspect", "-f", "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}", id))
	for deadline := time.Now().Add(waitTimeout); ; {
		up, err := query("http://" + addr + ":9090/api/v1/query?query=count(nodedb_startup_phase)")
		if err == nil && up == float64(n) {
			return
		}
		if time.Now().After(deadline) {
			p.t.Errorf("Prometheus has metrics of %v processes of %d, %v\n%s", up, n, err, p.run("docker", "logs", "--tail", "20", id))
			return
		}
		time.Sleep(time.Second) // wait for the next scrape
	}
}

// query returns the result of a Prometheus query as a number, or 0 if the result is empty.
func query(url string) (any, error) {
	resp, err := http.Get(url)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	var answer struct {
		Data struct{ Result []struct{ Value [2]any } }
	}
	if err := json.NewDecoder(resp.Body).Decode(&answer); err != nil || len(answer.Data.Result) == 0 {
		return 0.0, err
	}
	var n float64
	text, _ := answer.Data.Result[0].Value[1].(string)
	err = json.Unmarshal([]byte(text), &n)
	return n, err
}

// prometheus builds an image from the locally installed Prometheus and its libraries.
func (p *project) prometheus(image string) {
	p.t.Helper()
	program := peer.Find(p.t, "prometheus")
	files := []string{program}
	libraries, _ := exec.Command("ldd", program).Output() // a static binary has none
	for _, m := range regexp.MustCompile(`(/\S+) \(0x`).FindAllStringSubmatch(string(libraries), -1) {
		files = append(files, m[1])
	}
	dir := p.t.TempDir()
	for _, f := range files {
		content, err := os.ReadFile(f)
		if err == nil {
			err = os.MkdirAll(filepath.Join(dir, filepath.Dir(f)), 0o755)
		}
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, f), content, 0o755)
		}
		if err != nil {
			p.t.Fatal(err)
		}
	}
	p.run("sh", "-c", "tar -C '"+dir+"' -c . | docker import - "+image)
}
