package ast

// CreateRetentionPolicy is CREATE RETENTION POLICY name ON table [(column)] DROP AFTER 'interval'.
type CreateRetentionPolicy struct {
	At
	Name        string
	Table       Name
	Column      string
	IfNotExists bool
	DropAfter   string
}

// AlterRetentionPolicy is ALTER RETENTION POLICY name ON table, followed by one change.
type AlterRetentionPolicy struct {
	At
	Name  string
	Table Name
	// If neither Pause, Resume nor RenameTo is set, the change is DROP AFTER.
	DropAfter     string
	Pause, Resume bool
	RenameTo      string
}

// DropRetentionPolicy is DROP RETENTION POLICY name ON table.
type DropRetentionPolicy struct {
	At
	Name     string
	Table    Name
	IfExists bool
}

func (*CreateRetentionPolicy) stmt() {}
func (*AlterRetentionPolicy) stmt()  {}
func (*DropRetentionPolicy) stmt()   {}
