package fault

import (
	"math/rand/v2"
	"testing"

	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/seed"
	"nodedb.internal/test/isolation/keyspaces"
)

// The server is killed repeatedly while Redis clients write objects of all types, and must keep
// every acknowledged write. Restarts alternate between a memory limit that fits all keys and one
// that fits only a few.
func TestKillUnderKeyspaces(t *testing.T) {
	random := seed.Of(t, 0)
	dir, addr, door := t.TempDir(), freeAddr(t), freeAddr(t)
	roomy := []string{"--resp-addr", door}
	args := [][]string{append(roomy, keyspaces.Tight...), roomy}
	s := serve(t, dir, addr, args[0]...)
	defer func() { s.Kill() }()
	p := s.pool(1)
	mustExec(t, p, keyspaces.Create)
	p.Close()
	h, err := keyspaces.New("sesame", door)
	if err != nil {
		t.Fatal(err)
	}
	stop := h.Start(random)
	defer stop()
	rng := rand.New(rand.NewPCG(random, 0))
	kills := length.Setting(t, "NODEDB_TEST_KEYSPACE_KILLS", length.Of(3, 6, 200))
	for round := 1; ; round++ {
		if err := h.Progress(10 + rng.Int64N(60)); err != nil {
			s.Kill()
			t.Fatalf("round %d: %v\n%v\n%s", round, err, h, s.out.String())
		}
		if round > kills {
			break
		}
		s.Kill()
		s = serve(t, dir, addr, args[round%2]...)
	}
	stop()
	if err := h.Check(); err != nil {
		t.Error(err)
	}
	t.Log(h)
}
