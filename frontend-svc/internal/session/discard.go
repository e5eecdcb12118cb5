package session

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/sql/value"
)

// Discard is an Output that discards all results and rejects COPY. Other outputs embed it.
type Discard struct{}

var errNoCopy = dberr.New(dberr.FeatureNotSupported, "COPY is supported only over the PostgreSQL protocol")

func (Discard) Columns([]rpcclient.Column) error       { return nil }
func (Discard) BinaryColumns([]rpcclient.Column) error { return nil }
func (Discard) Rows(*value.Batch, int, int) error      { return nil }
func (Discard) CopyOut(int, bool) error                { return errNoCopy }
func (Discard) CopyOutData([]byte) error               { return errNoCopy }
func (Discard) Notice(*rpcclient.Notice) error         { return nil }
func (Discard) Complete(string) error                  { return nil }
func (Discard) Empty() error                           { return nil }
func (Discard) Suspended() error                       { return nil }

// CopyIn returns a source that fails, instead of an error, because the gateway has already begun
// the COPY and must be told to abort it.
func (Discard) CopyIn(*rpcclient.CopyIn) (CopySource, error) { return noCopy{}, nil }

type noCopy struct{}

func (noCopy) Next() ([]byte, error) { return nil, errNoCopy }
