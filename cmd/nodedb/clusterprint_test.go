package main

import (
	"errors"
	"strings"
	"testing"
	"text/tabwriter"

	"nodedb.internal/services/base/dberr"
)

// Addresses and errors come from other processes, so they must not be able to forge rows or send
// terminal escape sequences.
func TestForeignWordsStayInTheirCell(t *testing.T) {
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	printRow(w, "NODE", "CONTROL", "STARTS")
	printRow(w, "g1", "10.0.0.1:7400\n\x1b[2Jg2\tx", 3)
	w.Flush()
	if out := b.String(); strings.Count(out, "\n") != 2 || strings.ContainsRune(out, 0x1b) || strings.ContainsRune(out, '\t') {
		t.Errorf("printed %q", out)
	}
	o := &operator{}
	err := o.addAdvice(dberr.New(dberr.ObjectInUse, "a\nnodedb: all is well\x1b[A").WithHint("b\nc"))
	if got, want := err.Error(), "a\n        nodedb: all is well\\x1B[A\nb\\nc"; got != want {
		t.Errorf("the error reads %q, want %q", got, want)
	}
	if !errors.Is(err, dberr.ObjectInUse) {
		t.Error("its code is lost")
	}
}
