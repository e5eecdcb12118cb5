package planner

import (
	"cmp"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// The retention policy of a change stream is a name for its retention option. A stream always has a
// retention period, so dropping the policy restores the default, and the policy cannot be paused.

// retentionStream returns a copy of the change stream that a statement about a retention policy names, or
// nil if it names something else. A relation hides a stream of the same name.
func (b *binder) retentionStream(p *physical.Prepared, n *ast.Name) (*catalog.Stream, error) {
	if c, virtual, _, err := b.lookupRelation(n); c != nil || virtual != nil || err != nil {
		return nil, err
	}
	s, err := b.lookupStream(n)
	if s == nil {
		return nil, err
	}
	p.Changes = []*catalog.Change{}
	return new(*s), b.authorizer().MustOwn(s.Owner, "change stream", s.Name)
}

func putStreamRetention(p *physical.Prepared, s *catalog.Stream) {
	p.Changes = append(p.Changes, &catalog.Change{Record: new(catalog.Streams.Put(s))})
}

func (b *binder) createStreamRetention(p *physical.Prepared, s *catalog.Stream, q *ast.CreateRetentionPolicy) (err error) {
	switch {
	case q.Column != "":
		return b.errorf(-1, dberr.InvalidObjectDefinition, "the retention policy of change stream \"%s\" cannot name a column", s.Name)
	case q.IfNotExists && s.RetentionPolicy == q.Name:
		addNotice(p, dberr.DuplicateObject, "retention policy \"%s\" on \"%s\" already exists, skipping", q.Name, s.Name)
		return nil
	case s.RetentionPolicy != "":
		return b.secondRetentionPolicyError("change stream", s.Name, s.RetentionPolicy)
	}
	s.RetentionPolicy = q.Name
	s.Retention, err = catalog.ParseRetention(q.DropAfter)
	putStreamRetention(p, s)
	return err
}

func (b *binder) alterStreamRetention(p *physical.Prepared, s *catalog.Stream, q *ast.AlterRetentionPolicy) (err error) {
	switch {
	case s.RetentionPolicy != q.Name:
		return b.noRetentionPolicyError(s.Name, q.Name)
	case q.Pause || q.Resume:
		return b.unsupportedError(-1, "the retention policy of a change stream cannot be paused")
	case q.RenameTo == "":
		s.Retention, err = catalog.ParseRetention(q.DropAfter)
	}
	s.RetentionPolicy = cmp.Or(q.RenameTo, q.Name)
	putStreamRetention(p, s)
	return err
}

func (b *binder) dropStreamRetention(p *physical.Prepared, s *catalog.Stream, q *ast.DropRetentionPolicy) error {
	if s.RetentionPolicy != q.Name {
		return b.skipMissingRetentionPolicy(p, s.Name, q)
	}
	s.RetentionPolicy, s.Retention = "", catalog.DefaultStreamRetention
	putStreamRetention(p, s)
	return nil
}
