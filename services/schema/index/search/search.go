// Package search implements the index that ranks texts by BM25 for the SQL function search. Its
// shadow has the posting lists of each indexed text, with positions.
package search

import (
	"io"
	"maps"
	"slices"
	"strconv"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/index/kind"
	"nodedb.internal/services/schema/index/postings"
	"nodedb.internal/services/sql/expr/relevance"
	"nodedb.internal/services/sql/fulltext"
	"nodedb.internal/services/sql/fulltext/bm25"
	"nodedb.internal/services/sql/value"
)

// Kind implements kind.Kind for USING search.
type Kind struct{}

var (
	_ kind.Filtering = Kind{}
	_ kind.Ordering  = Kind{}
	_ kind.Scoring   = Kind{}
	_ kind.Shadowed  = Kind{}
)

// These are the names of the options.
const (
	configOption = "config"
	sharedOption = "shared_statistics"
)

// Names returns the name of the access method.
func (Kind) Names() []string { return []string{"search"} }

// Catalog returns the access method and its only operator class.
func (Kind) Catalog() string {
	return `@ pg_am oid amname amhandler amtype
9490	search	0	i
@ pg_opfamily oid opfmethod opfname opfnamespace opfowner
9491	9490	text_ops	11	10
@ pg_opclass oid opcmethod opcname opcnamespace opcowner opcfamily opcintype opcdefault opckeytype
9492	9490	text_ops	11	10	9491	25	t	0
`
}

// Define accepts texts. It always records the configuration, so that a dump states it.
func (Kind) Define(x *catalog.Index) error {
	options := map[string]string{configOption: "english"}
	for _, name := range slices.Sorted(maps.Keys(x.Options)) {
		switch text := x.Options[name]; name {
		case configOption:
			config, err := fulltext.ConfigNamed(text)
			if err != nil {
				return err
			}
			options[name] = config.Name
		case sharedOption:
			on, err := value.Parse(value.Of(value.Bool), text, nil)
			if err != nil {
				return dberr.New(dberr.InvalidParameterValue, "invalid value for boolean option \"%s\": %s", name, text)
			}
			options[name] = strconv.FormatBool(on.IsTrue())
		default:
			return dberr.New(dberr.InvalidParameterValue, "unrecognized parameter \"%s\"", name)
		}
	}
	x.Options = options
	for i := range x.Parts {
		p := &x.Parts[i]
		if p.Class != "" && p.Class != "text_ops" {
			return dberr.New(dberr.UndefinedObject, "operator class \"%s\" does not exist for access method \"search\"", p.Class)
		}
		if p.Class = ""; p.Type.Kind != value.Text && p.Type.Kind != value.Varchar {
			return dberr.New(dberr.UndefinedObject, "data type %s has no default operator class for access method \"search\"", value.FormatType(p.Type.Bare())).
				WithHint("Index a column or an expression of type text.")
		}
	}
	return nil
}

// Filters serves the condition that a score is positive.
func (Kind) Filters(_ *catalog.Index, op kind.Operator) (selectivity float64, ok bool) {
	return 0.01, op.Func == relevance.Score && op.Arg == 0
}

// Orders serves descending scores.
func (Kind) Orders(_ *catalog.Index, op kind.Operator, desc bool) bool {
	return desc && op.Func == relevance.Score && op.Arg == 0
}

// TextConfig returns the option config.
func (Kind) TextConfig(x *catalog.Index) string { return x.Options[configOption] }

// SharesStatistics returns the option shared_statistics.
func (Kind) SharesStatistics(x *catalog.Index) bool { return x.Options[sharedOption] == "true" }

// HasShadow is always true.
func (Kind) HasShadow(*catalog.Index) bool { return true }

// CheckRow accepts every text.
func (Kind) CheckRow(_ *catalog.Index, parts []value.Value) (indexed bool, err error) {
	return slices.ContainsFunc(parts, func(v value.Value) bool { return !v.IsNull() }), nil
}

// RowMemory assumes that the entries and positions of a text, with its share of the dictionary, are as
// large as the text.
func (Kind) RowMemory(_ *catalog.Index, parts []value.Value) (bytes int64) {
	for _, v := range parts {
		bytes += 4 + int64(len(v.Str()))
	}
	return bytes
}

// NewShadow returns empty posting lists.
func (Kind) NewShadow(x *catalog.Index) (kind.Shadow, error) {
	return newShadow(x, postings.New(len(x.Parts)))
}

// LoadShadow reads saved posting lists.
func (Kind) LoadShadow(x *catalog.Index, r io.Reader) (kind.Shadow, error) {
	lists, err := postings.Load(r, len(x.Parts))
	if err != nil {
		return nil, err
	}
	return newShadow(x, lists)
}

func newShadow(x *catalog.Index, lists *postings.Index) (kind.Shadow, error) {
	config, err := fulltext.ConfigNamed(x.Options[configOption])
	if err != nil {
		return nil, err
	}
	return &shadow{Index: lists, desc: x, config: config, texts: make([]bm25.Text, len(x.Parts))}, nil
}
