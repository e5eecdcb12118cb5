package sql

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"nodedb.internal/services/base/dberr"
)

// dump prints a node with its non-zero fields. It prints positions as @n.
func dump(b *strings.Builder, v reflect.Value, depth int) {
	indent := func() { b.WriteString("\n" + strings.Repeat("  ", depth+1)) }
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		dump(b, v.Elem(), depth)
	case reflect.Struct:
		b.WriteString(v.Type().Name())
		if at := v.FieldByName("At"); at.IsValid() {
			fmt.Fprintf(b, "@%d", at.Int())
		}
		for i := range v.NumField() {
			f, name := v.Field(i), v.Type().Field(i).Name
			if name == "At" || f.IsZero() {
				continue
			}
			indent()
			b.WriteString(name + ": ")
			dump(b, f, depth+1)
		}
	case reflect.Slice:
		scalar := v.Type().Elem().Kind() == reflect.String
		for i := range v.Len() {
			if scalar {
				fmt.Fprintf(b, "%q ", v.Index(i).String())
				continue
			}
			indent()
			b.WriteString("- ")
			dump(b, v.Index(i), depth+1)
		}
	case reflect.String:
		fmt.Fprintf(b, "%q", v.String())
	default:
		fmt.Fprintf(b, "%v", v.Interface())
	}
}

// TestTrees compares the syntax tree of each kind of statement with a golden file.
func TestTrees(t *testing.T) {
	datadriven.Walk(t, "testdata/ast", func(t *testing.T, path string) {
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			if d.Cmd != "parse" {
				t.Fatalf("%s: unknown command %s", d.Pos, d.Cmd)
			}
			all, err := Parse(d.Input)
			if err != nil {
				e := dberr.From(err)
				return fmt.Sprintf("%s at %d", e.Message, e.Position)
			}
			var b strings.Builder
			for _, s := range all {
				dump(&b, reflect.ValueOf(s.Stmt), 0)
				fmt.Fprintf(&b, "\nspan %d-%d\n", s.Start, s.End)
			}
			// Remove trailing spaces, which editors would strip from the golden files.
			lines := strings.Split(b.String(), "\n")
			for i := range lines {
				lines[i] = strings.TrimRight(lines[i], " ")
			}
			return strings.Join(lines, "\n")
		})
	})
}
