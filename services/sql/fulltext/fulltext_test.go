package fulltext

import (
	"errors"
	"strings"
	"testing"

	"nodedb.internal/services/sql/value/tsearch"
)

// test/sqldiff compares everything that PostgreSQL has too. These tests cover the rest.

func configNamed(t testing.TB, name string) *Config {
	c, err := ConfigNamed(name)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func vectorOf(t testing.TB, c *Config, text string) tsearch.Vector {
	d := NewDocument(c, nil)
	d.Add(text)
	v, err := d.Vector()
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func TestMultiFindsWordsOfAnyScript(t *testing.T) {
	for text, want := range map[string]string{
		"Crème BRÛLÉE, don't":    "'brulee':2 'creme':1 'don''t':3",
		"Cre\u0300me Straße 3.5": "'3.5':3 'creme':1 'strasse':2",
		"ΟΔΟΣ οδός":              "'οδοσ':1,2",
		"東京都に行く":                 "'に行':4 '京都':2 '東京':1 '行く':5 '都に':3",
		"Go言語 猫 ＳＱＬ":             "'go':1 'sql':4 '猫':3 '言語':2",
		"ﾃﾞｰﾀ データ":               "'デー':1,3 'ータ':2,4",
		"한국어abc":                 "'abc':3 '국어':2 '한국':1",
		"a.한국 b":                 "'a':1 'b':3 '한국':2",
		"— … 🙂":                  "",
	} {
		if got := string(vectorOf(t, configNamed(t, "multi"), text).AppendText(nil)); got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

func TestRussianIgnoresTheDotsOfYo(t *testing.T) {
	if got := configNamed(t, "russian").OwnDictionary().Lexeme("Актёрский"); got != "актерск" {
		t.Errorf("got %s", got)
	}
}

func TestHeadlineMarksOverlappingPairsOnce(t *testing.T) {
	multi := configNamed(t, "multi")
	options, _ := ParseHeadlineOptions("StartSel=[, StopSel=]")
	for words, want := range map[string]string{"京都に": "東[京都に]行く café", "東京 CAFE": "[東京]都に行く [café]", "行く": "東京都に[行く] café"} {
		q, _ := WebQuery(multi, words)
		if got, err := Headline(multi, "東京都に行く café", q, options, nil); got != want || err != nil {
			t.Errorf("%s: got %s (%v), want %s", words, got, err, want)
		}
	}
}

// A parser that scans such runs again from each token would need minutes for them.
func TestRepetitiveTextIsParsedInLinearTime(t *testing.T) {
	for _, name := range []string{"simple", "multi"} {
		for _, unit := range []string{"a_", "1-", "1_", "/.", "~/", "a1@", "a.bc@", "<!--", "<a '", "&a", "a.1", "中a", "カ_", "한.", "\u0301", "🇩"} {
			var tokens Tokenizer
			text, end := strings.Repeat(unit, 1<<15), 0
			tokens.Reset(configNamed(t, name).ParserOID, text)
			for token, more := tokens.Next(); more; token, more = tokens.Next() {
				end = token.End
			}
			if end != len(text) {
				t.Errorf("%s, %q: the last token ends at %d of %d", name, unit, end, len(text))
			}
		}
	}
}

type canceled struct{}

var errCanceled = errors.New("canceled")

func (canceled) Check(int) error { return errCanceled }

func TestLongWorkIsInterrupted(t *testing.T) {
	simple := configNamed(t, "simple")
	text := strings.Repeat("a b c ", 10_000)
	v := vectorOf(t, simple, text)
	q, _ := PhraseQuery(simple, text[:600])
	options, _ := ParseHeadlineOptions("")
	d := NewDocument(simple, canceled{})
	d.Add(text)
	errs := map[string]error{}
	_, errs["document"] = d.Vector()
	_, errs["match"] = MatchesWithin(v, q, canceled{})
	_, errs["rank"] = Rank(DefaultWeights, v, q, 0, canceled{})
	_, errs["cover density"] = RankCoverDensity(DefaultWeights, v, q, 0, canceled{})
	_, errs["headline"] = Headline(simple, text, q, options, canceled{})
	long, _ := PlainQuery(simple, text)
	_, errs["rewrite"] = Rewrite(long, q, q, canceled{})
	for name, err := range errs {
		if err != errCanceled {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

const gloss = "The Committee's well-known report describes running databases on unreliable machines, at www.example.com since 1998."

func TestAnalyzerDoesNotAllocate(t *testing.T) {
	for _, name := range []string{"english", "simple", "multi"} {
		c := configNamed(t, name)
		// The limit allows for two words that share a slot of the cache.
		if n := testing.AllocsPerRun(20, func() { analyzeAll(c, gloss) }); n > 12 {
			t.Errorf("%s: %v allocations", name, n)
		}
	}
}

func analyzeAll(c *Config, text string) {
	var a Analyzer
	for a.Reset(c, text); a.Next(); {
	}
}

func BenchmarkAnalyzer(b *testing.B) {
	for _, name := range []string{"english", "multi"} {
		b.Run(name, func(b *testing.B) {
			c := configNamed(b, name)
			b.ReportAllocs()
			b.SetBytes(int64(len(gloss)))
			for b.Loop() {
				analyzeAll(c, gloss)
			}
		})
	}
}

func BenchmarkMatches(b *testing.B) {
	v := vectorOf(b, englishConfig, gloss)
	q, _ := WebQuery(englishConfig, `report "running databases" -paxos`)
	b.ReportAllocs()
	for b.Loop() {
		if !Matches(v, q) {
			b.Fatal("the query does not match")
		}
	}
}
