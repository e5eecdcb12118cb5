package process

import (
	"context"
	"testing"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
)

func TestACatalogThatCannotBeTrustedEndsTheProcess(t *testing.T) {
	for name, failsAt := range map[string]int{"at the start": 1, "on the timer": 3} {
		runs := 0
		p, err := Start(Options{CheckEvery: time.Millisecond}, part{"checked", func(env *Env) error {
			env.Check(func(context.Context) ([]rpcclient.Repair, error) {
				if runs++; runs == failsAt {
					return nil, dberr.New(dberr.DataCorrupted, "the catalog contradicts itself")
				}
				return nil, nil
			})
			return nil
		}})
		if err != nil {
			t.Fatal(err)
		}
		if err := p.Wait(); ExitCode(err) != ExitCorrupted || runs != failsAt || failsAt == 1 && p.Snapshot().Ready {
			t.Errorf("%s: after %d checks it ends with %v", name, runs, err)
		}
	}
}
