package planner

import (
	"fmt"
	"testing"

	"nodedb.internal/gateway-svc/internal/planmem"
	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/services/base/dberr"
)

// noMemory is a planmem.Budget that refuses every charge.
type noMemory struct{}

func (noMemory) Use(int, string) error { return dberr.New(dberr.OutOfMemory, "out of memory") }
func (noMemory) Close()                {}

// Each form uses its operand twice, so 60 levels would never finish if any pass visited all uses.
func TestRepeatedOperandsAreCounted(t *testing.T) {
	s := newServer()
	if _, _, err := s.run(`CREATE TABLE t (a bool PRIMARY KEY)`); err != nil {
		t.Fatal(err)
	}
	for _, form := range []string{
		"NULLIF(%s, true)",
		"((%s, 1) < (true, 2))",
		"((true, 1) < (%s, 2))",
		"(%s BETWEEN false AND true)",
		"(%s IN (a, NOT a))",
		"CASE %s WHEN true THEN false WHEN false THEN true END",
	} {
		text := "a"
		for range 60 {
			text = fmt.Sprintf(form, text)
		}
		text = "SELECT " + text + " FROM t"
		stmt, err := sql.ParseOne(text)
		if err != nil {
			t.Fatal(err)
		}
		c := s.context()
		c.Meter = planmem.New(t.Context(), noMemory{})
		if _, err := Plan(c, text, stmt, nil); dberr.CodeOf(err) != dberr.OutOfMemory {
			t.Errorf("%s: got %v, want out_of_memory", form, err)
		}
	}
}
