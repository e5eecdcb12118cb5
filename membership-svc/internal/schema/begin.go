package schema

import (
	"fmt"
	"reflect"
	"slices"
	"time"

	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/services/auth/audit"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// Started is the result of beginning a change. If it has no records, there is nothing to do.
type Started struct {
	Records []metagroup.Record
	// Jobs holds the IDs of the new jobs. The change is complete when all of them are. Without jobs,
	// it is complete once the records are committed.
	Jobs []uint64

	// needsTransaction is true if the records hold timestamps that only a commit can provide.
	needsTransaction bool
}

// BusyError reports that a job must end before the change can begin.
type BusyError struct{ Job uint64 }

// Error names the blocking job.
func (e *BusyError) Error() string { return fmt.Sprintf("schema change %d is in progress", e.Job) }

// beginChange implements Begin without regard to uncommitted DDL.
func beginChange(s *metagroup.State, c *catalog.Change, now time.Time) (*Started, error) {
	if err := checkExactlyOneField("a change of the catalog", c); err != nil {
		return nil, err
	}
	b := &changeBuilder{s: s, counters: s.Counters, created: now.UnixMicro()}
	var err error
	switch {
	case c.CreateCollection != nil:
		err = b.createCollection(c.CreateCollection)
	case c.DropCollections != nil:
		err = b.dropCollections(c.DropCollections)
	case c.EmptyCollections != nil:
		err = b.emptyCollections(c.EmptyCollections)
	case c.AlterCollection != nil:
		err = b.alterCollection(c.AlterCollection)
	case c.CreateIndex != nil:
		err = b.createIndex(c.CreateIndex)
	case c.DropIndexes != nil:
		err = b.dropIndexes(c.DropIndexes)
	case c.MoveCollection != nil:
		err = b.moveCollection(c.MoveCollection)
	case c.CreateSchema != nil:
		err = b.createSchema(c.CreateSchema)
	case c.AlterSchema != nil:
		err = b.alterSchema(c.AlterSchema)
	case c.PutUser != nil:
		err = b.applyRecord(catalog.Users.Put(&c.PutUser.User))
	case c.Rights != nil:
		err = b.changePrivileges(c.Rights)
	case c.PutSetting != nil:
		err = b.applyRecord(catalog.Settings.Put((*catalog.Setting)(c.PutSetting)))
	case c.Comment != nil:
		err = b.setComment(c.Comment)
	case c.AuditTable != nil:
		err = b.auditTable(c.AuditTable)
	case c.TrimChangeLog != nil:
		b.trimChangeLog(c.TrimChangeLog)
	case c.Record != nil:
		err = b.applyRecord(*c.Record)
	}
	if err != nil {
		return nil, err
	}
	if err := b.checkTypeUses(); err != nil {
		return nil, err
	}
	if err := b.checkNewCalls(); err != nil {
		return nil, err
	}
	if err := b.checkOwnersNotDropped(); err != nil {
		return nil, err
	}
	b.Records = withACLs(s, b.Records)
	b.Records = append(b.Records, s.Catalog.AutoDrops(b.Records)...)
	if err := b.checkSuperuserCanLogIn(); err != nil {
		return nil, err
	}
	if err := b.trackChangeLogs(); err != nil {
		return nil, err
	}
	if b.counters != s.Counters {
		b.putRecord(metagroup.IDs.Put(&b.counters))
	}
	return &b.Started, nil
}

// checkExactlyOneField returns an error unless exactly one field of a change or an action is set.
func checkExactlyOneField[T any](what string, x *T) error {
	n, v := 0, reflect.ValueOf(x).Elem()
	for i := range v.NumField() {
		if !v.Field(i).IsZero() {
			n++
		}
	}
	if n != 1 {
		return dberr.New(dberr.InvalidParameterValue, "%s must have exactly one field set, but has %d", what, n)
	}
	return nil
}

// changeBuilder collects the first records of a change.
type changeBuilder struct {
	Started
	s        *metagroup.State
	counters metagroup.Counters
	created  int64
}

func (b *changeBuilder) putRecord(r metagroup.Record) { b.Records = append(b.Records, r) }

// allocateID allocates an ID. IDs are never reused.
func (b *changeBuilder) allocateID() catalog.ID {
	id := b.counters.NextID
	b.counters.NextID++
	return id
}

// startJob creates a job and publishes its first step in the same entry.
func (b *changeBuilder) startJob(j *metagroup.Job) error {
	j.ID = b.counters.NextJob
	b.counters.NextJob++
	j.Step, j.Created = 1, b.created
	steps, err := Steps(j)
	if err != nil {
		return err
	}
	b.Records = append(b.Records, steps[0].Records(b.s, 0)...)
	b.putRecord(metagroup.Jobs.Put(j))
	b.Jobs = append(b.Jobs, j.ID)
	return nil
}

// idleCollection returns a collection, provided that it is in use and has no running job.
func (b *changeBuilder) idleCollection(id catalog.ID) (*catalog.Collection, error) {
	if j := b.s.JobOf(id); j != nil {
		return nil, &BusyError{Job: j.ID}
	}
	c := b.s.Catalog.Collection(id)
	if c == nil || c.Life != catalog.InUse {
		return nil, errSchemaChanged("table %d no longer exists", id)
	}
	return c, nil
}

// currentAtVersion is like current, but also checks that the collection has the version on which
// the change was based.
func (b *changeBuilder) currentAtVersion(id catalog.ID, version uint32) (*catalog.Collection, error) {
	c, err := b.idleCollection(id)
	if err != nil {
		return nil, err
	}
	if c.Version != version {
		return nil, errSchemaChanged("table %q was changed concurrently", c.Name)
	}
	return c, nil
}

// currentAtOptionalVersion is like currentAtVersion, but accepts version 0, which a change has when
// it follows other changes of the same statement.
func (b *changeBuilder) currentAtOptionalVersion(id catalog.ID, version uint32) (*catalog.Collection, error) {
	if version == 0 {
		return b.idleCollection(id)
	}
	return b.currentAtVersion(id, version)
}

func errSchemaChanged(format string, args ...any) error {
	return dberr.New(dberr.SchemaChanged, format, args...)
}

// settings holds the validators of the settings that this package knows. Other settings are
// validated by the code that reads them.
var settings = map[string]func(string) error{
	audit.DataSetting: checkAuditLevel,
	audit.KeepSetting: checkAuditKeep,
	GCWindow: func(v string) error {
		d, err := time.ParseDuration(v)
		if err == nil && d < MinGCWindow {
			return fmt.Errorf("the value must be at least %v", MinGCWindow)
		}
		return err
	},
}

// GCWindow names the setting for how long old row versions are kept, as a Go duration. MinGCWindow
// is the smallest accepted value.
const (
	GCWindow        = "gc_window"
	DefaultGCWindow = time.Hour
	MinGCWindow     = time.Minute
)

func (b *changeBuilder) setComment(x *catalog.Comment) error {
	c, err := b.idleCollection(x.Collection)
	if err != nil {
		return err
	}
	var of *string
	n := nextVersion(c, func(n *catalog.Collection) {
		if of = commentOf(n, x); of != nil {
			*of = x.Text
		}
	})
	if of == nil {
		return errSchemaChanged("the commented object in table %q no longer exists", c.Name)
	}
	b.putRecord(catalog.Collections.Put(n))
	return nil
}

// commentOf returns a pointer to the comment that x sets, or nil if the object no longer exists.
func commentOf(n *catalog.Collection, x *catalog.Comment) *string {
	switch {
	case x.Column != 0:
		if col := n.Column(x.Column); col != nil {
			return &col.Comment
		}
	case x.Index != 0:
		if x.Index == n.PrimaryKeyID {
			return &n.PrimaryKeyIndexComment
		}
		if ix := n.Index(x.Index); ix != nil {
			return &ix.Comment
		}
	case x.Constraint != 0:
		if x.Constraint == n.PrimaryKeyID {
			return &n.PrimaryKeyComment
		}
		for i := range n.Checks {
			if n.Checks[i].ID == x.Constraint {
				return &n.Checks[i].Comment
			}
		}
		for i := range n.ForeignKeys {
			if n.ForeignKeys[i].ID == x.Constraint {
				return &n.ForeignKeys[i].Comment
			}
		}
		for i := range n.Indexes {
			if n.Indexes[i].ConstraintID() == x.Constraint {
				return &n.Indexes[i].ConstraintComment
			}
		}
	default:
		return &n.Comment
	}
	return nil
}

// nextVersion returns the next version of c, as modified by edit. edit may change elements of the slices
// that are cloned here. Data behind pointers is shared with c.
func nextVersion(c *catalog.Collection, edit func(n *catalog.Collection)) *catalog.Collection {
	n := *c
	n.Columns = slices.Clone(c.Columns)
	n.PrimaryKey = slices.Clone(c.PrimaryKey)
	n.PartitionBy = slices.Clone(c.PartitionBy)
	n.Indexes = slices.Clone(c.Indexes)
	n.Checks = slices.Clone(c.Checks)
	n.ForeignKeys = slices.Clone(c.ForeignKeys)
	n.Version++
	edit(&n)
	return &n
}
