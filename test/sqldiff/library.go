package sqldiff

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Library holds PostgreSQL's functions, operators and casts for the types in literals.
type Library struct {
	all      []signature
	byResult map[string][]signature
}

type signature struct {
	text   string // with %s for each of args
	result string
	args   []string
}

// signatures queries the functions, operators and casts whose result depends only on their
// arguments and the settings. It excludes the functions that implement operators, casts, aggregates
// and indexes. Polymorphic arrays become integer arrays. Functions that take time zone names are
// left to Dates.
const signatures = `
WITH calls (text, types) AS (
	SELECT quote_ident(proname) || '(' || substr(repeat(', %s', pronargs), 3) || ')', prorettype || proargtypes::oid[]
	FROM pg_proc p
	WHERE prokind = 'f' AND NOT proretset AND provariadic = 0 AND pronargs > 0
		AND pronamespace = 'pg_catalog'::regnamespace
		AND proname !~ '^pg_|^ts_|^xml|hash|cmp|send$|subdiff|^int.(inc|dec)|^to_ascii'
		AND NOT (proname IN ('timezone', 'make_timestamptz') AND 'text'::regtype = ANY (proargtypes))
		AND (provolatile = 'i' OR proname ~ '^(to_json|make_|quote_|array_to_)')
		AND obj_description(oid, 'pg_proc') !~ '^(implementation of|aggregate |deprecated|I/O|larger of|smaller of)'
		AND oid NOT IN (SELECT castfunc FROM pg_cast UNION SELECT amproc FROM pg_amproc)
	UNION SELECT CASE oprkind WHEN 'b' THEN '(%s ' ELSE '(' END || replace(oprname, '%', '%%') || ' %s)',
		array_remove(ARRAY[oprresult, oprleft, oprright], 0)
	FROM pg_operator WHERE oprname <> '@@'
	UNION SELECT '%s::"' || typname || '"', ARRAY[casttarget, castsource] FROM pg_cast JOIN pg_type t ON t.oid = casttarget
	UNION SELECT '%s::text', ARRAY[25, oid] FROM pg_type
)
SELECT text, (
	SELECT string_agg(CASE
		WHEN typname IN ('anyarray', 'anycompatiblearray') THEN '_int4'
		WHEN typname IN ('anyelement', 'anycompatible', 'anynonarray') THEN 'int4'
		ELSE typname END, ' ' ORDER BY n)
	FROM unnest(types) WITH ORDINALITY u (oid, n) JOIN pg_type USING (oid))
FROM calls ORDER BY 1, 2`

var (
	// inexact matches the functions whose last digits depend on the C library.
	inexact = regexp.MustCompile(`^(a?(sin|cos|tan|cot)2?[dh]?|d?(exp|log|log1|log10|pow|cbrt)|ln|power)\(|\^|\|\|/`)
	// growing matches the functions whose numeric arguments determine the size of the result.
	growing = regexp.MustCompile(`^(repeat|[lr]pad|factorial|array_fill|make_interval)\(`)
)

// ReadLibrary reads the signatures from PostgreSQL's catalog.
func ReadLibrary(ctx context.Context, postgres *Client) (*Library, error) {
	o := postgres.Run(ctx, &Statement{SQL: signatures}, Simple)
	if o.Err != nil || o.Lost != nil {
		return nil, fmt.Errorf("read signatures: %v", o)
	}
	l := &Library{byResult: map[string][]signature{}}
	for _, row := range o.Results[0].Rows {
		types := strings.Fields(string(row[1]))
		if slices.ContainsFunc(types, func(t string) bool { return literals[t] == nil }) {
			continue
		}
		s := signature{string(row[0]), types[0], types[1:]}
		if s.result == "float8" && inexact.MatchString(s.text) {
			s.text += "::float4::float8"
		}
		l.all = append(l.all, s)
		l.byResult[s.result] = append(l.byResult[s.result], s)
	}
	return l, nil
}

// Call returns a SELECT of nested calls to anything in l.
func (l *Library) Call(g *Generator) *Node {
	return newNode("SELECT %s", l.randomCall(g, l.all, g.r.IntN(3)))
}

func (l *Library) randomCall(g *Generator, among []signature, depth int) *Node {
	s := among[g.r.IntN(len(among))]
	if s.result == "bool" { // choose again, because nearly half of all signatures are comparisons
		s = among[g.r.IntN(len(among))]
	}
	n := newNode(s.text)
	for _, typ := range s.args {
		arg := g.randomLiteral(typ)
		switch grows := growing.MatchString(s.text); {
		case grows && (strings.HasPrefix(typ, "int") || typ == "float8"):
			arg = newLeaf(fmt.Sprint(g.r.IntN(30) - 2))
		case !grows && depth > 0 && g.r.IntN(2) == 0:
			inner := l.randomCall(g, l.byResult[typ], depth-1)
			inner.Alt = append(inner.Alt, arg)
			arg = inner
			n.Alt = append(n.Alt, inner)
		}
		n.Parts = append(n.Parts, arg)
	}
	return n
}
