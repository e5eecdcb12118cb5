package ast

// ShowSchemaJobs is SHOW SCHEMA JOBS.
type ShowSchemaJobs struct{ At }

// CancelSchemaJob is CANCEL SCHEMA JOB.
type CancelSchemaJob struct {
	At
	ID uint64
}

func (*ShowSchemaJobs) stmt()  {}
func (*CancelSchemaJob) stmt() {}
