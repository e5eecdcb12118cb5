package wire

import (
	"encoding/binary"

	"nodedb.internal/services/base/bytereader"
	"nodedb.internal/services/sql/value"
)

type descriptionForm struct {
	Params        []byte
	Columns       []byte
	HasColumns    bool // distinguishes an empty column list, which yields rows, from nil
	Empty         bool
	NeedsPrepared string
	Cursor        string
}

// Append appends the description's encoding.
func (d *Description) Append(dst []byte) []byte {
	return marshal(dst, &descriptionForm{
		Params: packTypes(d.Params), Columns: packColumns(d.Columns), HasColumns: d.Columns != nil,
		Empty: d.Empty, NeedsPrepared: d.NeedsPrepared, Cursor: d.Cursor,
	})
}

// DecodeDescription decodes the output of Append.
func DecodeDescription(b []byte) (*Description, error) {
	var w descriptionForm
	if err := unmarshal(b, &w); err != nil {
		return nil, err
	}
	var f fields
	d := &Description{
		Params: f.unpackTypes(w.Params), Columns: f.unpackColumns(w.Columns),
		Empty: w.Empty, NeedsPrepared: w.NeedsPrepared, Cursor: w.Cursor,
	}
	if w.HasColumns && d.Columns == nil {
		d.Columns = []Column{}
	}
	return d, f.err
}

func packColumns(cs []Column) []byte {
	return packList(cs, func(dst []byte, c Column) []byte {
		dst = value.AppendType(appendString(dst, c.Name), c.Type)
		return binary.AppendVarint(binary.AppendUvarint(dst, uint64(c.TableOID)), int64(c.Attr))
	})
}

func (f *fields) unpackColumns(p []byte) []Column {
	cs, err := unpackList(p, 7, func(r *reader) Column {
		return Column{Name: r.readString(), Type: r.readType(), TableOID: uint32(r.UpTo(1<<32 - 1)), Attr: int16(r.Varint())}
	})
	return keepFirstError(f, cs, err)
}

type resultForm struct {
	Tag                 string
	Empty               bool
	Err                 []byte
	TxnStatus           uint8
	ImplicitOpen        bool
	Notices             []byte
	Settings            []byte
	Unset               []byte
	Changes             []byte
	Statements          []byte
	CopyIn              []byte
	Session             []byte
	NeedsPrepared       string
	Catalog             uint64
	NeedsSessionObjects bool
	SequencesChanged    bool
	SequenceValues      []byte
	Locks               []byte
	Unexpected          bool
	Progress            []byte
	ReceiptChanged      bool
	Receipt             string
}

// Append appends the result's encoding. encodeErr appends the form of Result.Err:
// see AppendError.
func (r *Result) Append(dst []byte, encodeErr func([]byte, error) []byte) []byte {
	f := resultForm{
		Tag: r.Tag, Empty: r.Empty, TxnStatus: uint8(r.TxnStatus), ImplicitOpen: r.ImplicitOpen,
		Notices:  packNotices(r.Notices),
		Settings: packSettings(r.Settings), Unset: packStrings(r.Unset), Changes: packChanges(r.Changes),
		Statements: packList(r.Statements, func(dst []byte, s StatementSpan) []byte {
			return binary.AppendUvarint(binary.AppendUvarint(dst, uint64(s.Start)), uint64(s.End))
		}),
		Session:       packList(r.Session, func(dst []byte, a SessionAction) []byte { return appendBytes(dst, appendAction(nil, &a)) }),
		NeedsPrepared: r.NeedsPrepared, Catalog: r.Catalog, NeedsSessionObjects: r.NeedsSessionObjects, SequencesChanged: r.SequencesChanged, SequenceValues: packDrawn(r.SequenceValues),
		Locks: PackLockRequests(r.Locks), Unexpected: r.Unexpected, Progress: packProgress(r.Progress), ReceiptChanged: r.ReceiptChanged, Receipt: r.Receipt,
	}
	if r.Err != nil {
		f.Err = encodeErr(nil, r.Err)
	}
	if r.CopyIn != nil {
		f.CopyIn = appendBool(binary.AppendUvarint(nil, uint64(r.CopyIn.Columns)), r.CopyIn.Binary)
	}
	return marshal(dst, &f)
}

// DecodeResult decodes the output of Append.
func DecodeResult(b []byte, decodeErr func([]byte) error) (*Result, error) {
	var w resultForm
	if err := unmarshal(b, &w); err != nil {
		return nil, err
	}
	var f fields
	r := &Result{
		Tag: w.Tag, Empty: w.Empty, TxnStatus: TxnStatus(w.TxnStatus), ImplicitOpen: w.ImplicitOpen,
		Settings: f.unpackSettings(w.Settings), Unset: f.unpackStrings(w.Unset), Changes: f.unpackSettingChanges(w.Changes), NeedsPrepared: w.NeedsPrepared, Catalog: w.Catalog,
		NeedsSessionObjects: w.NeedsSessionObjects, SequencesChanged: w.SequencesChanged, SequenceValues: f.unpackSequenceValues(w.SequenceValues), Locks: f.unpackLockRequests(w.Locks), Unexpected: w.Unexpected,
		Progress: f.unpackProgress(w.Progress), ReceiptChanged: w.ReceiptChanged, Receipt: w.Receipt,
	}
	notices, err := unpackForms(w.Notices, decodeNotice)
	r.Notices = keepFirstError(&f, notices, err)
	spans, err := unpackList(w.Statements, 2, func(r *reader) StatementSpan {
		return StatementSpan{Start: int(r.UpTo(1 << 31)), End: int(r.UpTo(1 << 31))}
	})
	r.Statements = keepFirstError(&f, spans, err)
	actions, err := unpackForms(w.Session, decodeAction)
	r.Session = keepFirstError(&f, actions, err)
	if len(w.Err) > 0 {
		r.Err = decodeErr(w.Err)
	}
	if len(w.CopyIn) > 0 {
		in := &reader{bytereader.New(w.CopyIn)}
		c := &CopyIn{Columns: int(in.UpTo(1 << 16)), Binary: in.readBool()}
		r.CopyIn = keepFirstError(&f, c, in.checkEnd())
	}
	return r, f.err
}

type noticeForm struct {
	Severity string
	SQLState string
	Message  string
	Detail   string
	Hint     string
	Position int64
	Context  string
}

func packNotices(all []Notice) []byte {
	return packList(all, func(dst []byte, n Notice) []byte { return appendBytes(dst, appendNotice(nil, &n)) })
}

func appendNotice(dst []byte, n *Notice) []byte {
	return marshal(dst, &noticeForm{
		Severity: n.Severity, SQLState: n.SQLState, Message: n.Message, Detail: n.Detail, Hint: n.Hint, Position: int64(n.Position), Context: n.Context,
	})
}

func decodeNotice(b []byte) (Notice, error) {
	var w noticeForm
	err := unmarshal(b, &w)
	return Notice{
		Severity: w.Severity, SQLState: w.SQLState, Message: w.Message, Detail: w.Detail, Hint: w.Hint, Position: int(w.Position), Context: w.Context,
	}, err
}

type actionForm struct {
	Prepare       []byte
	Deallocate    string
	DeallocateAll bool
	Declare       []byte
	Fetch         []byte
	CloseCursor   string
	CloseAll      bool
}

func appendAction(dst []byte, a *SessionAction) []byte {
	f := actionForm{
		Prepare: packPrepared(a.Prepare), Deallocate: a.Deallocate, DeallocateAll: a.DeallocateAll,
		CloseCursor: a.CloseCursor, CloseAll: a.CloseAll,
	}
	if d := a.Declare; d != nil {
		f.Declare = appendBool(appendString(appendString(nil, d.Name), d.SQL), d.Hold)
	}
	if c := a.Fetch; c != nil {
		f.Fetch = appendBool(binary.AppendVarint(appendString(nil, c.Name), c.Count), c.Move)
	}
	return marshal(dst, &f)
}

func decodeAction(b []byte) (SessionAction, error) {
	var w actionForm
	if err := unmarshal(b, &w); err != nil {
		return SessionAction{}, err
	}
	var f fields
	a := SessionAction{
		Prepare: f.unpackPrepared(w.Prepare), Deallocate: w.Deallocate, DeallocateAll: w.DeallocateAll,
		CloseCursor: w.CloseCursor, CloseAll: w.CloseAll,
	}
	if len(w.Declare) > 0 {
		r := &reader{bytereader.New(w.Declare)}
		d := &Cursor{Name: r.readString(), SQL: r.readString(), Hold: r.readBool()}
		a.Declare = keepFirstError(&f, d, r.checkEnd())
	}
	if len(w.Fetch) > 0 {
		r := &reader{bytereader.New(w.Fetch)}
		c := &Fetch{Name: r.readString(), Count: r.Varint(), Move: r.readBool()}
		a.Fetch = keepFirstError(&f, c, r.checkEnd())
	}
	return a, f.err
}

// PartKind is the type of a part of a gateway's response. It selects the method of the sink that
// receives the part. Never renumber the kinds.
type PartKind uint8

// These are the kinds of part in a streamed result.
const (
	PartColumns     PartKind = 1
	PartBatch       PartKind = 2
	PartCopyOut     PartKind = 3
	PartCopyOutData PartKind = 4
	PartNotices     PartKind = 5
)

// Part is one part of a streamed result. It corresponds to one call of the sink.
type Part struct {
	Kind    PartKind
	Columns []Column
	Batch   *value.Batch
	Copy    CopyIn
	Data    []byte
	Notices []Notice
}

// Append appends the part's encoding: its kind, and what belongs to it. Parts carry
// rows, so they are no MessagePack arrays but packed bytes.
func (p *Part) Append(dst []byte) []byte {
	dst = append(dst, byte(p.Kind))
	switch p.Kind {
	case PartColumns:
		return append(dst, packColumns(p.Columns)...)
	case PartBatch:
		return value.AppendBatch(dst, p.Batch)
	case PartCopyOut:
		return appendBool(binary.AppendUvarint(dst, uint64(p.Copy.Columns)), p.Copy.Binary)
	case PartNotices:
		return append(dst, packNotices(p.Notices)...)
	default:
		return append(dst, p.Data...)
	}
}

// DecodePart decodes the output of Append; Data aliases b.
func DecodePart(b []byte) (*Part, error) {
	r := &reader{bytereader.New(b)}
	p := &Part{Kind: PartKind(r.Byte())}
	switch p.Kind {
	case PartColumns:
		var f fields
		p.Columns = f.unpackColumns(r.Rest())
		if p.Columns == nil {
			p.Columns = []Column{}
		}
		return p, f.err
	case PartBatch:
		batch, err := DecodeBatch(r.Rest())
		p.Batch = batch
		return p, err
	case PartCopyOut:
		p.Copy = CopyIn{Columns: int(r.UpTo(1 << 16)), Binary: r.readBool()}
		return p, r.checkEnd()
	case PartCopyOutData:
		p.Data = r.Rest()
		return p, nil
	case PartNotices:
		var err error
		p.Notices, err = unpackForms(r.Rest(), decodeNotice)
		return p, err
	}
	return nil, malformedError("part of unknown kind %d", p.Kind)
}

// DecodeBatch decodes a batch that must occupy all of b.
func DecodeBatch(b []byte) (*value.Batch, error) {
	batch, rest, err := value.DecodeBatch(b)
	if err != nil {
		return nil, err
	}
	if len(rest) > 0 {
		return nil, malformedError("%d bytes after a batch", len(rest))
	}
	return batch, nil
}
