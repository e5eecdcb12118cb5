package webhook

import (
	"context"
	"testing"

	"nodedb.internal/gateway-svc/internal/group"
	"nodedb.internal/services/schema/catalog"
)

// changingFeed reports a change at once, unless the wait has been canceled.
type changingFeed struct{ Feed }

func (changingFeed) Await(ctx context.Context, _ []catalog.ID, _ uint64) error { return ctx.Err() }

// The further read moves the offsets past skipped changes. After it, an idle webhook only waits.
func TestWebhookReadsOnceMoreAfterTheLastChange(t *testing.T) {
	c := &consumer{sender: &sender{Deps: Deps{Feed: changingFeed{}}}}
	timedOut, cancel := context.WithCancel(t.Context())
	cancel()
	for range 2 {
		next := c.waitForChanges(1)
		if next.After < group.SkipInterval {
			t.Errorf("after a change, the next read is due in %v", next.After)
		}
		_ = next.Wait(timedOut)
		if next = c.waitForChanges(1); next.After != 0 {
			t.Errorf("without a change, another read is due in %v", next.After)
		}
		_ = next.Wait(t.Context())
	}
}
