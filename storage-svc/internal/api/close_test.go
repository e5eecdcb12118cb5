package api

import (
	"context"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// Close waits for a read whose rows are being consumed, so that the store is not closed during the
// read. The read then fails instead of continuing.
func TestCloseWaitsForReads(t *testing.T) {
	n := start(t, vfs.NewMem(), &oracle{}, nil)
	rows := n.wideRows(3000)
	home := key(1).VShard
	if _, _, err := n.do(home, &plan.BatchInsert{Write: plan.Write{Table: table, Rows: rows}}); err != nil {
		t.Fatal(err)
	}
	d := n.catalog.Current().ShardOf(home)
	reading, goOn := make(chan struct{}), make(chan struct{})
	read := make(chan error, 1)
	go func() {
		first := true
		_, err := n.api.Execute(context.Background(), &wire.ExecuteRequest{Shard: d.ID, Epoch: d.Epoch, Op: &plan.Scan{Source: source(nil)}},
			func(*value.Batch) error {
				if first {
					first = false
					close(reading)
					<-goOn
				}
				return nil
			})
		read <- err
	}()
	<-reading
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		n.stop() // This reports anything that is still open.
	}()
	<-n.api.ctx.Done()
	select {
	case <-closed:
		t.Error("closed while a read is under way")
	default:
	}
	close(goOn)
	<-closed
	if err := <-read; dberr.CodeOf(err) != dberr.Draining {
		t.Errorf("the read ended with %v", err)
	}
	_, _, err := n.do(home, &plan.Scan{Source: source(nil)})
	wantCode(t, err, dberr.Draining)
}
