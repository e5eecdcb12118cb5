package subscription

import (
	"encoding/json"
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/sql/sqlword"
	"nodedb.internal/services/sql/value"
)

// These constants limit what a Source can ask for.
const (
	defaultLimit = 1000
	maxLimit     = 10_000
	maxPosition  = 64 << 10
	// maxLiveBytes limits the text and the parameters of a LIVE SELECT, which stay in memory.
	maxLiveBytes = 64 << 10
)

// Source describes what a Reader reads. Exactly one of Stream, Topic and Live must be set.
type Source struct {
	// If Schema is empty, the stream or topic is looked up in the search path.
	Schema, Stream, Topic string
	Live                  *Statement
	// Group is the consumer group that keeps the position. Without one, the reader starts after the
	// position After, which can also be "now", or empty for the beginning.
	Group, After string
	// Snapshot makes a stream start with the current rows of its tables.
	Snapshot bool
	// Limit is the maximum number of events in a batch. Zero selects the default.
	Limit int
}

// Statement is a LIVE SELECT with its parameters, which have the forms of a rpcclient.GatewayRequest.
type Statement struct {
	SQL        string
	ParamTypes []uint32
	Params     []value.Value
	Arguments  string
}

func (st *Statement) size() int {
	n := len(st.SQL) + len(st.Arguments)
	for _, p := range st.Params {
		n += 8 + len(p.Str())
	}
	return n
}

// IsLiveSelect reports whether a statement begins with the word LIVE.
func IsLiveSelect(sql string) bool {
	if sql != "" && sql[0]|0x20 >= 'a' && sql[0]|0x20 <= 'z' && sql[0]|0x20 != 'l' {
		return false // every statement passes through here, and most end at this check
	}
	word, _ := sqlword.Next(sql)
	return word == "live"
}

func errInvalid(format string, args ...any) error {
	return dberr.New(dberr.InvalidParameterValue, format, args...)
}

// Validate returns an error if the fields are invalid or contradict each other.
func (s *Source) Validate() error {
	for _, name := range []string{s.Schema, s.Stream, s.Topic, s.Group} {
		if err := value.CheckText(name); err != nil {
			return err
		}
		if value.TruncateName(name) != name {
			return dberr.New(dberr.NameTooLong, "name exceeds the limit of 63 bytes")
		}
	}
	switch named := s.Stream != "" || s.Topic != ""; {
	case s.Stream != "" && s.Topic != "", named == (s.Live != nil):
		return errInvalid("a subscription needs exactly one of a stream, a topic and a LIVE SELECT")
	case s.Limit < 0 || s.Limit > maxLimit:
		return errInvalid("the limit of a batch must be between 1 and %d", maxLimit)
	case len(s.After) > maxPosition:
		return errInvalid("the position is longer than %d bytes", maxPosition)
	case s.Group != "" && (s.After != "" || s.Snapshot):
		return errInvalid("a consumer group keeps its own position, so it cannot be combined with a position or a snapshot")
	case s.Snapshot && (s.Stream == "" || s.After != ""):
		return errInvalid("a snapshot needs a change stream, and cannot be combined with a position")
	case named:
		return value.CheckText(s.After)
	case s.Group != "" || s.Schema != "":
		return errInvalid("LIVE SELECT cannot be combined with a consumer group or a schema")
	case !IsLiveSelect(s.Live.SQL):
		return errInvalid("the statement of a subscription must be a LIVE SELECT")
	case s.Live.size() > maxLiveBytes:
		return dberr.New(dberr.ProgramLimitExceeded, "the text and parameters of LIVE SELECT exceed the limit of %d bytes", maxLiveBytes)
	}
	return value.CheckText(s.Live.SQL + s.After)
}

func quoteName(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }

// qualifiedName returns the quoted name of the stream or topic.
func (s *Source) qualifiedName() string {
	if s.Schema == "" {
		return quoteName(s.Stream + s.Topic)
	}
	return quoteName(s.Schema) + "." + quoteName(s.Stream+s.Topic)
}

// readRequest returns the request for up to limit events after a position.
func (s *Source) readRequest(position string, limit int) *rpcclient.GatewayRequest {
	var after *string // NULL stands for the beginning
	if position != "" {
		after = &position
	}
	switch {
	case s.Live != nil:
		return &rpcclient.GatewayRequest{
			SQL: s.Live.SQL, ParamTypes: s.Live.ParamTypes, Params: s.Live.Params, Arguments: s.Live.Arguments,
			Live: &wire.Live{After: position, Limit: limit},
		}
	case s.Topic != "" && s.Group != "":
		return newRequest("SELECT * FROM TOPIC "+s.qualifiedName()+" CONSUMER GROUP "+quoteName(s.Group)+" LIMIT $1", limit)
	case s.Topic != "":
		return newRequest("SELECT * FROM TOPIC "+s.qualifiedName()+" AFTER $1 LIMIT $2", after, limit)
	case s.Group != "":
		return newRequest("SELECT * FROM CHANGES($1) CONSUMER GROUP "+quoteName(s.Group)+" LIMIT $2", s.qualifiedName(), limit)
	}
	// Without the schema, another role's function named changes would run with the subscriber's privileges.
	return newRequest("SELECT * FROM pg_catalog.changes($1, after => $2, snapshot => $3, max_events => $4)",
		s.qualifiedName(), after, s.Snapshot && after == nil, limit)
}

// CommitSQL returns the statement that commits the offsets of the group. Its parameter is a receipt.
func (s *Source) CommitSQL() string { return "COMMIT OFFSETS" + s.onGroup() + " RECEIPT $1" }

// PublishSQL returns the statement that publishes to the topic. Its parameters are a key and a payload.
func (s *Source) PublishSQL() string { return "PUBLISH TO " + s.qualifiedName() + " KEY ($1) $2" }

func (s *Source) onGroup() string {
	return " ON " + s.qualifiedName() + " CONSUMER GROUP " + quoteName(s.Group)
}

func newRequest(sql string, arguments ...any) *rpcclient.GatewayRequest {
	text, _ := json.Marshal(arguments) // strings, numbers and booleans always have an encoding
	return &rpcclient.GatewayRequest{SQL: sql, Arguments: string(text)}
}
