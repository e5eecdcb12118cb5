package wire

import "testing"

// The keys of statements, tries and evaluations increase, and each key identifies its statement.
func TestKeysOfASession(t *testing.T) {
	var k Idempotency
	if k.Given() {
		t.Error("the zero key is one")
	}
	first := k.Statement()
	second := first.Evaluation()
	again := second.Try()
	third := again.Evaluation()
	next := third.Statement()
	keys := []Idempotency{first, second, again, third, next}
	for i := 1; i < len(keys); i++ {
		if keys[i].Sequence <= keys[i-1].Sequence {
			t.Errorf("key %d is %x, after %x", i, keys[i].Sequence, keys[i-1].Sequence)
		}
	}
	for i, k := range keys[:4] {
		if k.First() != first.Sequence || !k.Given() {
			t.Errorf("key %d began at %x, want %x", i, k.First(), first.Sequence)
		}
		if k.Tried() != (i >= 2) {
			t.Errorf("key %d was tried: %v", i, k.Tried())
		}
	}
	if next.First() != next.Sequence || next.Tried() {
		t.Errorf("the next statement begins at %x, want %x", next.First(), next.Sequence)
	}
}
