package session

import (
	"context"
	"math"
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/sql/sqlword"
	"nodedb.internal/services/sql/value"
)

// These constants limit the number of operations in a batch and the size of its results.
const (
	MaxBatch   = 1000
	batchBytes = 32 << 20
)

// Outcome is the result of an operation.
type Outcome struct {
	// Found is set if a row was read, written or deleted.
	Found bool
	// Documents contains the documents that were read, or the new versions of those that were
	// written.
	Documents []Document
	// Next is the cursor for the next page of a list. It is empty on the last page.
	Next string
}

// Document is a row as a JSON object.
type Document struct {
	Key        []string
	ETag, JSON string
	// Score and Distance belong to a hit of a search. Distance is NaN for a row without a vector.
	Score, Distance float64
}

// Operate runs a document operation, in the open transaction or else in autocommit.
func (s *Session) Operate(ctx context.Context, op *rpcclient.Operation) (Outcome, error) {
	if err := checkOperation(op); err != nil {
		s.Refuse()
		return Outcome{}, err
	}
	label := strings.ToUpper(op.Verb.String()) + " " + op.Collection
	if err := s.markActive(label); err != nil {
		return Outcome{}, err
	}
	defer s.markIdle()
	s.req = rpcclient.GatewayRequest{Session: s.info, SQL: label, Operation: op, Implicit: s.implicit}
	out := documents{search: op.Search}
	res, err := s.run(ctx, &s.req, &out)
	s.req.Operation, s.errored = nil, false
	if err != nil {
		return Outcome{}, err
	}
	out.Found = !strings.HasSuffix(res.Tag, " 0")
	return out.Outcome, nil
}

func checkOperation(op *rpcclient.Operation) error {
	if op.Search != nil && op.Verb != rpcclient.Search {
		return dberr.New(dberr.InvalidParameterValue, "only the operation search takes a search query")
	}
	if op.Graph != nil && !op.Verb.Traverses() {
		return dberr.New(dberr.InvalidParameterValue, "only the operations neighbors and path take a graph query")
	}
	return checkNames(op.Schema, op.Collection)
}

func checkNames(names ...string) error {
	for _, name := range names {
		if err := value.CheckText(name); err != nil {
			return err
		}
		if value.TruncateName(name) != name {
			return dberr.New(dberr.NameTooLong, "name exceeds the limit of 63 bytes")
		}
	}
	return nil
}

// Batch runs operations in the open transaction, or else in one new transaction. On error, it also
// returns the outcomes of the operations before the failed one, although none of them takes effect.
func (s *Session) Batch(ctx context.Context, ops []rpcclient.Operation) (all []Outcome, err error) {
	err = s.Atomically(ctx, func() error {
		if len(ops) > MaxBatch {
			return dberr.New(dberr.ProgramLimitExceeded, "the batch exceeds the limit of %d operations", MaxBatch)
		}
		bytes := 0
		for i := range ops {
			o, err := s.Operate(ctx, &ops[i])
			if err != nil {
				return err
			}
			for _, d := range o.Documents {
				bytes += len(d.JSON)
			}
			if bytes > batchBytes {
				return dberr.New(dberr.ProgramLimitExceeded, "the results of the batch exceed the limit of %d bytes", batchBytes)
			}
			all = append(all, o)
		}
		return nil
	})
	return all, err
}

// Atomically runs f in a new transaction, which it commits if f succeeds and rolls back otherwise.
// If a transaction is already open, f runs in it, and an error from f aborts it. The statements
// that f runs are not allowed to end the transaction.
func (s *Session) Atomically(ctx context.Context, f func() error) error {
	own := s.status == rpcclient.Idle
	outer := s.atomic
	s.atomic = true
	if own {
		if err := s.Script(ctx, "BEGIN", Discard{}); err != nil {
			s.atomic = outer
			return err
		}
	}
	err := f()
	s.atomic = outer
	switch {
	case err == nil && own:
		return s.Script(ctx, "COMMIT", Discard{})
	case own:
		_ = s.Script(context.WithoutCancel(ctx), "ROLLBACK", Discard{}) // the block ends even if this fails
	case err != nil:
		s.Refuse()
	}
	return err
}

// errNotAtomic returns the error for a statement that would end the transaction of Atomically.
func errNotAtomic(sql string) error {
	what := "ROLLBACK"
	if sqlword.Commits(sql) {
		what = "COMMIT"
	}
	return dberr.New(dberr.InvalidTransactionState, "%s is not allowed in a request that runs as one transaction", what)
}

// documents is the Output that collects the result of a document operation.
type documents struct {
	Discard
	Outcome
	search *rpcclient.SearchQuery // nil unless the operation is a search
}

// Rows collects the documents.
func (d *documents) Rows(b *value.Batch, from, to int) error {
	for i := from; i < to; i++ {
		text := func(column int) string { return strings.Clone(b.Cols[column].At(i).Str()) }
		doc := Document{ETag: text(1), JSON: text(2)}
		if d.search != nil {
			doc.Score, doc.Distance = b.Cols[4].At(i).Float(), b.Cols[5].At(i).Float()
			if len(d.search.Vector) > 0 && b.Cols[5].At(i).IsNull() {
				doc.Distance = math.NaN()
			}
		}
		for _, part := range value.ArrayElems(b.Cols[0].At(i), nil) {
			doc.Key = append(doc.Key, strings.Clone(part.Str()))
		}
		d.Documents, d.Next = append(d.Documents, doc), text(3)
	}
	return nil
}

// AsFrontend runs do with its statements and operations marked as the frontend's own (see
// GatewayRequest.Own). They run as a superuser, so their SQL must not contain text from the client.
func (s *Session) AsFrontend(do func() error) error {
	s.own = true
	defer func() { s.own = false }()
	return do()
}
