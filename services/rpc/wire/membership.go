package wire

import (
	"encoding/json"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// Catalog changes and snapshots are sent in the JSON encoding of package catalog, because they are
// rare and people read them in logs.

// AppendChange appends the encoding of a catalog change.
func AppendChange(dst []byte, c *catalog.Change) ([]byte, error) {
	b, err := json.Marshal(c)
	if err != nil {
		return dst, dberr.Wrap(err, dberr.Internal, "encode catalog change")
	}
	return marshal(dst, &changeRequestForm{Format: catalog.Format, JSON: b}), nil
}

type changeRequestForm struct {
	Format int64
	JSON   []byte
}

// DecodeChange decodes the output of AppendChange; a newer format is refused.
func DecodeChange(b []byte) (*catalog.Change, error) {
	var w changeRequestForm
	if err := unmarshal(b, &w); err != nil {
		return nil, err
	}
	if w.Format > catalog.Format {
		return nil, dberr.New(dberr.FeatureNotSupported, "catalog change of format %d; this version knows %d and older", w.Format, catalog.Format)
	}
	c := new(catalog.Change)
	if err := json.Unmarshal(w.JSON, c); err != nil {
		return nil, dberr.Wrap(err, dberr.ProtocolViolation, "malformed catalog change")
	}
	return c, nil
}

// TimestampsRequest asks the oracle for N timestamps.
type TimestampsRequest struct {
	N      int
	Oldest uint64
}

// MaxTimestamps is the maximum number of timestamps in one request.
const MaxTimestamps = 1 << 20

type numbersForm struct {
	N int64
	U uint64
}

// Append appends the request's encoding.
func (r *TimestampsRequest) Append(dst []byte) []byte {
	return marshal(dst, &numbersForm{N: int64(r.N), U: r.Oldest})
}

// DecodeTimestampsRequest decodes the output of Append.
func DecodeTimestampsRequest(b []byte) (*TimestampsRequest, error) {
	var w numbersForm
	if err := unmarshal(b, &w); err != nil {
		return nil, err
	}
	if w.N < 1 || w.N > MaxTimestamps {
		return nil, malformedError("%d timestamps asked for", w.N)
	}
	return &TimestampsRequest{N: int(w.N), Oldest: w.U}, nil
}

// AppendNumber appends the encoding of a message that is a single number, such as a timestamp or a
// catalog version.
func AppendNumber(dst []byte, u uint64) []byte { return marshal(dst, &numbersForm{U: u}) }

// DecodeNumber decodes the output of AppendNumber.
func DecodeNumber(b []byte) (uint64, error) {
	var w numbersForm
	err := unmarshal(b, &w)
	return w.U, err
}

// AppendEmpty appends the encoding of an empty message.
func AppendEmpty(dst []byte) []byte { return marshal(dst, &numbersForm{}) }
