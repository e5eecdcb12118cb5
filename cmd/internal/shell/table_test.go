package shell

import (
	"encoding/csv"
	"encoding/json"
	"strings"
	"testing"
)

func cells(row ...string) [][]byte {
	out := make([][]byte, len(row))
	for i, c := range row {
		if c != "NULL" {
			out[i] = []byte(c)
		}
	}
	return out
}

var sample = table{
	columns: []column{{"id", 23}, {"name", 25}, {"ok", 16}, {"doc", 3802}, {"price", 1700}},
	rows: [][][]byte{
		cells("1", "Ada", "t", `{"a": [1, 2]}`, "10.50"),
		cells("22", "Grace, \"Hopper\"", "f", "null", "NaN"),
		cells("NULL", "", "NULL", "NULL", "NULL"),
	},
}

func TestAlignedOutputIsPsqls(t *testing.T) {
	for _, tc := range []struct {
		about string
		table table
		title string
		want  string
	}{
		{"several types", sample, "", `
 id |      name       | ok |      doc      | price 
----+-----------------+----+---------------+-------
  1 | Ada             | t  | {"a": [1, 2]} | 10.50
 22 | Grace, "Hopper" | f  | null          |   NaN
    |                 |    |               |      
(3 rows)

`},
		{"one row, last column at the left", table{[]column{{"a", 23}, {"longer", 25}}, [][][]byte{cells("1", "x")}}, "", `
 a | longer 
---+--------
 1 | x
(1 row)

`},
		{"lines in a cell", table{[]column{{"a", 25}, {"b", 25}}, [][][]byte{cells("x\nlonger", "1"), cells("y", "2\n3")}}, "", `
   a    | b 
--------+---
 x     +| 1
 longer | 
 y      | 2+
        | 3
(2 rows)

`},
		{"wide characters", table{[]column{{"名", 25}, {"b", 25}}, [][][]byte{cells("東京", "x"), cells("é", "y")}}, "", `
  名  | b 
------+---
 東京 | x
 é    | y
(2 rows)

`},
		{"control characters", table{[]column{{"a", 25}}, [][][]byte{cells("x\x1b[31m\r\ty")}}, "", `
         a         
-------------------
 x\x1B[31m\r     y
(1 row)

`},
		{"a title", table{[]column{{"Name", 25}, {"Type", 25}}, nil}, "List", `
    List
 Name | Type 
------+------
(0 rows)

`},
		{"no column", table{nil, [][][]byte{{}, {}}}, "", `
--
(2 rows)

`},
		{"lines in a name", table{[]column{{"a\nbc", 25}, {"d", 25}}, nil}, "", `
 a +| d 
 bc |   
----+---
(0 rows)

`},
	} {
		t.Run(tc.about, func(t *testing.T) {
			var out strings.Builder
			if err := tc.table.writeAligned(&out, tc.title); err != nil {
				t.Fatal(err)
			}
			want := tc.want[1:]
			if out.String() != want {
				t.Errorf("got\n%s\nwant\n%s", out.String(), want)
			}
		})
	}
}

func TestCSVIsReadBack(t *testing.T) {
	var out strings.Builder
	if err := sample.writeCSV(&out); err != nil {
		t.Fatal(err)
	}
	want := "id,name,ok,doc,price\n1,Ada,t,\"{\"\"a\"\": [1, 2]}\",10.50\n22,\"Grace, \"\"Hopper\"\"\",f,null,NaN\n,\"\",,,\n"
	if out.String() != want {
		t.Errorf("got\n%s\nwant\n%s", out.String(), want)
	}
	if rows, err := csv.NewReader(strings.NewReader(out.String())).ReadAll(); err != nil || len(rows) != 4 || rows[2][1] != `Grace, "Hopper"` {
		t.Errorf("read back as %q, %v", rows, err)
	}
}

func TestJSONKeepsTypes(t *testing.T) {
	var out strings.Builder
	if err := sample.writeJSON(&out); err != nil {
		t.Fatal(err)
	}
	want := `[
{"id":1,"name":"Ada","ok":true,"doc":{"a":[1,2]},"price":10.50},
{"id":22,"name":"Grace, \"Hopper\"","ok":false,"doc":null,"price":"NaN"},
{"id":null,"name":"","ok":null,"doc":null,"price":null}
]
`
	if out.String() != want || !json.Valid([]byte(out.String())) {
		t.Errorf("got\n%s\nwant\n%s", out.String(), want)
	}
	out.Reset()
	if err := (&table{columns: []column{{"a", 23}}}).writeJSON(&out); err != nil || out.String() != "[]\n" {
		t.Errorf("no rows: %q, %v", out.String(), err)
	}
}

func TestErrorsPointAtTheirPlace(t *testing.T) {
	line, number, column := lineAt("SELECT\n\t東 x\nFROM t", 11)
	if line != " 東 x" || number != 2 || column != 4 {
		t.Errorf("got %q, line %d, column %d", line, number, column)
	}
	if line, number, column := lineAt("SELECT", 7); line != "SELECT" || number != 1 || column != 6 {
		t.Errorf("behind the end: %q, %d, %d", line, number, column)
	}
}

func TestCSVQuotesTheEndMarkerOfCopy(t *testing.T) {
	marker := table{columns: []column{{name: `\.`}}, rows: [][][]byte{{[]byte(`\.`)}, {[]byte(`\.x`)}}}
	var out strings.Builder
	if err := marker.writeCSV(&out); err != nil {
		t.Fatal(err)
	}
	if want := `"\."` + "\n" + `"\."` + "\n" + `\.x` + "\n"; out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}
