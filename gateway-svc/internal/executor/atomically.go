package executor

import (
	"context"
	"errors"

	"nodedb.internal/services/base/panics"
)

// runInTransaction runs do in one transaction: the open one, or else a new one that it commits.
func (x *execution) runInTransaction(ctx context.Context, do func() error) error {
	if x.block != nil {
		return do()
	}
	b, err := x.s.currentBlock(true, x.view.beginOptions)
	if err != nil {
		return err
	}
	x.block = b
	defer func() { x.block = nil }()
	if err := panics.Catch(do); err != nil {
		return errors.Join(err, x.rollbackBlock(ctx, b))
	}
	return x.commitBlock(ctx, b)
}
