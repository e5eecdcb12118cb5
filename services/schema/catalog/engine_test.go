package catalog

import "testing"

func TestOnlyEnginesOfRowsHaveOrLackTraits(t *testing.T) {
	type answers struct{ has, lacks, known, rows bool }
	for e, want := range map[Engine]answers{
		Document:  {has: true, known: true, rows: true},
		KeyValue:  {lacks: true, known: true, rows: true},
		Sequence:  {known: true},
		Viewed:    {known: true},
		"":        {rows: true},
		"damaged": {rows: true},
	} {
		c := Collection{Engine: e}
		if got := (answers{e.Has(Updates), e.Lacks(Updates), e.Known(), c.HasRows()}); got != want {
			t.Errorf("engine %q: got %+v, want %+v", e, got, want)
		}
	}
}

func TestAMarkGivesBackWhatItWasMadeOf(t *testing.T) {
	for name, ok := range map[string]bool{
		"nodedb_schemaless":       true,
		"nodedb_key_value":        true,
		"nodedb_key_value_ttl_60": true,

		"nodedb_keyspace":                   true,
		"nodedb_keyspace_spread":            true,
		"nodedb_keyspace_events_AKE":        true,
		"nodedb_keyspace_spread_events_g$K": true,
		"nodedb_keyspace_ttl_60":            false,
		"nodedb_key_value_spread":           false,

		"":                                   false,
		"_ttl_60":                            false,
		"nodedb_schemaless_ttl_60":           false,
		"nodedb_key_value_2":                 false,
		"nodedb_key_value_ttl_":              false,
		"nodedb_key_value_ttl_-1":            false,
		"nodedb_key_value_ttl_1099511627776": false,
	} {
		c, want := Collection{Engine: Document}, ""
		if ok {
			want = name
		}
		if got := c.SetDumpMarker(name); got != ok || c.DumpMarker() != want {
			t.Errorf("SetMark(%q) = %v and leaves %q, want %v and %q", name, got, c.DumpMarker(), ok, want)
		}
	}
}
