package main

import (
	"fmt"
	"math/rand/v2"
)

// The gin benchmarks run the same statements on both sides. Every query reads the rows that it finds.
func init() {
	f := &glossFixture{}
	f.start = func(o *owner) error {
		if err := f.startWithGlosses(o, "CREATE EXTENSION pg_trgm", "CREATE TABLE glosses (id int PRIMARY KEY, body text)"); err != nil {
			return err
		}
		for _, s := range []*server{f.ours, f.reference} {
			if err := s.runPsql(invertedSchema...); err != nil {
				return err
			}
		}
		return nil
	}
	add := func(name, query string, operand func(*rand.Rand) string) {
		register(Benchmark{Name: "gin/" + name, Unit: "op/s", Reference: pgName, AtLeast: 0.5, With: &f.fixture, Start: func(string) (Run, error) {
			var params [][]byte
			for r := rand.New(rand.NewPCG(1, 1)); len(params) < textQueries; {
				params = append(params, []byte(operand(r)))
			}
			return f.compareQueries([2]string{query, query}, [2][][]byte{params, params}, 1)
		}})
	}
	const contains, binaryJSON = "SELECT max(id) FROM events WHERE doc @> $1", "\x01"
	add("jsonb-one-field", contains, func(r *rand.Rand) string { return binaryJSON + fmt.Sprintf(`{"user": %d}`, r.IntN(5003)) })
	add("jsonb-two-fields", contains, func(r *rand.Rand) string {
		return binaryJSON + fmt.Sprintf(`{"user": %d, "tags": ["t%d"]}`, r.IntN(5003), r.IntN(10))
	})
	add("trigram-like", "SELECT max(id) FROM glosses WHERE body LIKE $1", func(r *rand.Rand) string {
		for {
			if words := f.randomWords(r, 1); words != nil && len(words[0]) >= 8 {
				return "%" + words[0] + "%"
			}
		}
	})
}

// invertedSchema adds 100,000 documents. A user has 20 of them, and each of the first tags is in a tenth.
var invertedSchema = []string{
	"CREATE INDEX ON glosses USING gin (body gin_trgm_ops)",
	"CREATE TABLE events (id int PRIMARY KEY, doc jsonb)",
	`INSERT INTO events SELECT g, jsonb_build_object('user', g % 5003, 'kind', 'k' || g % 7, 'tags', jsonb_build_array('t' || g % 10, 'u' || g % 101))
		FROM generate_series(1, 100000) g`,
	"CREATE INDEX ON events USING gin (doc jsonb_path_ops)",
	"VACUUM ANALYZE glosses",
	"VACUUM ANALYZE events",
}
