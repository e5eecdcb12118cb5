package jobs

import (
	"context"
	"errors"
	"fmt"
	"time"

	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/membership-svc/internal/schema"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
)

// List describes the jobs of a state, the oldest first. Only the leader knows which jobs are halted.
func (e *Engine) List(s *metagroup.State) []rpcclient.SchemaJob {
	var all []rpcclient.SchemaJob
	for _, j := range s.JobList() {
		job := rpcclient.SchemaJob{ID: j.ID, Change: changeName(j), State: "running", Started: time.UnixMicro(j.Created).UTC()}
		if c := s.Catalog.Collection(j.Collection); c != nil {
			job.Table = c.Schema + "." + c.Name
		}
		if steps, err := stepsOf(j); err == nil {
			job.Step = fmt.Sprintf("%s (%d of %d)", steps[j.Step-1].Name, j.Step, len(steps))
			job.Cancelable = canRollBack(j, &steps[j.Step-1])
			job.Build = indexBuildOf(j, &steps[j.Step-1])
		}
		if j.Undo {
			job.State = "rolling back"
		}
		if j.Failure != nil {
			job.Error = j.Failure.Message
		}
		e.mu.Lock()
		if r := e.runs[j.ID]; r != nil && r.lastError != nil {
			if job.Error = dberr.From(r.lastError).Message; r.halted {
				job.State, job.Cancelable = "halted", true
			}
		}
		e.mu.Unlock()
		all = append(all, job)
	}
	return all
}

// indexBuildOf returns the progress of a job that builds an index, and nil for any other job. The
// phases have PostgreSQL's names.
func indexBuildOf(j *metagroup.Job, step *schema.Step) *rpcclient.IndexBuild {
	x := j.Change.CreateIndex
	if x == nil || !canRollBack(j, step) {
		return nil
	}
	b := &rpcclient.IndexBuild{Collection: j.Collection, Index: x.Index.ID, Phase: "waiting for writers before build"}
	if len(step.Work) > 0 {
		b.Phase = "building index"
	}
	for _, p := range j.Progress {
		b.Rows += p.Rows
	}
	return b
}

// changeName returns the SQL command that a job stands for.
func changeName(j *metagroup.Job) string {
	switch c := &j.Change; {
	case c.CreateCollection != nil:
		return "CREATE TABLE"
	case c.AlterCollection != nil:
		return "ALTER TABLE"
	case c.CreateIndex != nil && c.CreateIndex.Replaces != 0:
		return "REINDEX"
	case c.CreateIndex != nil:
		return "CREATE INDEX"
	case c.DropIndexes != nil:
		return "DROP INDEX"
	case c.DropCollections != nil:
		return "DROP TABLE"
	case c.EmptyCollections != nil:
		return "TRUNCATE"
	}
	return "cleanup"
}

var errCanceledByOperator = dberr.New(dberr.QueryCanceled, "canceling statement because its schema job was canceled")

// Cancel rolls back a job and waits until its table has the earlier definition again. It refuses a job
// that is past its point of no return, unless the job is halted. A halted job is removed.
func (e *Engine) Cancel(ctx context.Context, id uint64) error {
	var canceled *run
	// The job can neither advance nor end while this update is being made.
	_, err := e.deps.Group.Update(ctx, func(s *metagroup.State) ([]metagroup.Record, error) {
		j := s.Jobs[id]
		if j == nil {
			return nil, dberr.New(dberr.UndefinedObject, "schema job %d does not exist", id)
		}
		if _, halted := e.checkHalted(id); halted != nil {
			return e.removeHalted(s, j), nil
		}
		steps, err := stepsOf(j)
		switch {
		case err != nil || j.Undo:
			return nil, err
		case !canRollBack(j, &steps[j.Step-1]):
			return nil, errIrreversible(id)
		}
		canceled = e.runForJob(id)
		canceled.cancel(&canceledError{errCanceledByOperator})
		return nil, nil
	})
	if err != nil || canceled == nil {
		return err
	}
	select {
	case <-canceled.complete:
	case <-ctx.Done():
		return cancellationOf(ctx).cause
	}
	switch {
	case canceled.err == nil:
		return errIrreversible(id)
	case errors.Is(canceled.err, error(errElsewhere)):
		return dberr.New(dberr.StatementCompletionUnknown, "the metadata leader changed while schema job %d was being canceled", id).
			WithHint("Check SHOW SCHEMA JOBS, and cancel the job again if it is still running.")
	}
	return nil
}

func errIrreversible(id uint64) error {
	return dberr.New(dberr.ObjectNotInPrerequisiteState, "schema job %d can no longer be rolled back", id).
		WithHint("The job finishes by itself once all shards are available.")
}

// removeHalted returns the records that remove a halted job. The table stays as the job has left it,
// with one exception: a table that the job was about to replace is hidden from all statements, so it is
// restored.
func (e *Engine) removeHalted(s *metagroup.State, j *metagroup.Job) []metagroup.Record {
	records := []metagroup.Record{metagroup.EndJob(j.ID)}
	if c := s.Catalog.Collection(j.Collection); c != nil && c.Life == catalog.Rewriting {
		panics.Log(e.deps.Logger, jobWork, panics.Catch(func() error {
			records = schema.ForceRollback(s, j, e.deps.Now())
			return nil
		}), "job", j.ID)
	}
	return records
}
