package wire

import (
	"encoding/binary"
	"math"

	"nodedb.internal/services/base/bytereader"
)

// Progress says how far a statement has read a change stream, a topic or a live query. A subscriber
// needs it even if the statement returned no rows, because the read may have passed records that the
// subscriber does not see.
type Progress struct {
	// Logs are the change logs whose new records may produce further rows.
	Logs []uint32
	// Position is where the next read continues.
	Position string
	// Frontier is the timestamp up to which the statement has seen everything. It is 0 if the statement
	// stopped at its limit.
	Frontier uint64
}

// Live selects the rows that a LIVE SELECT returns. After is the position to continue from. If it is
// empty, the query begins with its current result. Limit is the maximum number of rows, or 0 for no limit.
type Live struct {
	After string
	Limit int
}

// ChangeWatch names a change log and a timestamp. See rpcclient.Gateway.AwaitChanges.
type ChangeWatch struct {
	Log   uint32
	After uint64
}

// ChangeWatches is the request and the response of GatewayAwaitChanges.
type ChangeWatches []ChangeWatch

// MaxChangeWatches is the maximum number of watches in one message.
const MaxChangeWatches = 4096

type changeWatchesForm struct{ Watches []byte }

// Append appends the message's encoding.
func (m ChangeWatches) Append(dst []byte) []byte {
	return marshal(dst, &changeWatchesForm{packList(m, func(dst []byte, w ChangeWatch) []byte {
		return binary.AppendUvarint(binary.AppendUvarint(dst, uint64(w.Log)), w.After)
	})})
}

// DecodeChangeWatches decodes the output of Append.
func DecodeChangeWatches(b []byte) (ChangeWatches, error) {
	var w changeWatchesForm
	if err := unmarshal(b, &w); err != nil {
		return nil, err
	}
	watches, err := unpackList(w.Watches, 2, func(r *reader) ChangeWatch {
		return ChangeWatch{Log: uint32(r.UpTo(math.MaxUint32)), After: r.Uvarint()}
	})
	if err == nil && len(watches) > MaxChangeWatches {
		err = malformedError("%d watches", len(watches))
	}
	return watches, err
}

func packProgress(p *Progress) []byte {
	if p == nil {
		return nil
	}
	dst := appendList(nil, p.Logs, func(dst []byte, log uint32) []byte { return binary.AppendUvarint(dst, uint64(log)) })
	return binary.AppendUvarint(appendString(dst, p.Position), p.Frontier)
}

func (f *fields) unpackProgress(b []byte) *Progress {
	if len(b) == 0 {
		return nil
	}
	r := &reader{bytereader.New(b)}
	p := &Progress{
		Logs:     readList(r, 1, func(r *reader) uint32 { return uint32(r.UpTo(math.MaxUint32)) }),
		Position: r.readString(), Frontier: r.Uvarint(),
	}
	return keepFirstError(f, p, r.checkEnd())
}

func packLive(l *Live) []byte {
	if l == nil {
		return nil
	}
	return binary.AppendUvarint(appendString(nil, l.After), uint64(min(max(l.Limit, 0), math.MaxInt32)))
}

func (f *fields) unpackLive(b []byte) *Live {
	if len(b) == 0 {
		return nil
	}
	r := &reader{bytereader.New(b)}
	l := &Live{After: r.readString(), Limit: int(r.UpTo(math.MaxInt32))}
	return keepFirstError(f, l, r.checkEnd())
}
