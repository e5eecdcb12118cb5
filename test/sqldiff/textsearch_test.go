package sqldiff

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

// TestTextSearch runs random calls of the text search and trigram functions on both servers, and
// random conditions on a table with and without GIN indexes. Seeds are chosen as for TestGenerated.
func TestTextSearch(t *testing.T) {
	postgres, nodedb := servers(t)
	p := connectPair(t, postgres, nodedb)
	setup := []string{
		"SET client_min_messages = warning", "CREATE EXTENSION pg_trgm", "CREATE EXTENSION unaccent",
		"CREATE TABLE plain (id int PRIMARY KEY, body text, words tsvector)",
		"INSERT INTO plain VALUES (0, NULL, NULL), (1, '', '')" + newTextGenerator(0).repeat(200, 200, "", (*textGenerator).row),
		"CREATE TABLE indexed AS TABLE plain", "CREATE INDEX ON indexed USING gin (words)",
		"CREATE INDEX ON indexed USING gin (body gin_trgm_ops)", "CREATE INDEX ON indexed USING gin (to_tsvector('english', body))",
	}
	for _, sql := range setup {
		s := &Statement{SQL: sql}
		if want, got := p.Run(t.Context(), s, Simple); want.Err != nil || got.Err != nil {
			t.Fatal(describeDifference(s, Simple, Compare(s, want, got), want, got))
		}
	}
	for name, generate := range map[string]func(*textGenerator) string{
		"tokens": (*textGenerator).tokens, "literals": (*textGenerator).literals, "constructors": (*textGenerator).constructors,
		"ranks": (*textGenerator).ranks, "headlines": (*textGenerator).headlines, "operators": (*textGenerator).operators,
		"trigrams": (*textGenerator).trigrams, "conditions": (*textGenerator).conditions,
	} {
		t.Run(name, func(t *testing.T) {
			first, count := subject{count: 200}.seeds(t)
			different, refused := 0, 0
			for i := first; i < first+count && different < maxDifferences; i++ {
				s, mode := &Statement{SQL: generate(newTextGenerator(i))}, Mode(i%numModes)
				want, got := p.Run(t.Context(), s, mode)
				if d := Compare(s, want, got); !d.Equal() {
					different++
					t.Errorf("NODEDB_TEST_SEED=%d NODEDB_TEST_COUNT=1: %s", i, describeDifference(s, mode, d, want, got))
				}
				if want.Err != nil {
					refused++
				}
			}
			if count >= 100 && refused > int(count)*9/10 {
				t.Errorf("PostgreSQL refused %d of %d statements", refused, count)
			}
		})
	}
}

type textGenerator struct {
	*rand.Rand
	rows int
}

func newTextGenerator(seed uint64) *textGenerator {
	return &textGenerator{Rand: rand.New(rand.NewPCG(seed, 32))}
}

// oneOf returns one of the choices that are separated by ¦.
func (g *textGenerator) oneOf(choices string) string {
	all := strings.Split(choices, "¦")
	return all[g.IntN(len(all))]
}

func (g *textGenerator) repeat(least, most int, separator string, part func(*textGenerator) string) string {
	parts := make([]string, least+g.IntN(most-least+1))
	for i := range parts {
		parts[i] = part(g)
	}
	return strings.Join(parts, separator)
}

// soup returns a string literal of up to most fragments.
func (g *textGenerator) soup(most int, fragments string) string {
	return quoteText(g.repeat(0, most, "", func(g *textGenerator) string { return g.oneOf(fragments) }))
}

func quoteText(s string) string { return "'" + strings.ReplaceAll(s, "'", "''") + "'" }

const (
	addressFragments = "a¦bc¦com¦e¦E¦x¦1¦23¦.¦.¦.¦-¦-¦_¦@¦/¦/¦:¦://¦~¦..¦+¦ ¦é¦ß¦я¦\u0301¦?¦²¦٣¦\u00a0¦中"
	markupFragments  = `<¦<¦>¦>¦</¦/>¦<a¦<script¦</script¦<STYLE¦</style¦<!--¦-->¦-¦<!D¦<?x¦ ¦ ¦b¦1¦é¦=¦"¦'¦\¦&¦&¦#¦x¦;¦;¦_¦:¦.¦!`
)

func (g *textGenerator) tokens() string {
	return "SELECT " + g.repeat(6, 6, ", ", func(g *textGenerator) string {
		fragments := []string{addressFragments, addressFragments, markupFragments}[g.IntN(3)]
		text := g.soup(16, fragments)
		if strings.Contains(text, `\`) {
			text += " || '  '" // PostgreSQL loses an unclosed tag that ends with an escaped character.
		}
		return "(SELECT array_agg(tokid || '=' || token) FROM ts_parse('default', " + text + "))"
	})
}

func (g *textGenerator) literals() string {
	if g.IntN(2) == 0 {
		return "SELECT v, tsvectorsend(v) FROM CAST(" + g.soup(8, `a¦b¦é¦ ¦ ¦'¦'c d'¦\¦:¦:1¦:3¦,2¦,20000¦0¦A¦d¦*¦&`) + " AS tsvector) v"
	}
	return "SELECT q, tsquerysend(q) FROM CAST(" + g.soup(8, `a¦a¦b¦é¦ ¦'¦'c d'¦\¦:¦:*¦:Ab¦&a¦|b¦&¦!¦(¦)¦(a|b)¦<->c¦<2>d¦<¦-¦>¦<20000>`) + " AS tsquery) q"
}

func (g *textGenerator) word() string {
	return g.oneOf("cat¦cats¦rat¦fat¦sat¦running¦run¦database¦Data¦the¦a¦of¦on¦mat¦quick-witted¦42¦3.5¦café¦www.example.com/x¦<i>¦&amp;¦something¦whatever¦nobody")
}

func (g *textGenerator) sentence(most int) string {
	return quoteText(g.repeat(0, most, "", func(g *textGenerator) string { return g.word() + g.oneOf(" ¦ ¦ ¦ ¦, ¦. ") }))
}

// tree returns the text of a query with terms from term.
func (g *textGenerator) tree(depth int, term func(*textGenerator) string) string {
	switch n := g.IntN(8); {
	case depth == 0 || n < 2:
		return term(g)
	case n == 2:
		return "!" + g.tree(depth-1, term)
	}
	return "(" + g.tree(depth-1, term) + g.oneOf(" & ¦ & ¦ | ¦ | ¦ <-> ¦ <-> ¦ <2> ¦ <0> ") + g.tree(depth-1, term) + ")"
}

func (g *textGenerator) lexeme() string { return g.oneOf("a¦ab¦b¦c¦d") }

// query returns a query of few lexemes. Only the lexeme e is a prefix, because PostgreSQL's ranks
// depend on an unstable sort if a lexeme occurs both as a prefix and as a whole word.
func (g *textGenerator) query() string {
	return quoteText(g.tree(3, func(g *textGenerator) string {
		return g.oneOf(g.lexeme() + "¦" + g.lexeme() + "¦" + g.lexeme() + "¦" + g.lexeme() + ":AB¦" + g.lexeme() + ":D¦e:*¦e:*A")
	})) + "::tsquery"
}

func (g *textGenerator) plainQuery(depth int) string {
	return quoteText(g.tree(depth, (*textGenerator).lexeme)) + "::tsquery"
}

func (g *textGenerator) vector() string {
	stripped := g.IntN(5) == 0
	return quoteText(g.repeat(0, 10, " ", func(g *textGenerator) string {
		lexeme := g.oneOf(g.lexeme() + "¦" + g.lexeme() + "¦e¦ef¦z")
		if stripped && g.IntN(2) == 0 {
			return lexeme
		}
		return fmt.Sprint(lexeme, ":", 1+g.IntN(10), g.oneOf("¦¦¦A¦B¦C"))
	})) + "::tsvector"
}

func (g *textGenerator) englishQuery() string {
	return "to_tsquery('english', " + quoteText(g.tree(2, func(g *textGenerator) string {
		return g.oneOf("cat¦rats¦fat¦run¦the¦of¦dat:*¦quick-witted¦42¦café:A¦'the fat of a cat'¦www.example.com")
	})) + ")"
}

func (g *textGenerator) constructors() string {
	config := "'" + g.oneOf("english¦english¦simple¦german¦russian") + "', "
	return "SELECT to_tsvector(" + config + g.sentence(12) + "), to_tsvector(" + config + g.soup(20, addressFragments) + "), plainto_tsquery(" + config + g.sentence(6) +
		"), phraseto_tsquery(" + config + g.sentence(6) + "), " + g.englishQuery() +
		", websearch_to_tsquery(" + config + g.soup(12, `cat¦rats¦the¦ ¦ ¦ ¦ or ¦OR¦-¦ -¦"¦"¦:¦&¦(¦!¦<¦'¦\¦_¦1¦*`) + ")"
}

func (g *textGenerator) ranks() string {
	return fmt.Sprintf("SELECT v @@ q, ts_rank(v, q), ts_rank_cd(v, q), ts_rank(w, v, q, n), ts_rank_cd(w, v, q, n) FROM (SELECT %s, %s, '%s'::real[], %d) t (v, q, w, n)",
		g.vector(), g.query(), g.oneOf("{0.1,0.2,0.4,1}¦{1,0.7,0.3,0.05}¦{-1,0,0.5,0.9}"), g.IntN(64))
}

func (g *textGenerator) headlines() string {
	least := 1 + g.IntN(5)
	options := fmt.Sprintf("MinWords=%d, MaxWords=%d, ShortWord=%d%s", least, least+1+g.IntN(8), g.IntN(5),
		g.oneOf("¦¦, MaxFragments=1¦, MaxFragments=3, FragmentDelimiter=|¦, HighlightAll=true¦, StartSel=[, StopSel=\"] \""))
	return fmt.Sprintf("SELECT ts_headline('english', d, q), ts_headline('english', d, q, %s) FROM (SELECT %s::text, %s) t (d, q)", quoteText(options), g.sentence(60), g.englishQuery())
}

func (g *textGenerator) operators() string {
	return fmt.Sprintf(`SELECT a || b, a < b, a = b, setweight(a, 'B', '{a,e}'), ts_filter(a, '{a,d}'), ts_delete(b, 'a'), strip(a), length(a),
		p && q, p || q, p <-> q, !!p, p < q, p = q, p @> q, querytree(p), numnode(p), ts_rewrite(p, q, %s) FROM (SELECT %s, %s, %s, %s) t (a, b, p, q)`,
		g.oneOf("'x'¦'x | a'¦'x & y & z'¦''"), g.vector(), g.vector(), g.plainQuery(4), g.plainQuery(g.IntN(3)))
}

const trigramFragments = "a¦b¦ab¦cat¦word¦Wor¦s¦ ¦ ¦ ¦-¦1¦é¦É¦ß¦中¦_"

func (g *textGenerator) trigrams() string {
	return fmt.Sprintf(`SELECT show_trgm(a), unaccent(a), similarity(a, b), word_similarity(a, b), strict_word_similarity(a, b),
		a %% b, a <%% b, b %%> a, a <<%% b, b %%>> a, a <-> b, a <<-> b, a <->> b, a <<<-> b, a <->>> b FROM (SELECT %s::text, %s::text) t (a, b)`,
		g.soup(5, trigramFragments), g.soup(16, trigramFragments))
}

func (g *textGenerator) row() string {
	g.rows++
	return fmt.Sprintf(", (%d, %s, %s)", g.rows+1, g.sentence(5), g.vector())
}

func (g *textGenerator) condition() string {
	switch g.IntN(5) {
	case 0, 1:
		return "words @@ " + g.query()
	case 2:
		return "to_tsvector('english', body) @@ " + g.englishQuery()
	case 3:
		return "body " + g.oneOf("LIKE¦ILIKE") + " '%' || " + g.soup(3, `cat¦at¦run¦data¦Caf¦é¦ ¦%¦_¦\%¦s¦.`) + " || " + g.oneOf("'%'¦'%'¦' '")
	}
	return "body " + g.oneOf("%¦%>¦%>>") + " " + g.sentence(2)
}

func (g *textGenerator) conditions() string {
	where := g.repeat(1, 2, g.oneOf(" AND ¦ AND ¦ OR "), (*textGenerator).condition)
	return fmt.Sprintf("SELECT (SELECT array_agg(id ORDER BY id) FROM plain WHERE %s), (SELECT array_agg(id ORDER BY id) FROM indexed WHERE %[1]s)", where)
}
