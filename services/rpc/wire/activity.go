package wire

// Activity is a session as pg_stat_activity shows it. The struct is encoded directly.
type Activity struct {
	PID                         int32
	User, Database, Application string
	RemoteAddr                  string
	// Frontend is the node that holds the session, and Protocol is the protocol that the client used.
	Frontend, Protocol string
	// Active is true while Query is running. Otherwise Query is the last statement, and Status is
	// the transaction status after it.
	Active bool
	Status TxnStatus
	Query  string
	// These times are in microseconds since 1970. A time is 0 if the event has not happened.
	Start, TxnStart, QueryStart, Changed int64
}

// Activities lists the activity of client sessions.
type Activities []Activity

// Append appends the list's encoding.
func (a Activities) Append(dst []byte) []byte { return appendFlat(dst, a) }

// DecodeActivities decodes the output of Append.
func DecodeActivities(b []byte) (Activities, error) { return decodeFlat[Activity](b) }

// Interruption cancels a session's statement or terminates the session. The struct is encoded
// directly.
type Interruption struct {
	PID       int32
	Terminate bool
	// User is the role that makes the request.
	User string
}

// Append appends the request's encoding.
func (i *Interruption) Append(dst []byte) []byte { return marshal(dst, i) }

// DecodeInterruption decodes the output of Append.
func DecodeInterruption(b []byte) (*Interruption, error) {
	i := new(Interruption)
	return i, unmarshal(b, i)
}

// StatementStats holds the statistics of one user's statements that differ only in their constants.
// The struct is encoded directly.
type StatementStats struct {
	User        string
	ID          int64
	Query       string
	Calls, Rows int64
	// These summarize the execution times in milliseconds. Squares is the sum of squared deviations
	// from the mean.
	Total, Min, Max, Squares float64
}

// StatementStatsList is a list of statement statistics.
type StatementStatsList []StatementStats

// Append appends the list's encoding.
func (t StatementStatsList) Append(dst []byte) []byte { return appendFlat(dst, t) }

// DecodeStatementStatsList decodes the output of Append.
func DecodeStatementStatsList(b []byte) (StatementStatsList, error) {
	return decodeFlat[StatementStats](b)
}

// StatsFilter selects statement statistics. A zero field matches everything. The struct is encoded
// directly.
type StatsFilter struct {
	User string
	ID   int64
}

// Append appends the filter's encoding.
func (f *StatsFilter) Append(dst []byte) []byte { return marshal(dst, f) }

// DecodeStatsFilter decodes the output of Append.
func DecodeStatsFilter(b []byte) (*StatsFilter, error) {
	f := new(StatsFilter)
	return f, unmarshal(b, f)
}

type flatForm struct{ List []byte }

// appendFlat appends a list of structs that are encoded directly.
func appendFlat[T any](dst []byte, all []T) []byte {
	return marshal(dst, &flatForm{packList(all, func(dst []byte, x T) []byte { return appendBytes(dst, marshal(nil, &x)) })})
}

func decodeFlat[T any](b []byte) ([]T, error) {
	var w flatForm
	if err := unmarshal(b, &w); err != nil {
		return nil, err
	}
	return unpackForms(w.List, func(b []byte) (x T, err error) {
		err = unmarshal(b, &x)
		return x, err
	})
}
