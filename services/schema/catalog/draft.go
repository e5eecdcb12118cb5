package catalog

import (
	"encoding/hex"
	"slices"

	"nodedb.internal/services/base/dberr"
)

// DDL in a transaction changes catalog records in place, where storage can find them. A Draft
// record shows that the transaction has not ended. A RecordLock locks each changed record and keeps
// its earlier value, which other transactions see.
var (
	Drafts      = defineKind(Kind[Draft]{name: "draft", key: func(d *Draft) string { return d.ID.Key() }})
	RecordLocks = defineKind(Kind[RecordLock]{name: "hold", key: (*RecordLock).Key, public: (*RecordLock).withoutSecrets})
)

// DraftPrimaryVShard is the vshard that holds the commit record of every transaction with a draft.
const DraftPrimaryVShard uint16 = 0

// DraftID is the ID of a draft's transaction. The zero value means no draft.
type DraftID [16]byte

// Key returns the ID as the key of a record.
func (id DraftID) Key() string { return hex.EncodeToString(id[:]) }

// Draft represents the uncommitted DDL of a transaction. Its changes are numbered from 1. A mark
// identifies a savepoint by the number of the last change before it.
type Draft struct {
	ID         DraftID `json:"id"`
	Savepoints []int   `json:"marks,omitempty"` // savepoints that it can roll back to, in addition to 0
}

// RecordLock is a draft's lock on one catalog record.
type RecordLock struct {
	Draft DraftID `json:"draft"`
	// Before holds earlier values of the record, in the order of the changes. The first is the
	// committed value.
	Before []Before `json:"before"`
	// Indexes maps every index that a collection has had during the draft to its Keys.
	Indexes map[ID]ID `json:"indexes,omitempty"`
	// Bytes is the size of the largest value that the record has had.
	Bytes int `json:"bytes"`
}

// Before is the value of a record before a numbered change.
type Before struct {
	Change int    `json:"change"`
	Record Record `json:"record"`
}

// Key returns the key under which the lock itself is stored in the catalog.
func (h *RecordLock) Key() string {
	if len(h.Before) == 0 {
		return ""
	}
	return h.Before[0].Record.Place()
}

// At returns the record as it was at a savepoint, or nil if it has not changed since.
func (h *RecordLock) At(mark int) *Record {
	for i := range h.Before {
		if h.Before[i].Change > mark {
			return &h.Before[i].Record
		}
	}
	return nil
}

// Place returns the record's kind and key as one string, which is also the key of a RecordLock on it.
func (r *Record) Place() string { return r.Kind + " " + r.Key }

// Now returns the record that the snapshot has under the kind and key of r.
func (s *Snapshot) Now(r *Record) Record {
	return Record{Kind: r.Kind, Key: r.Key, Value: s.tables[r.Kind].get(r.Key)}
}

// RecordLocksOf returns the record locks of a draft.
func (s *Snapshot) RecordLocksOf(id DraftID) []*RecordLock {
	return slices.DeleteFunc(RecordLocks.All(s), func(h *RecordLock) bool { return h.Draft != id })
}

// RolledBackTo returns the catalog as it would be if a draft were rolled back to a savepoint.
func (s *Snapshot) RolledBackTo(id DraftID, mark int) *Snapshot {
	b := Edit(s)
	for _, h := range s.RecordLocksOf(id) {
		if r := h.At(mark); r != nil {
			b.setRecord(*r)
		}
	}
	return b.Snapshot(s.Version)
}

// Drafted is a change that takes effect only if a transaction commits. If another draft blocks it,
// it fails with that draft's ErrHeld instead of waiting. With a zero Draft, the change takes effect
// immediately, but still does not wait.
type Drafted struct {
	Draft  Draft `json:"draft"`
	Number int   `json:"number"`
	// Begun is true if the draft must already be in the catalog. If it is missing, it has been
	// aborted.
	Begun bool `json:"begun,omitempty"`
	// Statements holds the number of the transaction's statements in each shard. Jobs read existing
	// rows as of those statements.
	Statements map[uint32]uint32 `json:"statements,omitempty"`
	Change     *Change           `json:"change,omitempty"`
	// By is the requesting client, for which the leader authorizes the change.
	By *Client `json:"by,omitempty"`
	// Text is the statement without its constants, for the audit log.
	Text string `json:"text,omitempty"`
}

// Client identifies a session as reported by its gateway. A Client without a User cleans up
// temporary schemas.
type Client struct {
	User        string `json:"user,omitempty"` // the role whose privileges apply
	SessionUser string `json:"session_user,omitempty"`
	Database    string `json:"database,omitempty"` // database name for messages
	Address     string `json:"address,omitempty"`
	Temp        string `json:"temp,omitempty"` // name of its temporary schema, whether or not that exists
}

// Revert rolls back the changes that a draft made after a savepoint.
type Revert struct {
	Draft     DraftID `json:"draft"`
	Savepoint int     `json:"mark"`
}

// ErrDraftAborted is returned to a transaction whose draft has been aborted.
var ErrDraftAborted = dberr.New(dberr.SerializationFailure, "could not serialize access: the transaction's schema changes were rolled back").
	WithDetail("Its gateway was unresponsive for too long.")

const heldMessage = "could not serialize access: another transaction is changing the schema"

// ErrHeld returns the error that makes a statement wait for the draft to end.
func (id DraftID) ErrHeld() error {
	return dberr.New(dberr.SchemaChanged, heldMessage).WithDetail("%s", id.Key())
}

// HeldBy returns the draft that an ErrHeld error names, even if the error came from another
// process.
func HeldBy(err error) (id DraftID, ok bool) {
	if err == nil {
		return id, false
	}
	e, ok := dberr.As(err)
	if !ok || e.Code != dberr.SchemaChanged || e.Message != heldMessage {
		return id, false
	}
	b, _ := hex.DecodeString(e.Detail) // Invalid input yields too few bytes.
	ok = copy(id[:], b) == len(id)
	return id, ok
}
