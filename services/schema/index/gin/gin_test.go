package gin

import (
	"fmt"
	"strings"
	"testing"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/index/kind"
	"nodedb.internal/services/schema/index/postings"
	"nodedb.internal/services/sql/value"
)

// Items are parts of stored keys, so an index would lose rows if their encoding changed.
func TestStoredItemsKeepTheirFormat(t *testing.T) {
	for _, c := range []struct {
		typ         value.Type
		class, text string
		want        string
	}{
		{value.ArrayOf(value.Int4), "", "{2,NULL,1,2}", "01018000000000000001 01018000000000000002"},
		{value.ArrayOf(value.Text), "", "{a," + strings.Repeat("b", 100) + "}", "0101610001 010380d84f787f4e3933"},
		{value.Of(value.Int2), "", "1", "01018000000000000001"},
		{value.Of(value.JSONB), "jsonb_path_ops", `{"a": [1, 1.0, {"b": null}]}`, "0104bcf6bc3aa0ea0007 0104f36d9f1d463a282f"},
		{value.Of(value.JSONB), "", `{"a": 1}`, "0101610001 0104f36d9f1d463a282f"},
	} {
		v, err := value.Parse(c.typ, c.text, nil)
		if err != nil {
			t.Fatal(err)
		}
		var items kind.Items
		Kind{}.AddItems(&items, &catalog.Index{Parts: []catalog.IndexPart{{}, {Type: c.typ, Class: c.class}}}, 1, v)
		items.Sort()
		var got []string
		for i := range items.Len() {
			got = append(got, fmt.Sprintf("%x", items.At(i)))
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%.30s has the items %s, want %s", c.text, strings.Join(got, " "), c.want)
		}
	}
}

// countComputedLists returns the number of prefixes and groups in a condition.
func countComputedLists(c *postings.Condition) (n int) {
	if c == nil || c.Need == 0 && !c.Prefix {
		return 0
	}
	for _, sub := range c.Of {
		n += countComputedLists(sub)
	}
	return n + 1
}

func TestLongQueriesComputeFewLists(t *testing.T) {
	for piece, wantScan := range map[string]bool{"a:* & ": false, "(a | b) & ": false, "a | ": false, "a:* | ": true, "a & b | ": true} {
		q, err := value.Parse(value.Of(value.TSQuery), strings.Repeat(piece, 1000)+"z", nil)
		if err != nil {
			t.Fatal(err)
		}
		c := matchesQuery(0, []value.Value{q})
		if n := countComputedLists(c); n > maxComputedLists || (c == nil) != wantScan {
			t.Errorf("%q: the search computes %d lists, and scans: %t", piece, n, c == nil)
		}
	}
}
