package wire

import "nodedb.internal/services/sql/lock"

// gatewayForm is the form of GatewayRequest, DescribeRequest and
// CopyDataRequest, and of the requests that name a session only.
type gatewayForm struct {
	Session    []byte
	SQL        string // holds Fail in a CopyDataRequest
	ParamTypes []byte
	Params     []byte
	Implicit   bool // holds commit for End, and Done in a CopyDataRequest
	Prepared   []byte
	Data       []byte // holds Formats in a GatewayRequest, one byte each
	SessionID  []byte // of GatewayRequest: SessionObjects
	Key        []byte // holds Idempotency.Session
	Sequence   uint64
	Catalog    uint64
	Operation  []byte
	Locks      []byte
	LockVerb   uint8
	Arguments  string
	Expected   uint8
	Own        bool
	Live       []byte
}

func (f *fields) unpackIdempotency(w *gatewayForm) Idempotency {
	return Idempotency{Session: f.unpackID(w.Key), Sequence: w.Sequence}
}

func packFormats(formats []int16) []byte {
	var b []byte
	for _, f := range formats {
		b = append(b, byte(f))
	}
	return b
}

func unpackFormats(b []byte) []int16 {
	var formats []int16
	for _, f := range b {
		formats = append(formats, int16(f))
	}
	return formats
}

// Append appends the request's encoding.
func (r *GatewayRequest) Append(dst []byte) []byte {
	return marshal(dst, &gatewayForm{
		Session: packSession(r.Session), SQL: r.SQL, ParamTypes: packUint32s(r.ParamTypes),
		Params: packValues(r.Params), Arguments: r.Arguments, Implicit: r.Implicit, Prepared: packPrepared(r.Prepared),
		Data: packFormats(r.Formats), Key: packID(r.Idempotency.Session), Sequence: r.Idempotency.Sequence,
		Catalog: r.Catalog, SessionID: packKept(r.SessionObjects), Locks: PackLockRequests(r.Locks), LockVerb: uint8(r.LockVerb), Operation: packOperation(r.Operation),
		Expected: uint8(r.Expected), Own: r.Own, Live: packLive(r.Live),
	})
}

// DecodeGatewayRequest decodes the output of Append.
func DecodeGatewayRequest(b []byte) (*GatewayRequest, error) {
	w, f, err := decodeGateway(b)
	if err != nil {
		return nil, err
	}
	r := &GatewayRequest{
		Session: f.unpackSession(w.Session), SQL: w.SQL, ParamTypes: f.unpackUint32s(w.ParamTypes),
		Params: f.unpackValues(w.Params), Arguments: w.Arguments, Implicit: w.Implicit, Prepared: f.unpackPrepared(w.Prepared),
		Formats: unpackFormats(w.Data), Idempotency: f.unpackIdempotency(w), Catalog: w.Catalog, Own: w.Own,
		SessionObjects: f.unpackSessionObjects(w.SessionID), Locks: f.unpackLockRequests(w.Locks), LockVerb: lock.Verb(w.LockVerb), Operation: f.unpackOperation(w.Operation),
		Expected: Effect(w.Expected), Live: f.unpackLive(w.Live),
	}
	return r, f.requireSession(r.Session)
}

// Append appends the request's encoding.
func (r *DescribeRequest) Append(dst []byte) []byte {
	return marshal(dst, &gatewayForm{
		Session: packSession(r.Session), SQL: r.SQL, ParamTypes: packUint32s(r.ParamTypes), Prepared: packPrepared(r.Prepared),
		Catalog: r.Catalog,
	})
}

// DecodeDescribeRequest decodes the output of Append.
func DecodeDescribeRequest(b []byte) (*DescribeRequest, error) {
	w, f, err := decodeGateway(b)
	if err != nil {
		return nil, err
	}
	r := &DescribeRequest{
		Session: f.unpackSession(w.Session), SQL: w.SQL, ParamTypes: f.unpackUint32s(w.ParamTypes), Prepared: f.unpackPrepared(w.Prepared),
		Catalog: w.Catalog,
	}
	return r, f.requireSession(r.Session)
}

// Append appends the request's encoding.
func (r *CopyDataRequest) Append(dst []byte) []byte {
	return marshal(dst, &gatewayForm{Session: packSession(r.Session), Data: r.Data, Implicit: r.Done, SQL: r.Fail})
}

// DecodeCopyDataRequest decodes the output of Append.
func DecodeCopyDataRequest(b []byte) (*CopyDataRequest, error) {
	w, f, err := decodeGateway(b)
	if err != nil {
		return nil, err
	}
	r := &CopyDataRequest{Session: f.unpackSession(w.Session), Data: w.Data, Done: w.Implicit, Fail: w.SQL}
	return r, f.requireSession(r.Session)
}

// EndRequest asks a gateway to end the implicit transaction block of a session.
type EndRequest struct {
	Session *Session
	Commit  bool
}

// Append appends the request's encoding.
func (r *EndRequest) Append(dst []byte) []byte {
	return marshal(dst, &gatewayForm{Session: packSession(r.Session), Implicit: r.Commit})
}

// DecodeEndRequest decodes the output of Append.
func DecodeEndRequest(b []byte) (*EndRequest, error) {
	w, f, err := decodeGateway(b)
	if err != nil {
		return nil, err
	}
	r := &EndRequest{Session: f.unpackSession(w.Session), Commit: w.Implicit}
	return r, f.requireSession(r.Session)
}

// Append encodes a request that consists only of a session ID. Such a request closes the session or
// cancels its statement.
func (id SessionID) Append(dst []byte) []byte {
	return marshal(dst, &gatewayForm{SessionID: id[:]})
}

// DecodeSessionID decodes the output of Append.
func DecodeSessionID(b []byte) (SessionID, error) {
	w, f, err := decodeGateway(b)
	if err != nil {
		return SessionID{}, err
	}
	id := SessionID(f.unpackID(w.SessionID))
	return id, f.err
}

// SessionIDs lists sessions that have state at a gateway.
type SessionIDs []SessionID

// MaxSessionIDs is the maximum number of session IDs in one message.
const MaxSessionIDs = 8192

type sessionIDsForm struct{ IDs []byte }

// Append appends the message's encoding.
func (m SessionIDs) Append(dst []byte) []byte {
	return marshal(dst, &sessionIDsForm{packList(m, func(dst []byte, id SessionID) []byte { return appendBytes(dst, id[:]) })})
}

// DecodeSessionIDs decodes the output of Append.
func DecodeSessionIDs(b []byte) (SessionIDs, error) {
	var w sessionIDsForm
	if err := unmarshal(b, &w); err != nil {
		return nil, err
	}
	var f fields
	ids, err := unpackList(w.IDs, 1+len(SessionID{}), func(r *reader) SessionID { return f.unpackID(r.Bytes()) })
	if err == nil {
		err = f.err
	}
	if err == nil && len(ids) > MaxSessionIDs {
		err = malformedError("%d sessions", len(ids))
	}
	return ids, err
}

func decodeGateway(b []byte) (*gatewayForm, *fields, error) {
	w := new(gatewayForm)
	return w, new(fields), unmarshal(b, w)
}

// requireSession returns the first decoding error, or an error if the request has no session.
func (f *fields) requireSession(s *Session) error {
	if f.err == nil && s == nil {
		return malformedError("a request without its session")
	}
	return f.err
}
