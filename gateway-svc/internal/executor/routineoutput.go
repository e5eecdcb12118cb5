package executor

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

const (
	// holdSomeRows is how many bytes of rows a query with VOLATILE functions holds back, so that it can
	// still be retried. With holdAllRows, only work_mem limits them.
	holdSomeRows = 1 << 20
	holdAllRows  = math.MaxInt

	// A notice is sent after noticeDelay, or as soon as noticeBytes are waiting. Until then the
	// statement can be retried without the client seeing it twice.
	noticeDelay = 100 * time.Millisecond
	noticeBytes = 64 << 10
	// heldNoticeBytes replaces noticeBytes for a statement that the frontend may resend, whose notices
	// have no time limit. It also limits the notices that can only travel with the result.
	heldNoticeBytes = 1 << 20
)

// routineOutput holds back and sends the rows and notices of a client's statement that runs routines.
type routineOutput struct {
	x *execution

	// These fields belong to the statement's goroutine.
	hold    int // bytes of rows that may be held back
	columns []rpcclient.Column
	send    func(*value.Batch) error
	rows    []*value.Batch
	memory  *exec.Budget
	discard bool // the client wants no more rows

	// mu guards the notices and the calls of the sink, because timer sends notices from another
	// goroutine.
	mu      sync.Mutex
	sink    rpcclient.NoticeSink // nil if notices can only travel with the result
	notices []rpcclient.Notice
	bytes   int
	timer   *time.Timer // nil unless it is running
	sent    bool
	err     error // the first error of the sink
}

func newRoutineOutput(x *execution, hold int) *routineOutput {
	o := &routineOutput{x: x, hold: hold}
	o.sink, _ = x.sink.(rpcclient.NoticeSink)
	return o
}

// run runs the plan of the client's statement.
func (o *routineOutput) run(ctx context.Context, p *physical.Prepared, run *physical.Execution) (int64, error) {
	x := o.x
	o.columns, o.send = p.Columns, x.rowSender(ctx, p.Columns, run.C)
	n, err := p.Run(ctx, run, func(b *value.Batch) error {
		if int(o.memory.Used())+b.Bytes() > o.hold {
			o.hold = 0
			err := o.sendRows(b)
			if errors.Is(err, rpcclient.ErrEnough) && x.nests(p) { // The remaining rows still have their effects.
				return nil
			}
			return err
		}
		if o.memory == nil {
			o.memory = x.g.deps.Memory.Budget(run.Memory.Limit)
		}
		own := value.NewBatch(b.Types(), b.N)
		var row []value.Value
		for i := range b.N {
			row = b.Row(row[:0], i)
			own.AppendRow(row)
		}
		o.rows = append(o.rows, own)
		return o.memory.Use(own.Bytes(), "result")
	})
	if err == nil && o.hold == 0 {
		err = o.sendRows(nil)
	}
	return n, err
}

// sendRows sends the waiting notices, the columns, the held rows and then last, which may be nil.
func (o *routineOutput) sendRows(last *value.Batch) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.discard {
		return nil
	}
	o.sendNotices()
	err := cmp.Or(o.err, o.x.sendColumns(o.columns))
	for _, b := range append(o.rows, last) {
		if err == nil && b != nil {
			err = o.send(b)
		}
	}
	o.rows, o.discard = nil, errors.Is(err, rpcclient.ErrEnough)
	return err
}

// addNotice queues a notice. It reports false if there is no room for it.
func (o *routineOutput) addNotice(n rpcclient.Notice) (bool, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.sink == nil && o.bytes > heldNoticeBytes {
		return false, nil
	}
	o.notices, o.bytes = append(o.notices, n), o.bytes+n.Size()
	switch held := o.x.mayBeResent(); {
	case o.bytes > heldNoticeBytes, o.bytes > noticeBytes && !held:
		o.sendNotices()
	case o.timer == nil && o.sink != nil && !held:
		o.timer = time.AfterFunc(noticeDelay, func() {
			o.mu.Lock()
			defer o.mu.Unlock()
			o.err = cmp.Or(panics.Catch(func() error { o.sendNotices(); return nil }), o.err)
		})
	}
	return true, o.err
}

// sendNotices sends the waiting notices, if the sink takes any. The caller holds o.mu.
func (o *routineOutput) sendNotices() {
	if o.timer != nil {
		o.timer.Stop()
		o.timer = nil
	}
	if o.sink != nil && len(o.notices) > 0 && o.err == nil {
		o.err, o.sent = o.sink.Notices(o.notices), true
		o.notices, o.bytes = nil, 0
	}
}

// finish ends the output of a statement that has ended with err, and returns the error to report.
func (o *routineOutput) finish(err error) error {
	defer o.memory.Close()
	if err == nil && o.columns != nil {
		// The statement may have committed, so a client that is gone does not make it fail.
		if failed := o.sendRows(nil); !o.x.refused {
			err = failed
		}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.sink = nil
	o.sendNotices()
	o.x.res.Notices, o.x.sets = append(o.x.res.Notices, o.notices...), o.x.sets || o.sent
	return err
}

// severities lists the values of client_min_messages in ascending order.
var severities = []string{"debug5", "debug4", "debug3", "debug2", "debug1", "log", "notice", "warning", "error"}

// WantsNotice implements interp.Host.
func (r *routineRunner) WantsNotice(severity string) bool {
	if severity == "DEBUG" {
		severity = "debug1"
	}
	return severity == "INFO" || severity == "LOG" ||
		slices.Index(severities, strings.ToLower(severity)) >= slices.Index(severities, r.Setting("client_min_messages"))
}

// Notice implements interp.Host.
func (r *routineRunner) Notice(severity string, e *dberr.Error) error {
	if severity == "LOG" {
		r.x.g.log.Info("message from a routine", "message", e.Message, "user", r.x.view.SessionUser(), "pid", r.x.view.BackendPID())
	}
	return r.x.queueNotice(rpcclient.Notice{
		Severity: severity, SQLState: e.ReportedState(), Message: e.Message, Detail: e.Detail, Hint: e.Hint, Context: e.Context,
	})
}

// forwardNotices queues the notices that a nested statement has added to the result, from the given
// index on.
func (r *routineRunner) forwardNotices(from int) (err error) {
	x := r.x
	if len(x.res.Notices) == from {
		return nil
	}
	added := slices.Clone(x.res.Notices[from:])
	x.res.Notices = x.res.Notices[:from]
	for _, n := range added {
		if n.Position = 0; err == nil && r.WantsNotice(n.Severity) {
			err = x.queueNotice(n)
		}
	}
	return err
}

// queueNotice passes on the notice of a routine. If it can only travel with the result and there are
// too many, one warning takes the place of the rest.
func (x *execution) queueNotice(n rpcclient.Notice) (err error) {
	queued := false
	if x.output != nil {
		queued, err = x.output.addNotice(n)
	} else if queued = x.noticeBytes <= heldNoticeBytes; queued { // Deferred triggers run after the statements.
		x.res.Notices, x.noticeBytes = append(x.res.Notices, n), x.noticeBytes+n.Size()
	}
	x.noticesOmitted = x.noticesOmitted || !queued
	return err
}

func (x *execution) warnOfOmittedNotices() {
	if x.noticesOmitted {
		x.warn(dberr.Warning, "further notices of this statement were omitted because there are too many")
	}
}
