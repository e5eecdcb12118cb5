package streamview

import (
	"bytes"
	"crypto/sha256"
	"slices"

	"nodedb.internal/gateway-svc/internal/event"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/sql/value"
)

// entryTable has an entry for each result row of a view without groups, and for each group of a view with
// groups. A state is a sequence of values in the encoding of value.AppendValue. The table has no TaskColumn,
// because the entries of a dropped view are deleted in the background.
var entryTable = event.Table{
	Name:    "view_rows",
	Columns: "task bigint, key bytea, row_id bigint NOT NULL, state bytea NOT NULL, PRIMARY KEY (task, key)",
}

const (
	selectEntries    = "SELECT key, row_id, state FROM pg_nodedb_events.view_rows WHERE task = $1 AND key = ANY ($2)"
	upsertEntries    = "UPSERT INTO pg_nodedb_events.view_rows SELECT $1, * FROM unnest($2, $3, $4)"
	deleteAllEntries = "DELETE FROM pg_nodedb_events.view_rows WHERE task = $1"
	deleteEntries    = deleteAllEntries + " AND key = ANY ($2)"
)

// appendEntryKey appends a key that is the same for equal values. A long key is replaced by its hash and one
// more byte, which makes it longer than every key that is stored as it is.
func appendEntryKey(dst []byte, values []value.Value) []byte {
	start := len(dst)
	for _, v := range values {
		dst = value.AppendKey(dst, v, false, false)
	}
	if len(dst)-start <= sha256.Size {
		return dst
	}
	hash := sha256.Sum256(dst[start:])
	return append(append(dst[:start], hash[:]...), 0)
}

func appendValues(dst []byte, values []value.Value) []byte {
	for _, v := range values {
		dst = value.AppendValue(dst, v)
	}
	return dst
}

func decodeValues(encoded []byte) (values []value.Value, err error) {
	for len(encoded) > 0 && err == nil {
		var v value.Value
		v, encoded, err = value.DecodeValue(encoded)
		values = append(values, v)
	}
	return values, err
}

// entry is a row of entryTable that a step changes.
type entry struct {
	key string
	// rowID and stored are the stored row ID and state. rowID is 0 if there is no entry yet.
	rowID  int64
	stored []byte
	// exists says whether the key has an entry after the step. If so, state is its state, and row is the row
	// of the view, or nil if HAVING hides it.
	exists bool
	state  []value.Value
	row    []value.Value
}

// pendingEntries collects the entries for one round of reads and writes.
type pendingEntries struct {
	list  []*entry
	byKey map[string]*entry
	bytes int
}

// add returns the entry for a key, and counts the size of the values that the caller keeps in it.
func (p *pendingEntries) add(key string, values []value.Value) *entry {
	p.bytes += sizeOf(values)
	if p.byKey == nil {
		p.byKey = map[string]*entry{}
	}
	if p.byKey[key] == nil {
		p.byKey[key] = &entry{key: key}
		p.list = append(p.list, p.byKey[key])
	}
	return p.byKey[key]
}

func sizeOf(values []value.Value) (bytes int) {
	for _, v := range values {
		bytes += v.Size()
	}
	return bytes
}

func (p *pendingEntries) isFull() bool {
	return len(p.list) >= physical.MaxWriteRows || p.bytes >= physical.MaxWriteBytes
}

// take returns the entries and empties p.
func (p *pendingEntries) take() []*entry {
	list := p.list
	*p = pendingEntries{}
	return list
}

func (u *update) taskParam() value.Value { return value.NewInt(value.Int8, int64(u.view.ID)) }

func bytea(s string) value.Value { return value.NewString(value.Bytea, s) }

func arrayOf(kind value.Kind, elements []value.Value) value.Value {
	return value.NewArray(value.Of(kind), elements)
}

// loadEntries reads the stored row IDs and states.
func (u *update) loadEntries(entries []*entry) error {
	if u.cleared || len(entries) == 0 {
		return nil
	}
	keys, byKey := make([]value.Value, len(entries)), make(map[string]*entry, len(entries))
	for i, e := range entries {
		keys[i], byKey[e.key] = bytea(e.key), e
	}
	rows, _, err := u.tx.ExecInternal(selectEntries, u.taskParam(), arrayOf(value.Bytea, keys))
	for _, row := range rows {
		e := byKey[row[0].Str()]
		e.rowID, e.stored = row[1].Int(), []byte(row[2].Str())
	}
	return err
}

// storeEntries writes loaded entries and their rows of the view.
func (u *update) storeEntries(entries []*entry) error {
	var gone, keys, rowIDs, states []value.Value
	var hidden, shown []int64
	var rows [][]value.Value
	for _, e := range entries {
		isNew, state := e.rowID == 0, appendValues(nil, e.state)
		switch {
		case !e.exists && isNew:
			continue
		case !e.exists:
			gone = append(gone, bytea(e.key))
		case isNew: // The low bits of a row ID are its vshard, so consecutive IDs spread over all shards.
			u.position.LastRowID++
			e.rowID = u.position.LastRowID
			fallthrough
		case !bytes.Equal(state, e.stored):
			keys, rowIDs, states = append(keys, bytea(e.key)), append(rowIDs, value.NewInt(value.Int8, e.rowID)), append(states, bytea(string(state)))
		case u.shape.Grouped: // The same state gives the same row.
			continue
		}
		if e.row != nil {
			shown, rows = append(shown, e.rowID), append(rows, e.row)
		} else if !isNew {
			hidden = append(hidden, e.rowID)
		}
	}
	var err error
	if gone != nil {
		_, _, err = u.tx.ExecInternal(deleteEntries, u.taskParam(), arrayOf(value.Bytea, gone))
	}
	if keys != nil && err == nil {
		_, _, err = u.tx.ExecInternal(upsertEntries, u.taskParam(), arrayOf(value.Bytea, keys), arrayOf(value.Int8, rowIDs), arrayOf(value.Bytea, states))
	}
	if hidden != nil && err == nil {
		err = u.tx.RunPlan(u.plans.Delete(hidden), nil)
	}
	if shown != nil && err == nil {
		err = u.tx.RunPlan(u.plans.Put(shown, rows), nil)
	}
	return err
}

// inRounds calls do with consecutive parts of a list, each as long as one write may be.
func inRounds[T any](list []T, do func([]T) error) error {
	for part := range slices.Chunk(list, physical.MaxWriteRows) {
		if err := do(part); err != nil {
			return err
		}
	}
	return nil
}
