package metagroup

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// Job is a change of the schema that takes several steps. It is kept in the
// catalog until its last step is done, so that whoever leads next goes on with
// it. What its steps are follows from the other fields alone (package schema).
type Job struct {
	ID         uint64     `json:"id"`
	Collection catalog.ID `json:"collection"`
	// Change is what was asked for, with its IDs assigned; of ALTER and CREATE
	// INDEX, DROP INDEX, DROP or TRUNCATE of one collection.
	Change catalog.Change `json:"change"`
	// Before is the collection as it was.
	Before *catalog.Collection `json:"before"`
	// Target is the collection that takes the name, where another one does.
	Target catalog.ID `json:"target,omitempty"`
	// Draft is the one that the change is part of, Statements as in catalog.Drafted.
	Draft      catalog.DraftID   `json:"draft,omitzero"`
	Statements map[uint32]uint32 `json:"statements,omitempty"`
	// Sweeps: the job has no Change, but removes what a draft has left.
	Sweeps bool `json:"sweeps,omitempty"`
	// Step counts the steps whose descriptor is published, from 1: step Step's own
	// floors and work may be outstanding. With Undo it counts those of the way back.
	Step int  `json:"step"`
	Undo bool `json:"undo,omitempty"`
	// UndoFrom is the Step at which the way back began.
	UndoFrom int `json:"undo_from,omitempty"`
	// Failure is why the change is undone.
	Failure *Failure `json:"failure,omitempty"`
	// Progress of the current step's work, by shard.
	Progress map[uint32]Progress `json:"progress,omitempty"`
	Created  int64               `json:"created"` // microseconds since 1970
}

// Progress is how far a job's work has come in one shard.
type Progress struct {
	After []byte `json:"after,omitempty"`
	Rows  int64  `json:"rows,omitempty"`
	Done  bool   `json:"done,omitempty"`
}

// Failure is an error as it is kept: the fields of dberr.Error that clients see.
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

// Fail returns err in the form that is kept.
func Fail(err error) *Failure {
	e := dberr.From(err)
	return &Failure{
		Code: e.Code.String(), Message: e.Message, Detail: e.Detail, Hint: e.Hint,
		Schema: e.Schema, Table: e.Table, Column: e.Column, Constraint: e.Constraint,
	}
}

// Err returns the failure as an error again.
func (f *Failure) Err() error {
	return &dberr.Error{
		Code: dberr.Parse(f.Code), Message: f.Message, Detail: f.Detail, Hint: f.Hint,
		Schema: f.Schema, Table: f.Table, Column: f.Column, Constraint: f.Constraint,
	}
}

// ProgressIn returns how far the present step's work has come in a shard.
func (j *Job) ProgressIn(shard uint32) Progress {
	if j == nil {
		return Progress{}
	}
	return j.Progress[shard]
}
