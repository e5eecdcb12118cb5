package sql

import (
	"context"
	"strings"
	"testing"

	"nodedb.internal/gateway-svc/internal/planmem"
	"nodedb.internal/services/base/dberr"
)

// budgetFunc is a planmem.Budget that calls itself for each charge.
type budgetFunc func(n int)

func (f budgetFunc) Use(n int, _ string) error { f(n); return nil }
func (budgetFunc) Close()                      {}

func TestParsingEndsWithTheStatement(t *testing.T) {
	for name, text := range map[string]string{
		"one statement":     "SELECT 1 WHERE 1 IN (" + strings.Repeat("1,", 100_000) + "1)",
		"many statements":   strings.Repeat("SELECT 1;", 100_000),
		"body of a routine": "CREATE FUNCTION f() RETURNS int BEGIN ATOMIC " + strings.Repeat("SELECT 1;", 100_000) + " END",
	} {
		ctx, cancel := context.WithCancel(t.Context())
		meter := planmem.New(ctx, budgetFunc(func(int) { cancel() }))
		if _, err := ParseOneWithin(text, meter); dberr.CodeOf(err) != dberr.QueryCanceled || meter.Used() > 1<<20 {
			t.Errorf("%s: got %v after %d bytes", name, err, meter.Used())
		}
		cancel()
	}
}
