package main

import (
	"fmt"
	"strings"
	"testing"

	"nodedb.internal/services/testkit/peer"
)

func TestBenchSeries(t *testing.T) {
	to, sql, dir := fmt.Sprint("127.0.0.1:", peer.Port(t)), fmt.Sprint("127.0.0.1:", peer.Port(t)), t.TempDir()
	in := start(t, dir, "--ilp-addr", to, "--pg-addr", sql)
	defer in.stop(t)
	bench := []string{"bench", "series", "--to", to, "--hosts", "7", "--span", "10m", "--batch", "50"}
	if _, errs, code := run(t, append(bench, "--data", t.TempDir())...); code != 1 || !strings.Contains(errs, "The password comes from") {
		t.Errorf("without a password: exit code %d, %q", code, errs)
	}
	if _, errs, code := run(t, append(bench, "--span", "1s")...); code != 2 {
		t.Errorf("with a span below one interval: exit code %d, %q", code, errs)
	}
	out, errs, code := run(t, append(bench, "--data", dir)...)
	_, suggested, _ := strings.Cut(out, "`nodedb sql`:\n")
	if code != 0 || !strings.HasPrefix(out, "Wrote 420 rows of 7 hosts") {
		t.Fatalf("exit code %d, %q, %q", code, out, errs)
	}
	out, errs, code = run(t, "sql", "--data", dir, "--addr", sql, "-o", "csv", "-c", suggested,
		"-c", "SELECT count(*), count(DISTINCT hostname), (SELECT count(*) FROM nodedb_series_columns) FROM bench.cpu")
	if code != 0 || !strings.HasSuffix(out, "\n420,7,21\n") {
		t.Errorf("exit code %d, %q, %q", code, out, errs)
	}
}
