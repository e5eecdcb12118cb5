// Package fulltext implements PostgreSQL's text search: it turns text into lexemes, builds vectors
// and queries, and matches, ranks and highlights them. The results are those of PostgreSQL 15 in a
// UTF-8 locale.
//
// A Config names a parser from package token and the Dictionary for each type of token. An Analyzer
// applies a Config to a text:
//
//	var a fulltext.Analyzer
//	for a.Reset(config, "The quick foxes"); a.Next(); {
//		fmt.Println(a.Lexeme, a.Position) // quick 2, fox 3
//	}
//
// The values are defined in value/tsearch, and the SQL functions in expr/textsearch. Stored vectors
// and indexes depend on the lexemes that a Config produces, so those must not change.
//
// An Analyzer belongs to one goroutine. Everything else is safe for concurrent use.
package fulltext

import (
	"slices"
	"strings"

	"github.com/blevesearch/snowballstem"
	"github.com/blevesearch/snowballstem/arabic"
	"github.com/blevesearch/snowballstem/danish"
	"github.com/blevesearch/snowballstem/dutch"
	"github.com/blevesearch/snowballstem/english"
	"github.com/blevesearch/snowballstem/finnish"
	"github.com/blevesearch/snowballstem/french"
	"github.com/blevesearch/snowballstem/german"
	"github.com/blevesearch/snowballstem/hungarian"
	"github.com/blevesearch/snowballstem/irish"
	"github.com/blevesearch/snowballstem/italian"
	"github.com/blevesearch/snowballstem/norwegian"
	"github.com/blevesearch/snowballstem/portuguese"
	"github.com/blevesearch/snowballstem/romanian"
	"github.com/blevesearch/snowballstem/russian"
	"github.com/blevesearch/snowballstem/spanish"
	"github.com/blevesearch/snowballstem/swedish"
	"github.com/blevesearch/snowballstem/tamil"
	"github.com/blevesearch/snowballstem/turkish"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/fulltext/token"
)

// These are the OIDs of the two parsers.
const (
	DefaultParserOID = 3722
	UnicodeParserOID = 14102
)

// Parsers lists the parsers.
var Parsers = []struct {
	OID  uint32
	Name string
}{{DefaultParserOID, "default"}, {UnicodeParserOID, "unicode"}}

// Config is a text search configuration.
type Config struct {
	OID       uint32
	Name      string
	ParserOID uint32

	// ascii handles words of ASCII letters, letters handles all other words, and rest handles
	// numbers, addresses and words with digits.
	ascii, letters, rest *Dictionary
}

var (
	simpleDictionary = &Dictionary{OID: 3765, Name: "simple", fold: strings.ToLower}
	multiDictionary  = &Dictionary{OID: 14101, Name: "multi", fold: foldUnicode}
	englishConfig    = newLanguage(14116, "english", english.Stem)
)

// Configs lists the configurations. Values of type regconfig store their OIDs, so never change one.
var Configs = []*Config{
	{3748, "simple", DefaultParserOID, simpleDictionary, simpleDictionary, simpleDictionary},
	{14100, "multi", UnicodeParserOID, multiDictionary, multiDictionary, multiDictionary},
	newLanguage(14110, "arabic", arabic.Stem),
	newLanguage(14112, "danish", danish.Stem),
	newLanguage(14114, "dutch", dutch.Stem),
	englishConfig,
	newLanguage(14118, "finnish", finnish.Stem),
	newLanguage(14120, "french", french.Stem),
	newLanguage(14122, "german", german.Stem),
	newLanguage(14124, "hungarian", hungarian.Stem),
	newLanguage(14126, "irish", irish.Stem),
	newLanguage(14128, "italian", italian.Stem),
	newLanguage(14130, "norwegian", norwegian.Stem),
	newLanguage(14132, "portuguese", portuguese.Stem),
	newLanguage(14134, "romanian", romanian.Stem),
	newLanguage(14136, "russian", stemRussian).withEnglishForASCII(),
	newLanguage(14138, "spanish", spanish.Stem),
	newLanguage(14140, "swedish", swedish.Stem),
	newLanguage(14142, "tamil", tamil.Stem),
	newLanguage(14144, "turkish", turkish.Stem),
}

// missingLanguages lists PostgreSQL's configurations for which the stemmer library has no stemmer.
var missingLanguages = strings.Fields("armenian basque catalan greek hindi indonesian lithuanian nepali serbian yiddish")

// newLanguage returns the configuration of a language. Its dictionary has the next OID.
func newLanguage(oid uint32, name string, stem func(*snowballstem.Env) bool) *Config {
	stemmer := newStemmer(oid+1, name, stem)
	return &Config{oid, name, DefaultParserOID, stemmer, stemmer, simpleDictionary}
}

// stemRussian treats ё as е, as the newer stemmer in PostgreSQL does.
func stemRussian(env *snowballstem.Env) bool {
	env.SetCurrent(strings.ReplaceAll(env.Current(), "ё", "е"))
	return russian.Stem(env)
}

func (c *Config) withEnglishForASCII() *Config {
	c.ascii = englishConfig.ascii
	return c
}

// Dictionary returns the dictionary for a type of token, or nil if such tokens are not indexed.
func (c *Config) Dictionary(t token.Type) *Dictionary {
	switch t {
	case token.ASCIIWord, token.ASCIICompound, token.ASCIIWordPart:
		return c.ascii
	case token.Word, token.Compound, token.WordPart:
		return c.letters
	case token.Blank, token.Tag, token.Protocol, token.Entity:
		return nil
	}
	return c.rest
}

// OwnDictionary returns the dictionary that is named after the configuration.
func (c *Config) OwnDictionary() *Dictionary { return c.letters }

// Fold normalizes a word as the configuration does, but neither stems nor discards it.
func (c *Config) Fold(word string) string { return c.letters.fold(word) }

// ConfigByOID returns the configuration with the given OID.
func ConfigByOID(oid uint32) (*Config, error) {
	for _, c := range Configs {
		if c.OID == oid {
			return c, nil
		}
	}
	return nil, dberr.New(dberr.UndefinedObject, "text search configuration with OID %d does not exist", oid)
}

// ConfigNamed returns a configuration by its name, which is written as in SQL and may be qualified
// with pg_catalog.
func ConfigNamed(name string) (*Config, error) {
	name = CatalogName(name)
	for _, c := range Configs {
		if c.Name == name {
			return c, nil
		}
	}
	return nil, errUndefined("configuration", name, name)
}

// DictionaryByOID returns the dictionary with the given OID.
func DictionaryByOID(oid uint32) (*Dictionary, error) {
	for _, c := range Configs {
		if c.letters.OID == oid {
			return c.letters, nil
		}
	}
	return nil, dberr.New(dberr.UndefinedObject, "text search dictionary with OID %d does not exist", oid)
}

// DictionaryNamed is like ConfigNamed for dictionaries.
func DictionaryNamed(name string) (*Dictionary, error) {
	name = CatalogName(name)
	for _, c := range Configs {
		if c.letters.Name == name {
			return c.letters, nil
		}
	}
	return nil, errUndefined("dictionary", name, strings.TrimSuffix(name, "_stem"))
}

func errUndefined(object, name, language string) error {
	if slices.Contains(missingLanguages, language) {
		return dberr.New(dberr.FeatureNotSupported, "text search %s \"%s\" is not supported", object, name).
			WithHint("The configuration \"multi\" finds the words of any language, but does not stem them.")
	}
	return dberr.New(dberr.UndefinedObject, "text search %s \"%s\" does not exist", object, name)
}

// CatalogName returns an object's name without quotes and without the schema pg_catalog. Parts that
// were not quoted are converted to lowercase.
func CatalogName(name string) string {
	unquote := func(part string) string {
		if part = strings.TrimSpace(part); len(part) > 2 && part[0] == '"' && part[len(part)-1] == '"' {
			return part[1 : len(part)-1]
		}
		return strings.ToLower(part)
	}
	schema, object, qualified := strings.Cut(name, ".")
	switch schema = unquote(schema); {
	case !qualified:
		return schema
	case schema == "pg_catalog":
		return unquote(object)
	}
	return schema + "." + unquote(object)
}
