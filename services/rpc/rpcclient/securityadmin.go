package rpcclient

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"nodedb.internal/services/auth/audit"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
)

// SecurityAdmin is the security and administration API of the metadata group's leader. It checks
// that all processes have the current privileges, keeps the audit log, and manages schema jobs.
// Other members fail with NotLeader. Calls are rare and are encoded as JSON.
type SecurityAdmin interface {
	// Version returns the newest catalog version as of some moment after the call began.
	Version(ctx context.Context) (uint64, error)
	// Digest returns the digest of the newest catalog. If doubt is set, the leader first compares
	// its catalog with the stored copy.
	Digest(ctx context.Context, doubt bool) (Digest, error)
	// Confirm waits until all processes have the given catalog version, and returns the names of
	// those that do not.
	Confirm(ctx context.Context, version uint64) ([]string, error)
	// CheckAll runs the recovery check in all processes.
	CheckAll(ctx context.Context) ([]Repair, error)
	// Quarantine returns the records that the recovery check has removed from the catalog, the oldest
	// first.
	Quarantine(ctx context.Context) ([]*Quarantined, error)
	// AuditLog returns the newest entries, newest first. Entries that only record an ending do not
	// count towards limit, and a limit of 0 returns all entries. If the newest entry is missing, a
	// placeholder with only its number is returned for it.
	AuditLog(ctx context.Context, limit int) ([]*audit.Entry, error)
	// Audit durably adds an event about rows to the audit log.
	Audit(ctx context.Context, e audit.Event) error
	// SchemaJobs lists the schema jobs that have not ended, the oldest first.
	SchemaJobs(ctx context.Context) ([]SchemaJob, error)
	// CancelSchemaJob rolls back a schema job, or removes a halted one.
	CancelSchemaJob(ctx context.Context, id uint64) error
}

// SchemaJob describes a schema change that takes several steps and has not ended.
type SchemaJob struct {
	ID     uint64 `json:"id"`
	Table  string `json:"table"`  // with its schema
	Change string `json:"change"` // the SQL command, or "cleanup"
	// State is "running", "rolling back" or "halted".
	State      string    `json:"state"`
	Step       string    `json:"step"`
	Started    time.Time `json:"started"`
	Cancelable bool      `json:"cancelable"`
	// Error is why the job is waiting, rolling back or halted.
	Error string `json:"error,omitempty"`
	// Build is set while the job builds an index.
	Build *IndexBuild `json:"build,omitempty"`
}

// IndexBuild is the progress of CREATE INDEX or REINDEX.
type IndexBuild struct {
	Collection catalog.ID `json:"collection"`
	Index      catalog.ID `json:"index"`
	Phase      string     `json:"phase"`
	Rows       int64      `json:"rows"` // as of the last time that the job saved its progress
}

// Digest holds the catalog.Snapshot.Digest of one catalog version, both with and without secrets.
type Digest struct {
	Version uint64 `json:"version"`
	Whole   string `json:"whole"`
	Public  string `json:"public"`
}

// Repair describes a finding of the recovery check and the action that was taken.
type Repair struct {
	Node    string `json:"node"`
	Subject string `json:"subject"`
	Problem string `json:"problem"`
	Action  Action `json:"action"`
}

// Action is what the recovery check does about a finding.
type Action string

// The actions.
const (
	Repaired   Action = "repaired"
	SetAside   Action = "quarantined"
	LeftAsItIs Action = "left"
	NotChecked Action = "not checked"
)

// Quarantined is a copy of a catalog record that was removed because it referred to a missing
// object.
type Quarantined struct {
	Number  uint64          `json:"number"`
	Time    time.Time       `json:"time"`
	Subject string          `json:"subject"` // its kind and key
	Problem string          `json:"problem"`
	Value   json.RawMessage `json:"value"`
}

// NewSecurityAdmin returns the SecurityAdmin at the other end of c.
func NewSecurityAdmin(c Conn) SecurityAdmin { return adminClient{c} }

type adminClient struct{ conn Conn }

func (s adminClient) Version(ctx context.Context) (uint64, error) {
	return CallJSON[uint64](ctx, s.conn, wire.MembershipVersion, nil)
}

func (s adminClient) Digest(ctx context.Context, doubt bool) (Digest, error) {
	return CallJSON[Digest](ctx, s.conn, wire.MembershipDigest, doubt)
}

func (s adminClient) Confirm(ctx context.Context, version uint64) ([]string, error) {
	return CallJSON[[]string](ctx, s.conn, wire.MembershipConfirm, version)
}

func (s adminClient) CheckAll(ctx context.Context) ([]Repair, error) {
	return CallJSON[[]Repair](ctx, s.conn, wire.MembershipCheck, nil)
}

func (s adminClient) Quarantine(ctx context.Context) ([]*Quarantined, error) {
	return CallJSON[[]*Quarantined](ctx, s.conn, wire.MembershipQuarantine, nil)
}

func (s adminClient) AuditLog(ctx context.Context, limit int) ([]*audit.Entry, error) {
	return CallJSON[[]*audit.Entry](ctx, s.conn, wire.MembershipAuditLog, limit)
}

func (s adminClient) Audit(ctx context.Context, e audit.Event) error {
	_, err := CallJSON[struct{}](ctx, s.conn, wire.MembershipAudit, e)
	return err
}

func (s adminClient) SchemaJobs(ctx context.Context) ([]SchemaJob, error) {
	return CallJSON[[]SchemaJob](ctx, s.conn, wire.MembershipJobs, nil)
}

func (s adminClient) CancelSchemaJob(ctx context.Context, id uint64) error {
	_, err := CallJSON[struct{}](ctx, s.conn, wire.MembershipCancelJob, id)
	return err
}

// maxJSON limits the size of a response. It is large enough for a full audit log.
const maxJSON = 4 * audit.MaxBytes

// CallJSON makes a call that RespondJSON answers.
func CallJSON[Out any](ctx context.Context, c Conn, m wire.Method, in any) (out Out, err error) {
	body, err := json.Marshal(in)
	if err != nil {
		return out, err
	}
	var answer []byte
	last, err := c.Call(ctx, m, body, func(p []byte) error {
		answer = append(answer, p...)
		return wire.CheckSize(answer, maxJSON)
	})
	if err != nil {
		return out, err
	}
	if err := json.Unmarshal(append(answer, last...), &out); err != nil {
		return out, dberr.Wrap(err, dberr.ProtocolViolation, "the answer to method %d cannot be read", m)
	}
	return out, nil
}

// RespondJSON serves a JSON call with f. It streams a large response in parts.
func RespondJSON[In, Out any](body []byte, part func([]byte) error, f func(In) (Out, error)) ([]byte, error) {
	var in In
	if err := json.Unmarshal(body, &in); err != nil || part == nil {
		return nil, dberr.New(dberr.ProtocolViolation, "the request is malformed, or the caller does not accept a streamed response")
	}
	out, err := f(in)
	if err != nil {
		return nil, err
	}
	b, err := json.Marshal(out)
	for ; err == nil && len(b) > partBytes; b = b[partBytes:] {
		err = part(slices.Clip(b[:partBytes]))
	}
	return b, err
}

func (s *Server) serveAdmin(ctx context.Context, m wire.Method, body []byte, part func([]byte) error) ([]byte, error) {
	st, ok := s.Membership.(SecurityAdmin)
	if !ok {
		return nil, notHere("membership")
	}
	switch m {
	case wire.MembershipVersion:
		return RespondJSON(body, part, func(struct{}) (uint64, error) { return st.Version(ctx) })
	case wire.MembershipDigest:
		return RespondJSON(body, part, func(doubt bool) (Digest, error) { return st.Digest(ctx, doubt) })
	case wire.MembershipConfirm:
		return RespondJSON(body, part, func(version uint64) ([]string, error) { return st.Confirm(ctx, version) })
	case wire.MembershipCheck:
		return RespondJSON(body, part, func(struct{}) ([]Repair, error) { return st.CheckAll(ctx) })
	case wire.MembershipQuarantine:
		return RespondJSON(body, part, func(struct{}) ([]*Quarantined, error) { return st.Quarantine(ctx) })
	case wire.MembershipJobs:
		return RespondJSON(body, part, func(struct{}) ([]SchemaJob, error) { return st.SchemaJobs(ctx) })
	case wire.MembershipCancelJob:
		return RespondJSON(body, part, func(id uint64) (none struct{}, _ error) { return none, st.CancelSchemaJob(ctx, id) })
	case wire.MembershipAuditLog:
		return RespondJSON(body, part, func(limit int) ([]*audit.Entry, error) { return st.AuditLog(ctx, limit) })
	}
	return RespondJSON(body, part, func(e audit.Event) (none struct{}, _ error) { return none, st.Audit(ctx, e) })
}

// Leader returns a connection to the current leader of the metadata group. It uses own if this
// process is the leader.
func (c *Cluster) Leader(own Conn) Conn { return leaderConn{c.members, own} }

type leaderConn struct {
	m   *members
	own Conn
}

// Call retries only if the call certainly did not start, like a catalog change.
func (l leaderConn) Call(ctx context.Context, method wire.Method, body []byte, part func([]byte) error) (answer []byte, err error) {
	if _, err := l.m.Horizon(ctx); err != nil {
		return nil, dberr.Wrap(err, dberr.CannotConnectNow, "no leader of the metadata group answers")
	}
	err = l.m.callLeader(ctx, 0, func(ctx context.Context, s Membership) error {
		conn := l.own
		if remote, ok := s.(membershipClient); ok {
			conn = remote.conn
		}
		answer, err = conn.Call(ctx, method, body, part)
		return err
	})
	return answer, err
}
