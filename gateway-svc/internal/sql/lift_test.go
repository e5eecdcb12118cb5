package sql

import (
	"slices"
	"strings"
	"testing"
)

func TestLift(t *testing.T) {
	for _, c := range []struct {
		text, want string // an empty want means that nothing is lifted
		ints       []int64
	}{
		{"SELECT v FROM rows WHERE id = 17", "SELECT v FROM rows WHERE id = $1", []int64{17}},
		{"insert into t (a, b) values (1, 'x'), (3000000000, '2') ;", "insert into t (a, b) values ($1, 'x'), ($2, '2') ", []int64{1, 3000000000}},
		{"INSERT INTO t VALUES (1) ON CONFLICT (id) DO NOTHING", "INSERT INTO t VALUES ($1) ON CONFLICT (id) DO NOTHING", []int64{1}},
		{"UPDATE t SET v = v + 1, w = -2 WHERE id=5--x", "UPDATE t SET v = v + $1, w = $2 WHERE id=$3--x", []int64{1, -2, 5}},
		{"UPDATE t SET v = v + -7, w = w - 1, x = - -3 WHERE a + 1 = -2", "UPDATE t SET v = v + $1, w = w - 1, x = - -3 WHERE a + 1 = -2", []int64{-7}},
		{"INSERT INTO t VALUES (-1, -1.5, CURRENT_TIMESTAMP)", "INSERT INTO t VALUES ($1, -1.5, CURRENT_TIMESTAMP)", []int64{-1}},
		{text: "INSERT INTO t VALUES (1, CURRENT_TIMESTAMP(3))"},
		{"DELETE FROM t WHERE a = 1.5 AND b = 2", "DELETE FROM t WHERE a = 1.5 AND b = $1", []int64{2}},
		{text: "SELECT v FROM t WHERE id = $1 AND a = 5"},
		{text: "SELECT v FROM t WHERE id = 9223372036854775808"},
		{text: "SELECT v FROM t WHERE a = 'x'"},
		{text: "SELECT v FROM t ORDER BY 1"},
		{text: "SELECT v, 1 FROM t GROUP BY 1"},
		{text: "SELECT round(v, 2) FROM t"},
		{text: "UPDATE t SET a = left(b, 3)"},
		{text: "SELECT v FROM t LIMIT 5"},
		{text: "SELECT 5::text"},
		{text: "SELECT 1; SELECT 2"},
		{text: "CREATE TABLE t (a varchar(10))"},
		{text: "SELECT v FROM t WHERE id = 5 AND 'open"},
		{text: "SELECT v FROM t WHERE id = 5 " + strings.Repeat(" ", maxLiftText)},
		{text: "INSERT INTO t VALUES (" + strings.Repeat("1,", maxLifted) + "1)"},
		{text: ""},
	} {
		got, ints, ok := Lift(c.text)
		if got != c.want || !slices.Equal(ints, c.ints) || ok != (c.want != "") {
			t.Errorf("%s: got %q, %v, %v; want %q, %v", c.text, got, ints, ok, c.want, c.ints)
		}
	}
}
