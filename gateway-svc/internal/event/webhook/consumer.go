package webhook

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"nodedb.internal/gateway-svc/internal/event"
	"nodedb.internal/gateway-svc/internal/event/alert"
	"nodedb.internal/gateway-svc/internal/event/deadletter"
	"nodedb.internal/gateway-svc/internal/group"
	"nodedb.internal/services/base/backoff"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/schema/catalog"
)

// Kind is the kind of a webhook's task.
const Kind = "webhook"

const (
	// After a failed request, a webhook waits between firstRetry and lastRetry.
	firstRetry = time.Second
	lastRetry  = 5 * time.Minute
	// repeatInterval is how often firing alerts are sent to Alertmanager again.
	repeatInterval = time.Minute
	// overdue is the age from which the standby gateway delivers an event.
	overdue = time.Minute
	// maxSteps keeps slow receivers from occupying all slots of the runner.
	maxSteps = 8
)

// Feed tells a webhook when to read again. It is implemented by feed.Feed.
type Feed interface {
	Now(ctx context.Context) (uint64, error)
	Await(ctx context.Context, logs []catalog.ID, after uint64) error
}

// Deps are the dependencies of the webhooks.
type Deps struct {
	Allowed AllowList
	Feed    Feed
	Clock   func() time.Time
	Metrics prometheus.Registerer
	// DeadLetters counts the events that became dead letters.
	DeadLetters prometheus.Counter
}

// sender holds what all webhooks of a gateway share.
type sender struct {
	Deps
	client   *http.Client
	requests *prometheus.CounterVec
}

// Source returns the tasks that deliver webhooks.
func Source(deps Deps) event.Source {
	s := &sender{Deps: deps, client: newHTTPClient(deps.Allowed), requests: prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "nodedb_events_webhook_requests_total",
		Help: "Requests of webhooks from this gateway: accepted, rejected by the receiver, failed, or blocked by --webhook-allow.",
	}, []string{"outcome"})}
	for _, outcome := range []string{"accepted", "rejected", "failed", "blocked"} {
		s.requests.WithLabelValues(outcome)
	}
	deps.Metrics.MustRegister(s.requests)
	return event.Source{Kind: Kind, Tables: []event.Table{deadletter.Table}, MaxSteps: maxSteps, Tasks: s.listTasks}
}

func (s *sender) listTasks(snap *catalog.Snapshot) (tasks []event.Task) {
	for _, g := range catalog.Groups.All(snap) {
		if g.Webhook == nil {
			continue
		}
		c := &consumer{sender: s, group: g, source: sourceOf(snap, g)}
		tasks = append(tasks, event.Task{
			ID: g.ID, Name: g.Name + " on " + c.source.name, Owner: g.Owner, Version: uint64(g.Version),
			Definition: c.source.describe(), Paused: g.Webhook.Paused, Step: c.step,
			// The group's offsets say whether events are lost, so the next step finds out again.
			Init: func(_ event.Tx, cursor *event.Cursor, _ event.Reason) error {
				cursor.State = event.Active
				return nil
			},
		})
	}
	return tasks
}

// consumer runs the steps of one webhook. It counts attempts in memory, so the count starts again when
// the webhook is altered or moves to another gateway.
type consumer struct {
	*sender
	group  *catalog.Group
	source source

	// failures counts the consecutive steps in which a request has failed.
	failures int
	// attempts counts the failed requests of each partition since its offset last moved.
	attempts [catalog.MaxPartitions]int
	// singles is the number of events that are still to be read one at a time.
	singles int
	// repeatAt is when firing alerts are next sent to Alertmanager. It is zero before the first step.
	repeatAt time.Time
	// rechecked is set once a further read has been scheduled after the last change in the logs.
	rechecked bool
}

// request is the part of a batch that belongs to one partition.
type request struct {
	events []deadletter.Event
	err    error
	// isDead is set if the request has one event, which is not tried again.
	isDead bool
}

func (r *request) partition() int { return r.events[0].Partition }

// errNotOverdue rolls back the read of a standby gateway, so that it leaves no lease.
var errNotOverdue = errors.New("the events are not overdue")

func (c *consumer) step(ctx context.Context, s *event.Step) (event.Next, error) {
	began, err := c.Feed.Now(ctx)
	if err != nil {
		return event.Next{}, err
	}
	limit := c.group.Webhook.BatchSize
	if c.singles > 0 {
		limit = 1
	}
	var b batch
	err = s.Transact(ctx, func(tx event.Tx, cursor *event.Cursor) (err error) {
		switch b, err = c.readBatch(tx, limit, !s.Standby); {
		case err != nil:
		case s.Standby && len(b.events) > 0 && c.Clock().Sub(b.oldest) < overdue:
			return errNotOverdue
		case !s.Standby && len(b.events) == 0:
			cursor.Error = ""
		}
		return err
	})
	switch {
	case errors.Is(err, errNotOverdue):
		return event.Idle, nil
	case err != nil:
		return event.Next{}, err
	case len(b.events) > 0:
		return c.deliver(ctx, s, &b)
	}
	c.singles = 0
	next := c.waitForChanges(began)
	if c.group.Webhook.Format == catalog.AlertmanagerFormat && c.source.alert != nil && !s.Standby {
		next.After, err = c.repeatFiring(ctx, s)
	}
	return next, err
}

// waitForChanges returns when to read again after a read that began at a timestamp has found no events.
//
// The read may have left offsets before recent changes that their partitions skip. One later read moves
// them on. Otherwise the webhook of a quiet source would be lost when those changes are trimmed.
func (c *consumer) waitForChanges(began uint64) event.Next {
	next := event.Next{Wait: func(ctx context.Context) error {
		err := c.Feed.Await(ctx, c.source.logs, began)
		if err == nil {
			c.rechecked = false // The next step starts only after this function has returned.
		}
		return err
	}}
	if !c.rechecked {
		next.After, c.rechecked = 2*group.SkipInterval, true
	}
	return next
}

// deliver posts a batch, and then moves the offsets of the partitions that need no further attempt.
func (c *consumer) deliver(ctx context.Context, s *event.Step, b *batch) (event.Next, error) {
	c.rechecked = false
	requests := c.postByPartition(ctx, b.events)
	if ctx.Err() != nil {
		return event.Next{}, ctx.Err()
	}
	failure, retriesSingly := c.countAttempts(requests, len(b.events))
	dead := 0
	err := s.Transact(ctx, func(tx event.Tx, cursor *event.Cursor) error {
		if cursor.Error = ""; failure != nil {
			cursor.Error = event.ErrorText(failure)
		}
		for _, r := range requests {
			if !r.isDead {
				continue
			}
			if err := deadletter.Add(tx, c.group.ID, r.events[0], c.attempts[r.partition()], r.err); err != nil {
				return err
			}
			dead++
		}
		return c.commitOffsets(tx, b, requests)
	})
	if err != nil {
		return event.Next{}, err
	}
	c.DeadLetters.Add(float64(dead))
	for _, r := range requests {
		if r.isFinished() {
			c.attempts[r.partition()], c.singles = 0, max(c.singles-1, 0)
		}
	}
	if failure == nil || retriesSingly {
		c.failures = 0
		return event.Next{}, nil
	}
	c.failures++
	return event.Next{After: min(max(backoff.Jitter(backoff.Delay(c.failures-1, firstRetry, lastRetry)), firstRetry), lastRetry)}, nil
}

// isFinished reports whether the request's events need no further attempt.
func (r *request) isFinished() bool { return r.err == nil || r.isDead }

// postByPartition sends the events of each partition in one request, all at the same time.
func (c *consumer) postByPartition(ctx context.Context, events []deadletter.Event) (requests []*request) {
	for _, e := range events {
		at := slices.IndexFunc(requests, func(r *request) bool { return r.partition() == e.Partition })
		if at < 0 {
			at, requests = len(requests), append(requests, &request{})
		}
		requests[at].events = append(requests[at].events, e)
	}
	var posting panics.WaitGroup
	for _, r := range requests {
		posting.Go(func() {
			var body []byte
			if body, r.err = encodeEvents(c.group, c.source.name, r.events); r.err == nil {
				last := r.events[len(r.events)-1]
				r.err = c.post(ctx, requestID(c.group.ID, r.events[0].Position, fmt.Sprint(last.Position, " ", last.Partition)), body)
			}
		})
	}
	posting.Wait()
	return requests
}

// countAttempts decides what becomes of the failed requests of a batch with size events. It returns the
// error of one that must be tried again, and whether the batch is now to be sent one event at a time.
func (c *consumer) countAttempts(requests []*request, size int) (failure error, retriesSingly bool) {
	for _, r := range requests {
		attempts, limit := &c.attempts[r.partition()], c.group.Webhook.MaxAttempts
		if r.err == nil {
			continue
		}
		if errors.Is(r.err, errNotAllowed) { // The events wait for the operator, however long that takes.
			failure = r.err
			continue
		}
		switch *attempts++; {
		case !isRejection(r.err) && (limit == 0 || *attempts < limit):
			failure = r.err
		case len(r.events) == 1:
			r.isDead = true
		default:
			failure, retriesSingly, *attempts, c.singles = r.err, true, 0, size
		}
	}
	return failure, retriesSingly
}

// post sends a request and counts its outcome.
func (c *consumer) post(ctx context.Context, id string, body []byte) error {
	err, outcome := post(ctx, c.client, c.group.Webhook, id, body, c.Clock()), "failed"
	switch {
	case err == nil:
		outcome = "accepted"
	case isRejection(err):
		outcome = "rejected"
	case errors.Is(err, errNotAllowed):
		outcome = "blocked"
	}
	c.requests.WithLabelValues(outcome).Inc()
	return err
}

// repeatFiring sends the firing groups of the alert to Alertmanager if that is due, because Alertmanager
// resolves what is not repeated. It returns the time until it is due again.
func (c *consumer) repeatFiring(ctx context.Context, s *event.Step) (time.Duration, error) {
	now := c.Clock()
	if c.repeatAt.After(now) {
		return c.repeatAt.Sub(now), nil
	}
	var firing []alert.Message
	err := s.Transact(ctx, func(tx event.Tx, _ *event.Cursor) (err error) {
		firing, err = alert.FiringMessages(tx, c.source.alert)
		return err
	})
	if err != nil {
		return 0, err
	}
	for messages := range slices.Chunk(firing, c.group.Webhook.BatchSize) {
		body, err := encodeAlerts(messages)
		if err == nil {
			err = c.post(ctx, requestID(c.group.ID, now.String(), string(messages[0].Labels)), body)
		}
		if err != nil {
			return 0, fmt.Errorf("repeat the firing alerts: %w", err)
		}
	}
	c.repeatAt = now.Add(repeatInterval)
	return repeatInterval, nil
}
