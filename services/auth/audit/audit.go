// Package audit is the form of the audit log: what an entry says, how entries are chained, and
// what has become of each. The metadata group keeps the log; see docs/guides/audit.md.
//
// An entry never changes. What may yet be taken back when it is written names its transaction or
// its jobs, and a later entry, an ending, says how these went.
//
// The hash of an entry is the SHA-256, in hexadecimal, of four lines without a last newline: the
// hash of the entry before (empty for the first), Number, First, and Text.
package audit

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Settings of the cluster.
const (
	// DataSetting is the catalog.AuditLevel of all tables.
	DataSetting = "audit_data"
	// KeepSetting is how many entries are kept.
	KeepSetting = "audit_keep"
)

// Limits of the log.
const (
	DefaultKeep, MinKeep, MaxKeep = 50_000, 100, 500_000
	// MaxBytes is for the Text of all entries together.
	MaxBytes = 64 << 20
	// MaxStatement is about how many bytes of a statement are kept.
	MaxStatement = 1024

	maxActions = 32
	maxName    = 256
)

// Event is what an entry says.
type Event struct {
	Time        time.Time `json:"time"`
	User        string    `json:"user,omitempty"` // empty: NodeDB itself
	SessionUser string    `json:"session_user,omitempty"`
	Address     string    `json:"address,omitempty"`
	Actions     []string  `json:"actions,omitempty"`   // as "drop table public.t"
	Statement   string    `json:"statement,omitempty"` // without constants
	// Reads: it changes nothing.
	Reads bool `json:"reads,omitempty"`

	// It counts if Txn commits, whose Step-th it is, and if not all of Jobs are undone.
	Txn  string   `json:"txn,omitempty"`
	Step int      `json:"step,omitempty"`
	Jobs []uint64 `json:"jobs,omitempty"`

	// Ends makes it an ending: of Jobs; or of Txn, whose steps behind Step it means.
	Ends Outcome `json:"ends,omitempty"`
}

// Outcome is what has become of an event.
type Outcome string

// The outcomes.
const (
	Done       Outcome = "done"
	RolledBack Outcome = "rolled back"
	Open       Outcome = "open" // it has not ended, or nobody has told how
	Read       Outcome = "read"
)

// Entry is an event at its place in the chain.
type Entry struct {
	Number uint64 `json:"number"` // from 1
	// First is the oldest entry that the log had with this one: so the chain tells what retention
	// has removed from what somebody else has.
	First    uint64 `json:"first"`
	Text     string `json:"text"` // the Event as JSON
	Previous string `json:"previous,omitempty"`
	Hash     string `json:"hash"`
}

// Text returns the event as entries have it, within the limits.
func (e Event) Text() string {
	e.Time = e.Time.UTC().Truncate(time.Microsecond)
	if n := len(e.Actions); n > maxActions {
		e.Actions = append(e.Actions[:maxActions:maxActions], fmt.Sprintf("and %d more", n-maxActions))
	}
	e.Actions = slices.Clone(e.Actions)
	for i, a := range e.Actions {
		e.Actions[i] = clip(a, maxName)
	}
	for _, s := range []*string{&e.User, &e.SessionUser, &e.Address, &e.Txn} {
		*s = clip(*s, maxName)
	}
	e.Statement = clip(e.Statement, 2*MaxStatement)
	b, _ := json.Marshal(&e) // of strings, numbers and a clock's time
	return string(b)
}

func clip(s string, n int) string { return strings.ToValidUTF8(s[:min(len(s), n)], "") }

// Event returns what the entry says; of one that cannot be read, that.
func (e *Entry) Event() (v Event) {
	if json.Unmarshal([]byte(e.Text), &v) != nil {
		return Event{Actions: []string{"the entry is damaged"}}
	}
	return v
}

// Sum returns what Hash has to be.
func (e *Entry) Sum() string {
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%s\n%d\n%d\n%s", e.Previous, e.Number, e.First, e.Text)))
}

// Outcomes tells what has become of events that it is shown, all of them and the newest first. Its zero
// value is ready.
type Outcomes struct {
	txns map[string][]Event // endings
	jobs map[uint64]Outcome
}

// Of returns the outcome of the next older event; an ending has none.
func (o *Outcomes) Of(e Event) Outcome {
	if o.txns == nil {
		o.txns, o.jobs = map[string][]Event{}, map[uint64]Outcome{}
	}
	switch {
	case e.Ends != "":
		o.txns[e.Txn] = append(o.txns[e.Txn], e)
		for _, j := range e.Jobs {
			o.jobs[j] = e.Ends
		}
		return ""
	case e.Reads:
		return Read
	}
	switch jobs, txn := o.ofJobs(e.Jobs), o.ofTxn(e); {
	case jobs == RolledBack || txn == RolledBack:
		return RolledBack
	case jobs == Done && txn == Done:
		return Done
	}
	return Open
}

func (o *Outcomes) ofJobs(jobs []uint64) Outcome {
	switch {
	case len(jobs) == 0 || slices.ContainsFunc(jobs, func(j uint64) bool { return o.jobs[j] == Done }):
		return Done
	case slices.ContainsFunc(jobs, func(j uint64) bool { return o.jobs[j] == "" }):
		return Open
	}
	return RolledBack
}

// ofTxn goes by the first ending that came behind the event and means it.
func (o *Outcomes) ofTxn(e Event) Outcome {
	if e.Txn == "" {
		return Done
	}
	for _, end := range slices.Backward(o.txns[e.Txn]) {
		if e.Step > end.Step {
			return end.Ends
		}
	}
	return Open
}
