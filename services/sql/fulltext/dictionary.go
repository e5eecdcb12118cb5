package fulltext

import (
	"embed"
	"hash/maphash"
	"strings"
	"sync"
	"sync/atomic"
	"unicode"
	"unicode/utf8"

	"github.com/blevesearch/snowballstem"
	"golang.org/x/text/unicode/norm"

	"nodedb.internal/services/sql/fulltext/unaccent"
)

//go:embed stopwords/*.txt
var stopWordFiles embed.FS

// Dictionary turns a token into a lexeme.
type Dictionary struct {
	OID  uint32
	Name string
	// Language is empty for a dictionary without a stemmer.
	Language string

	fold      func(string) string
	stem      func(*snowballstem.Env) bool
	stopWords func() map[string]bool
}

// newStemmer returns the Snowball dictionary of a language.
func newStemmer(oid uint32, language string, stem func(*snowballstem.Env) bool) *Dictionary {
	return &Dictionary{OID: oid, Name: language + "_stem", Language: language, fold: strings.ToLower, stem: stem,
		stopWords: sync.OnceValue(func() map[string]bool {
			list, _ := stopWordFiles.ReadFile("stopwords/" + language + ".txt") // Some languages have no list.
			words := map[string]bool{}
			for word := range strings.FieldsSeq(string(list)) {
				words[word] = true
			}
			return words
		})}
}

// HasStopWords reports whether the dictionary discards common words.
func (d *Dictionary) HasStopWords() bool { return d.stem != nil && len(d.stopWords()) > 0 }

// maxStemmed is the length in bytes above which a word is not stemmed, as in PostgreSQL.
const maxStemmed = 1000

// Lexeme returns the lexeme of a word, or "" for a stop word. The result may share the word's memory.
func (d *Dictionary) Lexeme(word string) string {
	if d.stem == nil && isLowerASCII(word) {
		return word
	}
	if len(word) > maxCached {
		return d.compute(word)
	}
	slot := &lexemeCache[(maphash.String(cacheSeed, word)+uint64(d.OID))%uint64(len(lexemeCache))]
	entry := slot.Load()
	if entry == nil || entry.dictionary != d || entry.word != word {
		word = strings.Clone(word)
		entry = &cachedLexeme{d, word, d.compute(word)}
		slot.Store(entry)
	}
	return entry.lexeme
}

func (d *Dictionary) compute(word string) string {
	folded := d.fold(word)
	if d.stem == nil || len(word) > maxStemmed {
		return folded
	}
	if d.stopWords()[folded] {
		return ""
	}
	env := snowballstem.NewEnv(folded)
	d.stem(env)
	if stem := env.Current(); stem != "" {
		return stem
	}
	return folded
}

// lexemeCache holds recent results of all dictionaries, because stemming takes ten times as long as
// parsing and allocates memory. Each word has one slot, so the cache needs no lock and cannot grow
// beyond about 10 MB.
var (
	lexemeCache [1 << 16]atomic.Pointer[cachedLexeme]
	cacheSeed   = maphash.MakeSeed()
)

// maxCached is the length in bytes of the longest word that is cached.
const maxCached = 48

type cachedLexeme struct {
	dictionary   *Dictionary
	word, lexeme string
}

func isLowerASCII(s string) bool {
	for i := range len(s) {
		if c := s[i]; c >= utf8.RuneSelf || c >= 'A' && c <= 'Z' {
			return false
		}
	}
	return true
}

// foldUnicode maps the variants of a word to one form. It replaces compatibility characters such as
// full-width letters, removes accents and invisible characters, and converts to lowercase.
func foldUnicode(word string) string {
	plain, _ := unaccent.Remove(strings.ToLower(norm.NFKC.String(word)))
	return strings.Map(func(r rune) rune {
		switch {
		case r == 'ς':
			return 'σ'
		case r >= utf8.RuneSelf && unicode.In(r, unicode.Cf, unicode.Variation_Selector):
			return -1
		}
		return unicode.ToLower(r)
	}, plain)
}
