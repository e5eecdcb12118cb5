package isolation

import (
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
)

// In a prefix of a history, unfinished operations may or may not have taken effect, and errors
// within the prefix are still detected.
func TestBeginningsAreJudged(t *testing.T) {
	op := func(call, end int64, in registerOp, value int64) porcupine.Operation {
		return porcupine.Operation{Call: call, Return: end, Input: in, Output: registerOut{known: true, value: value}}
	}
	write, read := registerOp{kind: 'w', new: 7}, registerOp{kind: 'r'}
	good := []porcupine.Operation{op(1, 10, write, 0), op(2, 3, read, 0), op(4, 5, read, 7), op(6, 7, read, 7)}
	stale := []porcupine.Operation{op(1, 2, write, 0), op(3, 4, read, 0), op(5, 6, read, 7)}
	for n := 1; n <= len(good); n++ {
		if porcupine.CheckOperationsTimeout(registerModel, historyPrefix(good, n), time.Minute) != porcupine.Ok {
			t.Errorf("the first %d operations are refused", n)
		}
	}
	if porcupine.CheckOperationsTimeout(registerModel, historyPrefix(stale, 2), time.Minute) != porcupine.Illegal {
		t.Error("a stale read is not found")
	}
}
