package metagroup

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// Job is a schema change that takes several steps. It stays in the replicated state until its last
// step is done, so that a new leader can resume it. Package schema derives the steps from these
// fields alone.
type Job struct {
	ID         uint64     `json:"id"`
	Collection catalog.ID `json:"collection"`
	// Change is the requested change with its IDs assigned. It is an ALTER, CREATE INDEX, DROP
	// INDEX, DROP or TRUNCATE of one collection.
	Change catalog.Change `json:"change"`
	// Before is the collection's descriptor from before the job.
	Before *catalog.Collection `json:"before"`
	// Target is the replacement collection that takes over the name, if there is one.
	Target catalog.ID `json:"target,omitempty"`
	// Draft identifies the uncommitted DDL that the change belongs to, if any. Statements is as in
	// catalog.Drafted.
	Draft      catalog.DraftID   `json:"draft,omitzero"`
	Statements map[uint32]uint32 `json:"statements,omitempty"`
	// Sweeps is true for a cleanup job, which has no Change and removes the data that a draft has
	// left behind.
	Sweeps bool `json:"sweeps,omitempty"`
	// Step is the number of the last step whose descriptor has been published, starting at 1. That
	// step may still have to raise minimum schema versions and do its work. If Undo is true, Step
	// counts rollback steps.
	Step int  `json:"step"`
	Undo bool `json:"undo,omitempty"`
	// UndoFrom is the Step at which the rollback began.
	UndoFrom int `json:"undo_from,omitempty"`
	// Failure is the error that caused the rollback.
	Failure *Failure `json:"failure,omitempty"`
	// Progress records how far each shard has got with the work of the current step.
	Progress map[uint32]Progress `json:"progress,omitempty"`
	Created  int64               `json:"created"` // microseconds since 1970
}

// Progress records how far a job's work has advanced in one shard.
type Progress struct {
	After []byte `json:"after,omitempty"`
	Rows  int64  `json:"rows,omitempty"`
	Done  bool   `json:"done,omitempty"`
}

// Failure is the stored form of an error. It has the fields of dberr.Error that clients see.
type Failure struct {
	Code       string `json:"code"`
	Message    string `json:"message"`
	Detail     string `json:"detail,omitempty"`
	Hint       string `json:"hint,omitempty"`
	Schema     string `json:"schema,omitempty"`
	Table      string `json:"table,omitempty"`
	Column     string `json:"column,omitempty"`
	Constraint string `json:"constraint,omitempty"`
}

// Fail converts err to its stored form.
func Fail(err error) *Failure {
	e := dberr.From(err)
	return &Failure{
		Code: e.Code.String(), Message: e.Message, Detail: e.Detail, Hint: e.Hint,
		Schema: e.Schema, Table: e.Table, Column: e.Column, Constraint: e.Constraint,
	}
}

// Err converts the stored failure back into an error.
func (f *Failure) Err() error {
	return &dberr.Error{
		Code: dberr.Parse(f.Code), Message: f.Message, Detail: f.Detail, Hint: f.Hint,
		Schema: f.Schema, Table: f.Table, Column: f.Column, Constraint: f.Constraint,
	}
}

// ProgressIn returns the progress of the current step's work in a shard.
func (j *Job) ProgressIn(shard uint32) Progress {
	if j == nil {
		return Progress{}
	}
	return j.Progress[shard]
}
