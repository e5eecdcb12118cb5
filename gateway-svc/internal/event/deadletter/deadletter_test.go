package deadletter

import (
	"errors"
	"strings"
	"testing"

	"nodedb.internal/gateway-svc/internal/event"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

// fullTable is a transaction in which a consumer has a given number of dead letters.
type fullTable struct {
	event.Tx
	letters  int64
	inserted []string // the events
}

func (f *fullTable) ExecInternal(sql string, params ...value.Value) ([][]value.Value, int64, error) {
	if strings.HasPrefix(sql, "INSERT") {
		f.letters, f.inserted = f.letters+1, append(f.inserted, params[len(params)-1].Str())
	}
	return [][]value.Value{{value.NewInt(value.Int8, f.letters)}}, 1, nil
}

func TestLimits(t *testing.T) {
	tx, cause := &fullTable{letters: maxLetters - 1}, errors.New("rejected")
	large := Event{Key: []byte("7"), After: []byte(`"` + strings.Repeat("x", maxRowBytes) + `"`)}
	if err := Add(tx, 1, large, 1, cause); err != nil || !strings.HasSuffix(tx.inserted[0], `"key":7,"rows_omitted":true}`) {
		t.Fatalf("a large event was stored as %.200q: %v", tx.inserted, err)
	}
	// Without the pause, the runner would take the error's class for a temporary one and hide it.
	if err := Add(tx, 1, Event{}, 1, cause); !errors.Is(err, dberr.ConfigurationLimitExceeded) || event.IsTemporary(err) || len(tx.inserted) > 1 {
		t.Errorf("the letter after the last one got %v, want a pause", err)
	}
}
