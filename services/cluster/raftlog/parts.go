package raftlog

import "fmt"

// writeParts writes an op whose entries do not fit into one batch as several batches, and completes
// the op.
func (l *Log) writeParts(o *op) {
	replaces := o.group.content.index.overlaps(o.first, o.last)
	var err error
	for i := 0; i < len(o.parts) && err == nil; i++ {
		err = l.writeAlone(o.parts[i])
		if err != nil && i > 0 {
			err = l.undo(o, replaces, err)
		}
	}
	o.complete(err)
}

// undo deletes the parts of o that were written before the disk filled up, so that o can be
// rejected as a whole. The delete fits into the segment's reserve (see fits). If o replaced
// existing entries, they cannot be restored, and the log fails.
func (l *Log) undo(o *op, replaced bool, cause error) error {
	if replaced {
		l.fail(fmt.Errorf("entries %d to %d were replaced in part: %w", o.first, o.last, cause))
	} else if err := l.writeAlone(o.group.deletion(o.first, o.last)); err != nil {
		l.fail(err)
	}
	if err := l.Err(); err != nil {
		return err // the log's content is unknown
	}
	return cause
}

// writeAlone writes one op as a batch of its own and returns its result.
func (l *Log) writeAlone(o *op) error {
	if err := l.Err(); err != nil {
		return err
	}
	l.write([]*op{o})
	select {
	case err := <-o.done:
		l.free(o)
		return err
	case <-l.failed:
		return l.failure
	}
}
