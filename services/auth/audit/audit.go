// Package audit defines the format of the audit log: the content of an entry, the hash chain, and
// how the outcome of each event is determined. The metadata group stores the log; see
// docs/guides/audit.md.
//
// An entry never changes. An event that can still be rolled back when it is written names its
// transaction or its jobs. A later entry, called an ending, records their outcome.
//
// The hash of an entry is the hexadecimal SHA-256 of four lines without a final newline: the hash
// of the previous entry (empty for the first), Number, First, and Text.
package audit

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"
)

// These are the cluster settings of the audit log.
const (
	// DataSetting names the setting that holds the catalog.AuditLevel for all tables.
	DataSetting = "audit_data"
	// KeepSetting names the setting that holds the number of entries to retain.
	KeepSetting = "audit_keep"
)

// These are the limits of the audit log.
const (
	DefaultKeep, MinKeep, MaxKeep = 50_000, 100, 500_000
	// MaxBytes limits the total size of the Text of all entries.
	MaxBytes = 64 << 20
	// MaxStatement is the approximate number of bytes of a statement that are recorded.
	MaxStatement = 1024

	maxActions = 32
	maxName    = 256
)

// Event is the content of an entry.
type Event struct {
	Time        time.Time `json:"time"`
	User        string    `json:"user,omitempty"` // empty for actions of NodeDB itself
	SessionUser string    `json:"session_user,omitempty"`
	Address     string    `json:"address,omitempty"`
	Actions     []string  `json:"actions,omitempty"`   // for example "drop table public.t"
	Statement   string    `json:"statement,omitempty"` // without constants
	// Reads is true if the statement changes nothing.
	Reads bool `json:"reads,omitempty"`

	// The event takes effect if transaction Txn commits and at least one of Jobs, if any, is not
	// rolled back. Step is the event's number within Txn.
	Txn  string   `json:"txn,omitempty"`
	Step int      `json:"step,omitempty"`
	Jobs []uint64 `json:"jobs,omitempty"`

	// Ends is set in an ending. It is the outcome of Jobs, or of the steps of Txn after Step.
	Ends Outcome `json:"ends,omitempty"`
}

// Outcome says whether an event took effect.
type Outcome string

// These are the possible outcomes of an event.
const (
	Done       Outcome = "done"
	RolledBack Outcome = "rolled back"
	Open       Outcome = "open" // no outcome has been recorded
	Read       Outcome = "read"
)

// Entry is an event together with its position in the hash chain.
type Entry struct {
	Number uint64 `json:"number"` // starts at 1
	// First is the oldest entry that the log retained when this one was written. It lets a verifier
	// distinguish retention from tampering.
	First    uint64 `json:"first"`
	Text     string `json:"text"` // the Event as JSON
	Previous string `json:"previous,omitempty"`
	Hash     string `json:"hash"`
}

// Text encodes the event for an entry, truncating fields to their limits.
func (e Event) Text() string {
	e.Time = e.Time.UTC().Truncate(time.Microsecond)
	if n := len(e.Actions); n > maxActions {
		e.Actions = append(e.Actions[:maxActions:maxActions], fmt.Sprintf("and %d more", n-maxActions))
	}
	e.Actions = slices.Clone(e.Actions)
	for i, a := range e.Actions {
		e.Actions[i] = truncateText(a, maxName)
	}
	for _, s := range []*string{&e.User, &e.SessionUser, &e.Address, &e.Txn} {
		*s = truncateText(*s, maxName)
	}
	e.Statement = truncateText(e.Statement, 2*MaxStatement)
	b, _ := json.Marshal(&e) // Strings, numbers and the current time always encode.
	return string(b)
}

func truncateText(s string, n int) string { return strings.ToValidUTF8(s[:min(len(s), n)], "") }

// Event decodes the entry. For a corrupt entry, it returns an event that says so.
func (e *Entry) Event() (v Event) {
	if json.Unmarshal([]byte(e.Text), &v) != nil {
		return Event{Actions: []string{"the entry is corrupt"}}
	}
	return v
}

// Sum computes the correct Hash of the entry.
func (e *Entry) Sum() string {
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%s\n%d\n%d\n%s", e.Previous, e.Number, e.First, e.Text)))
}

// Outcomes determines the outcomes of events. It must be given every event, the newest first. Its
// zero value is ready to use.
type Outcomes struct {
	txns map[string][]Event // endings
	jobs map[uint64]Outcome
}

// Of returns the outcome of an event. The caller must pass the events from newest to oldest. An
// event that only records the end of earlier events has no outcome.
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

// ofTxn returns the outcome from the first later ending that covers the event.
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
