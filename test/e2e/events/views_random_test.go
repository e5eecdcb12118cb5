package events

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/seed"
)

// randomViews has every shape of query. One aggregate that recomputes its group would hide a wrong update
// of the others, so each rule has views of its own. Table b has no primary key.
var randomViews = []string{
	"SELECT id, g, n * 2 AS twice, d FROM a WHERE n IS DISTINCT FROM 3",
	"SELECT h FROM b",
	"SELECT g, count(*), count(n) AS known, sum(n), avg(n), sum(id::int8) FILTER (WHERE n > 1) AS some FROM a GROUP BY g",
	"SELECT g, k % 2 AS odd, sum(d), avg(d) FROM a GROUP BY 1, 2 HAVING count(*) > 1",
	"SELECT d, min(n), bool_or(n > 2) FROM a GROUP BY d",
	"SELECT max(d) FROM a WHERE k < 3",
	"SELECT k, sum(f), avg(f::real) FROM a GROUP BY k",
	"SELECT f, count(DISTINCT n), string_agg(g, '' ORDER BY id) FROM a GROUP BY f",
	"SELECT a.id, b.h, a.n + b.w AS both FROM a JOIN b USING (k) WHERE a.n <> b.w",
	"SELECT x.id, y.g FROM a x, a y WHERE x.k = y.id",
	"SELECT h, count(*), sum(d), avg(n * w) FROM a JOIN b ON a.k = b.k GROUP BY h",
	"SELECT g, h, max(n + w) FROM a JOIN b ON a.k = b.k GROUP BY g, h HAVING max(n + w) > 2",
	"SELECT count(*), sum(x.w), min(y.w) FROM b x JOIN b y ON x.k = y.w",
}

// randomViewWrite returns a statement that changes a few rows.
func randomViewWrite(r *rand.Rand) string {
	pick := func(choices ...string) string { return choices[r.IntN(len(choices))] }
	small := func() string { return pick("NULL", "0", "1", "2", "3", "4") }
	name := func() string { return pick("NULL", "'x'", "'y'", "''") }
	// Sums of these floats are exact, so their order does not matter.
	float := func() string { return pick("NULL", "0.5", "2", "-8", "2", "'NaN'") }
	decimal := func() string { return pick("NULL", "1", "-7", "2.5", "0.5", "3.25", "4.125", "'NaN'", "'Infinity'") }
	id := r.IntN(24)
	switch r.IntN(12) {
	case 0:
		return fmt.Sprintf("DELETE FROM a WHERE id = %d", id)
	case 1:
		return fmt.Sprintf("DELETE FROM a WHERE g = %s AND n = (SELECT %s(n) FROM a)", name(), pick("min", "max"))
	case 2:
		return fmt.Sprintf("UPDATE a SET %s WHERE id %% 5 = %d", pick("n = "+small(), "g = "+name(), "k = "+small(), "d = "+decimal()), id%5)
	case 3:
		return fmt.Sprintf("UPDATE a SET id = %d WHERE id = %d AND NOT EXISTS (SELECT FROM a WHERE id = %[1]d)", r.IntN(24), id)
	case 4:
		return fmt.Sprintf("DELETE FROM b WHERE k = %s", small())
	case 5:
		return fmt.Sprintf("UPDATE b SET %s WHERE w = %s", pick("k = "+small(), "h = "+name(), "w = w + 1"), small())
	case 6, 7:
		return fmt.Sprintf("INSERT INTO b VALUES (%s, %s, %s)", small(), name(), small())
	}
	return fmt.Sprintf("UPSERT INTO a VALUES (%d, %s, %s, %s, %s, %s)", id, small(), name(), small(), decimal(), float())
}

func TestStreamingViewsEqualTheirQueriesAfterRandomWrites(t *testing.T) {
	length.Long(t)
	dsn := open(t)
	for n := range seed.Each(t, seed.First(length.Of(1, 1, 20))...) {
		c, r := connect(t, dsn), rand.New(rand.NewPCG(n, 0))
		c.do(fmt.Sprintf(`CREATE SCHEMA s%d; SET search_path = s%[1]d; CREATE TABLE b (k int, h text, w int);
			CREATE TABLE a (id int PRIMARY KEY, k int, g text, n int, d numeric, f float8)`, n))
		for i, query := range randomViews {
			c.createStreamingView(fmt.Sprint("v", i), query)
		}
		rounds := length.Setting(t, "NODEDB_TEST_COUNT", length.Of(20, 30, 300))
		for round := range rounds {
			if round == rounds/2 { // From here on, joins and recomputations can look up their rows.
				c.do("CREATE INDEX ON a (k); CREATE INDEX ON a (g); CREATE INDEX ON b (k)")
			}
			var scripts []string
			for range 1 + r.IntN(3) {
				statements := make([]string, 1+r.IntN(8))
				for i := range statements {
					statements[i] = randomViewWrite(r)
				}
				scripts = append(scripts, strings.Join(statements, "; "))
				c.do(scripts[len(scripts)-1])
			}
			for i, query := range randomViews {
				if err := c.compareView(fmt.Sprint("v", i), query); err != nil {
					t.Fatalf("round %d, after %q: %v", round, scripts, err)
				}
			}
		}
		// A rebuild would give the right rows even if no change could be applied.
		c.want("SELECT view_name FROM nodedb_streaming_views WHERE schema_name = current_schema AND rebuilds <> 1", "")
		c.want(viewStatus("v2", "recomputed_groups"), "0")
		c.do(fmt.Sprintf("DROP SCHEMA s%d CASCADE", n))
	}
}

// A function that claims to be immutable plants the fault that maintenance subtracts another value than
// it has added.
func TestStreamingViewComparisonCatchesAWrongUpdate(t *testing.T) {
	c := connect(t, open(t))
	c.do(`CREATE TABLE a (n int); CREATE TABLE skew (n int); INSERT INTO skew VALUES (0); INSERT INTO a VALUES (1), (2);
		CREATE FUNCTION skewed(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN $1 + (SELECT n FROM public.skew); END'`)
	const query = "SELECT sum(skewed(n)) FROM a"
	c.createStreamingView("v", query)
	c.do("UPDATE skew SET n = 1; DELETE FROM a WHERE n = 1")
	c.do("REFRESH MATERIALIZED VIEW v")
	c.do("UPDATE skew SET n = 0")
	if c.compareView("v", query) == nil {
		t.Error("the comparison misses the planted fault")
	}
	c.do("REFRESH MATERIALIZED VIEW v REBUILD")
	if err := c.compareView("v", query); err != nil {
		t.Error(err)
	}
}
