package catalog

import (
	"encoding/hex"
	"slices"

	"nodedb.internal/services/base/dberr"
)

// A transaction changes records in their places, where storage finds them. Its Draft says that it
// has not ended yet, and a Hold on each of these records keeps what was there before (decision 50).
var (
	Drafts = define(Kind[Draft]{name: "draft", key: func(d *Draft) string { return d.ID.Key() }})
	Holds  = define(Kind[Hold]{name: "hold", key: (*Hold).Key, public: (*Hold).public})
)

// DraftAnchor is the vshard that has the records of all transactions with a draft.
const DraftAnchor uint16 = 0

// DraftID is the ID of a draft's transaction; the zero one is nobody's.
type DraftID [16]byte

// Key returns the ID as the key of a record.
func (id DraftID) Key() string { return hex.EncodeToString(id[:]) }

// Draft is a transaction that has changed the catalog. Its changes are numbered from 1; a mark is
// the number of the last one before a savepoint.
type Draft struct {
	ID    DraftID `json:"id"`
	Marks []int   `json:"marks,omitempty"` // to which it may go back, beside 0
}

// Hold is a draft's on one record: nobody else changes that.
type Hold struct {
	Draft DraftID `json:"draft"`
	// Before is the record as it was before some changes, in their order. The first is committed.
	Before []Before `json:"before"`
	// Indexes are all that a collection has had in the draft, each with its Keys.
	Indexes map[ID]ID `json:"indexes,omitempty"`
	// Bytes is the size of the largest value that the record has had.
	Bytes int `json:"bytes"`
}

// Before is a record as a change found it.
type Before struct {
	Change int    `json:"change"`
	Record Record `json:"record"`
}

// Key returns the key of the hold's own record.
func (h *Hold) Key() string {
	if len(h.Before) == 0 {
		return ""
	}
	return h.Before[0].Record.Place()
}

// At returns the record as it was at a mark; nil if it has not changed since.
func (h *Hold) At(mark int) *Record {
	for i := range h.Before {
		if h.Before[i].Change > mark {
			return &h.Before[i].Record
		}
	}
	return nil
}

// Place returns kind and key in one: the key of a Hold on the record.
func (r *Record) Place() string { return r.Kind + " " + r.Key }

// Now returns what the snapshot has in the place of a record.
func (s *Snapshot) Now(r *Record) Record {
	return Record{Kind: r.Kind, Key: r.Key, Value: s.tables[r.Kind].get(r.Key)}
}

// HoldsOf returns the holds of a draft.
func (s *Snapshot) HoldsOf(id DraftID) []*Hold {
	return slices.DeleteFunc(Holds.All(s), func(h *Hold) bool { return h.Draft != id })
}

// Back returns the catalog as it would be if a draft went back to a mark.
func (s *Snapshot) Back(id DraftID, mark int) *Snapshot {
	b := Edit(s)
	for _, h := range s.HoldsOf(id) {
		if r := h.At(mark); r != nil {
			b.set(*r)
		}
	}
	return b.Snapshot(s.Version)
}

// Drafted is a change that counts only if a transaction commits. Where another draft is in its way
// it does not wait, but fails with that one's ErrHeld; without a Draft that is all that it means.
type Drafted struct {
	Draft  Draft `json:"draft"`
	Number int   `json:"number"`
	// Begun: the draft is in the catalog, unless it was given up.
	Begun bool `json:"begun,omitempty"`
	// Statements is how many of the transaction each shard has: old rows are read as these left them.
	Statements map[uint32]uint32 `json:"statements,omitempty"`
	Change     *Change           `json:"change,omitempty"`
	// By is who asks for it: the leader judges it for him.
	By *Client `json:"by,omitempty"`
	// Text is the statement without its constants, for the audit log.
	Text string `json:"text,omitempty"`
}

// Client is a session as its gateway vouches for it. One without a User clears away temporary schemas.
type Client struct {
	User        string `json:"user,omitempty"` // whose rights count
	SessionUser string `json:"session_user,omitempty"`
	Database    string `json:"database,omitempty"` // what messages call it
	Address     string `json:"address,omitempty"`
	Temp        string `json:"temp,omitempty"` // what its temporary schema is, or would be, called
}

// Revert takes back the changes of a draft that came after a mark.
type Revert struct {
	Draft DraftID `json:"draft"`
	Mark  int     `json:"mark"`
}

// ErrGivenUp tells a transaction that its draft is gone.
var ErrGivenUp = dberr.New(dberr.SerializationFailure, "could not serialize access: the transaction's changes of the schema were given up").
	WithDetail("Its gateway was not heard of for too long.")

const heldMessage = "could not serialize access: another transaction is changing the schema"

// ErrHeld tells somebody to wait for the end of the draft.
func (id DraftID) ErrHeld() error {
	return dberr.New(dberr.SchemaChanged, heldMessage).WithDetail("%s", id.Key())
}

// HeldBy returns the draft whose ErrHeld err is, also where it has come from another process.
func HeldBy(err error) (id DraftID, ok bool) {
	if err == nil {
		return id, false
	}
	e, ok := dberr.As(err)
	if !ok || e.Code != dberr.SchemaChanged || e.Message != heldMessage {
		return id, false
	}
	b, _ := hex.DecodeString(e.Detail) // else it is too short
	ok = copy(id[:], b) == len(id)
	return id, ok
}
