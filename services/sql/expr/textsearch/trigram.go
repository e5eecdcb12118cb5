package textsearch

import (
	"strconv"

	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/fulltext/trigram"
	"nodedb.internal/services/sql/value"
)

// These settings hold the thresholds of the operators %, <% and <<%.
const (
	SimilarityThreshold           = "pg_trgm.similarity_threshold"
	WordSimilarityThreshold       = "pg_trgm.word_similarity_threshold"
	StrictWordSimilarityThreshold = "pg_trgm.strict_word_similarity_threshold"
)

// trigramBytes is the most memory that comparing texts takes per byte of them.
const trigramBytes = 16

// measure is one of the three kinds of similarity.
type measure func(c *fn.Ctx, a, b string) (float32, error)

func similarity(_ *fn.Ctx, a, b string) (float32, error) { return trigram.Similarity(a, b), nil }

func wordSimilarity(c *fn.Ctx, a, b string) (float32, error) {
	return trigram.WordSimilarity(a, b, false, interruptOf(c))
}

func strictWordSimilarity(c *fn.Ctx, a, b string) (float32, error) {
	return trigram.WordSimilarity(a, b, true, interruptOf(c))
}

func (m measure) swapped() measure {
	return func(c *fn.Ctx, a, b string) (float32, error) { return m(c, b, a) }
}

func (m measure) value(c *fn.Ctx, a, b value.Value) (value.Value, error) {
	if err := c.Long(trigramBytes * (len(a.Str()) + len(b.Str()))); err != nil {
		return null, err
	}
	result, err := m(c, a.Str(), b.Str())
	return value.NewFloat(value.Float4, float64(result)), err
}

func (m measure) distance(c *fn.Ctx, a, b value.Value) (value.Value, error) {
	result, err := m.value(c, a, b)
	return value.NewFloat(value.Float4, 1-result.Float()), err
}

func (m measure) reaches(c *fn.Ctx, a, b, threshold value.Value) (value.Value, error) {
	result, err := m.value(c, a, b)
	return value.NewBool(result.Float() >= threshold.Float()), err
}

func (m measure) reachesSetting(name string) fn.F2 {
	return func(c *fn.Ctx, a, b value.Value) (value.Value, error) {
		threshold, err := readThreshold(c, name)
		if err != nil {
			return null, err
		}
		return m.reaches(c, a, b, threshold)
	}
}

func readThreshold(c *fn.Ctx, name string) (value.Value, error) {
	text, err := readSetting(c, name)
	if err != nil {
		return null, err
	}
	return value.Parse(value.Of(value.Float8), text, nil)
}

func showLimit(c *fn.Ctx) (value.Value, error) {
	threshold, err := readThreshold(c, SimilarityThreshold)
	return value.NewFloat(value.Float4, threshold.Float()), err
}

func setLimit(c *fn.Ctx, limit value.Value) (value.Value, error) {
	if c.Session == nil {
		return null, fn.ErrNoSession("set_limit()")
	}
	return limit, c.Session.SetSetting(SimilarityThreshold, strconv.FormatFloat(limit.Float(), 'g', -1, 32), false)
}

func showTrigrams(c *fn.Ctx, text value.Value) (value.Value, error) {
	if err := c.Long(trigramBytes * len(text.Str())); err != nil {
		return null, err
	}
	trigrams := trigram.Show(text.Str())
	if err := c.Room(len(trigrams)); err != nil {
		return null, err
	}
	texts := make([]value.Value, len(trigrams))
	for i, t := range trigrams {
		texts[i] = value.NewText(t.String())
	}
	return value.NewArray(textType, texts), nil
}
