package process

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestReadinessIgnoresElectionsButNotOutages(t *testing.T) {
	for outage, wantLost := range map[time.Duration]bool{4 * time.Second: false, 12 * time.Second: true} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			end := time.Now().Add(outage)
			check := func(context.Context) error {
				if time.Now().Before(end) {
					return errors.New("no leader")
				}
				return nil
			}
			var lost bool
			var last error
			monitorQuorum(ctx, check, func(err error) { lost, last = lost || err != nil, err })
			if lost != wantLost || last != nil {
				t.Errorf("outage of %v: reported as lost: %v, want %v; last report: %v", outage, lost, wantLost, last)
			}
		})
	}
}
