package sqldiff

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// FindingKind says how the two servers disagree about a statement.
type FindingKind string

// The kinds of findings. All except Panicked can be explained.
const (
	Panicked      FindingKind = "panic"    // NodeDB reports an internal error, or a connection breaks
	Refused       FindingKind = "refused"  // only NodeDB fails, and not with feature_not_supported
	Accepted      FindingKind = "accepted" // only PostgreSQL fails
	OtherRows     FindingKind = "rows"     // the rows, their order or the command tag differ
	OtherMetadata FindingKind = "metadata" // only column descriptions or notices differ
)

// Finding is a statement about which the two servers disagree.
type Finding struct {
	Index       int // the statement's position in the corpus, from 0
	Kind        FindingKind
	Description string // the statement and both answers
}

// LockstepCounts counts the statements of a lockstep run by their outcome.
type LockstepCounts struct {
	Equal       int // both servers succeed with the same answer
	BothFail    int
	OtherCode   int // the part of BothFail with different SQLSTATEs
	Unsupported int // NodeDB fails with feature_not_supported
	Explained   int
	Unexplained int
}

func (c LockstepCounts) String() string {
	return fmt.Sprintf("%d equal, %d fail on both servers (%d with another SQLSTATE), %d not supported, %d explained, %d unexplained",
		c.Equal, c.BothFail, c.OtherCode, c.Unsupported, c.Explained, c.Unexplained)
}

// Lockstep runs statements on both servers and keeps their state the same, so that each
// difference has its own cause and is not the consequence of an earlier one.
//
// NodeDB runs each statement first. If it succeeds, PostgreSQL runs the statement too and the
// answers are compared. If NodeDB fails with feature_not_supported, PostgreSQL never sees the
// statement. If NodeDB fails in another way, PostgreSQL tries the statement in a transaction
// that is rolled back, to find out whether the error was justified. After any failure, an open
// transaction block is rolled back on both servers.
type Lockstep struct {
	Pair         *Pair
	Explanations Explanations
	Counts       LockstepCounts
	Findings     []Finding // the unexplained ones
}

const internalError = "XX000"

// Step runs the statement that has the given index in the corpus. It returns NodeDB's answer.
func (l *Lockstep) Step(ctx context.Context, index int, sql string) *Outcome {
	s := &Statement{File: "statement", Line: index, SQL: sql, CopyIn: []byte{}}
	postgres, nodedb := l.Pair.Want, l.Pair.Got
	inBlock := nodedb.tx != 'I'

	// If only NodeDB is known to accept a change, it must not keep the change.
	if !inBlock && l.Explanations.has(index, Accepted) && changesState.MatchString(sql) {
		nodedb.exec(ctx, "BEGIN")
	}
	got := nodedb.Run(ctx, s, Simple)
	want := &Outcome{}
	switch {
	case got.Err == nil && got.Lost == nil:
		want = postgres.Run(ctx, s, Simple)
	case got.Lost == nil && got.Err.Code != unsupported:
		// An error of class 25 is about the transaction state, which a BEGIN would change.
		if !inBlock && !strings.HasPrefix(got.Err.Code, "25") {
			postgres.exec(ctx, "BEGIN")
		}
		want = postgres.Run(ctx, s, Simple)
	}
	if got.Err != nil || want.Err != nil || postgres.tx != nodedb.tx {
		l.Pair.Rollback(ctx)
	}
	l.classifyOutcome(s, want, got)
	return got
}

var (
	changesState = regexp.MustCompile(`(?i)^(CREATE|ALTER|DROP|INSERT|UPDATE|DELETE)\b`)
	explainsPlan = regexp.MustCompile(`(?i)^EXPLAIN\b`)
)

func (l *Lockstep) classifyOutcome(s *Statement, want, got *Outcome) {
	d := Compare(s, want, got)
	var kind FindingKind
	switch {
	case got.Lost != nil, want.Lost != nil, got.Err != nil && got.Err.Code == internalError:
		kind = Panicked
	case got.Err != nil && got.Err.Code == unsupported:
		l.Counts.Unsupported++
		return
	case got.Err != nil && want.Err != nil:
		l.Counts.BothFail++
		if got.Err.Code != want.Err.Code {
			l.Counts.OtherCode++
		}
		return
	case got.Err != nil:
		kind = Refused
	case want.Err != nil:
		kind = Accepted
	case d.Equal(), explainsPlan.MatchString(s.SQL): // each server has its own plans
		l.Counts.Equal++
		return
	case slices.ContainsFunc(d.Kinds, isAboutRows):
		kind = OtherRows
	default:
		kind = OtherMetadata
	}
	if l.Explanations.markUsed(s.Line, kind) {
		l.Counts.Explained++
		return
	}
	l.Counts.Unexplained++
	l.Findings = append(l.Findings, Finding{Index: s.Line, Kind: kind, Description: describeDifference(s, Simple, d, want, got)})
}

func isAboutRows(difference string) bool {
	return !slices.Contains([]string{"names", "types", "typmods", "sizes", "notices"}, difference)
}

// Rollback ends the open transaction block, if any, on both servers.
func (p *Pair) Rollback(ctx context.Context) {
	for _, c := range []*Client{p.Want, p.Got} {
		if c.tx != 'I' {
			c.exec(ctx, "ROLLBACK")
		}
	}
}
