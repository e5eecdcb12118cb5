package wire

// Activity is a session as pg_stat_activity shows it. It is its own form.
type Activity struct {
	PID                         int32
	User, Database, Application string
	RemoteAddr                  string
	// Frontend is the node that has the session, Door the protocol that it came by.
	Frontend, Door string
	// Active: Query runs. Otherwise it was the last one, and left Status.
	Active bool
	Status TxnStatus
	Query  string
	// Microseconds since 1970; 0 is never.
	Start, TxnStart, QueryStart, Changed int64
}

// Activities are sessions.
type Activities []Activity

// Append appends the list's form.
func (a Activities) Append(dst []byte) []byte { return appendFlat(dst, a) }

// DecodeActivities reads what Append wrote.
func DecodeActivities(b []byte) (Activities, error) { return decodeFlat[Activity](b) }

// Interruption cancels the statement of a session, or ends the session. It is its own form.
type Interruption struct {
	PID       int32
	Terminate bool
	// User is who asks for it.
	User string
}

// Append appends the request's form.
func (i *Interruption) Append(dst []byte) []byte { return marshal(dst, i) }

// DecodeInterruption reads what Append wrote.
func DecodeInterruption(b []byte) (*Interruption, error) {
	i := new(Interruption)
	return i, unmarshal(b, i)
}

// Tally is what the statements of a user have cost that differ in constants alone. It is
// its own form.
type Tally struct {
	User        string
	ID          int64
	Query       string
	Calls, Rows int64
	// Of their times, in milliseconds; Squares sums the squared distances from the mean.
	Total, Min, Max, Squares float64
}

// Tallies are those of several statements.
type Tallies []Tally

// Append appends the list's form.
func (t Tallies) Append(dst []byte) []byte { return appendFlat(dst, t) }

// DecodeTallies reads what Append wrote.
func DecodeTallies(b []byte) (Tallies, error) { return decodeFlat[Tally](b) }

// TallyFilter chooses tallies; a zero field chooses all. It is its own form.
type TallyFilter struct {
	User string
	ID   int64
}

// Append appends the filter's form.
func (f *TallyFilter) Append(dst []byte) []byte { return marshal(dst, f) }

// DecodeTallyFilter reads what Append wrote.
func DecodeTallyFilter(b []byte) (*TallyFilter, error) {
	f := new(TallyFilter)
	return f, unmarshal(b, f)
}

type flatForm struct{ List []byte }

// appendFlat appends a list of structs that are their own forms.
func appendFlat[T any](dst []byte, all []T) []byte {
	return marshal(dst, &flatForm{pack(all, func(dst []byte, x T) []byte { return appendBytes(dst, marshal(nil, &x)) })})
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
