package sqldiff

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// Pair is a connection to PostgreSQL and one to NodeDB.
type Pair struct {
	Want, Got *Client
}

// settings are the session parameters that make the two servers' output comparable.
var settings = map[string]string{
	"timezone": "UTC", "datestyle": "ISO, MDY", "client_encoding": "UTF8", "application_name": "sqldiff",
}

// Connect connects to both servers.
func Connect(ctx context.Context, postgres, nodedb string) (*Pair, error) {
	want, err := Dial(ctx, postgres, settings)
	if err != nil {
		return nil, fmt.Errorf("postgres: %w", err)
	}
	got, err := Dial(ctx, nodedb, settings)
	if err != nil {
		want.Close()
		return nil, fmt.Errorf("nodedb: %w", err)
	}
	return &Pair{want, got}, nil
}

// Close closes both connections.
func (p *Pair) Close() {
	p.Want.Close()
	p.Got.Close()
}

// Run runs s on both servers at the same time.
func (p *Pair) Run(ctx context.Context, s *Statement, m Mode) (want, got *Outcome) {
	var wg sync.WaitGroup
	wg.Go(func() { want = p.Want.Run(ctx, s, m) })
	got = p.Got.Run(ctx, s, m)
	wg.Wait()
	return want, got
}

var creates = regexp.MustCompile(`(?i)CREATE (?:TEMP )?(TABLE|SEQUENCE) (?:IF NOT EXISTS )?([a-z_0-9]+|"[^"]+")`)

// Clean drops the tables and then the sequences that the statements create.
func (c *Client) Clean(ctx context.Context, statements []*Statement) error {
	var tables, sequences []string
	for _, s := range statements {
		switch m := creates.FindStringSubmatch(s.SQL); {
		case m == nil:
		case strings.EqualFold(m[1], "TABLE"):
			tables = append(tables, "TABLE IF EXISTS "+m[2])
		default:
			sequences = append(sequences, "SEQUENCE IF EXISTS "+m[2])
		}
	}
	for _, what := range slices.Concat(tables, sequences) {
		if o := c.exec(ctx, "DROP "+what+" CASCADE"); o.Err != nil || o.Lost != nil {
			return fmt.Errorf("drop %s: %v", what, o)
		}
	}
	return nil
}

// Report counts statements.
type Report struct {
	Compared, Equal, Excused, Different, Words int
}

// Add adds the counts of q to r.
func (r *Report) Add(q Report) {
	r.Compared += q.Compared
	r.Equal += q.Equal
	r.Excused += q.Excused
	r.Different += q.Different
	r.Words += q.Words
}

func (r Report) String() string {
	return fmt.Sprintf("%d statements compared: %d equal, %d excused, %d different; %d with a differently worded message",
		r.Compared, r.Equal, r.Excused, r.Different, r.Words)
}

// describeDifference formats a difference for a failure message.
func describeDifference(s *Statement, m Mode, d Difference, want, got *Outcome) string {
	indent := func(o *Outcome) string {
		return "    " + strings.ReplaceAll(strings.TrimRight(o.String(), "\n"), "\n", "\n    ")
	}
	return fmt.Sprintf("%s:%d (%s) differs: %s\n  %s\n  postgres:\n%s\n  nodedb:\n%s",
		s.File, s.Line, m, d, strings.ReplaceAll(s.SQL, "\n", "\n  "), indent(want), indent(got))
}
