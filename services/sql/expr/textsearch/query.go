package textsearch

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/fulltext"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/sql/value/tsearch"
)

func queryOf(v value.Value) tsearch.Query { return tsearch.Query(v.Str()) }

func newQuery(q tsearch.Query, err error) (value.Value, error) {
	return value.NewString(value.TSQuery, string(q)), err
}

func toQuery(build func(*fulltext.Config, string) (tsearch.Query, error)) configuredFunc {
	return func(_ *fn.Ctx, config *fulltext.Config, args []value.Value) (value.Value, error) {
		return newQuery(build(config, args[0].Str()))
	}
}

// joinQueries applies a binary operator. If one query is empty, the result is the other one.
func joinQueries(op tsearch.Op, distance int, a, b value.Value) (value.Value, error) {
	switch {
	case queryOf(a).Len() == 0:
		return b, nil
	case queryOf(b).Len() == 0:
		return a, nil
	}
	return newQuery(tsearch.PackQuery(&tsearch.Node{Op: op, Distance: distance, Left: queryOf(a).Tree(), Right: queryOf(b).Tree()}))
}

func queryAnd(a, b value.Value) (value.Value, error) { return joinQueries(tsearch.And, 0, a, b) }

func queryOr(a, b value.Value) (value.Value, error) { return joinQueries(tsearch.Or, 0, a, b) }

func queryFollowedBy(a, b value.Value) (value.Value, error) {
	return joinQueries(tsearch.Phrase, 1, a, b)
}

func queryPhrase(a, b, distance value.Value) (value.Value, error) {
	if err := tsearch.CheckDistance(int(distance.Int())); err != nil {
		return null, err
	}
	return joinQueries(tsearch.Phrase, int(distance.Int()), a, b)
}

func queryNot(a value.Value) (value.Value, error) {
	if queryOf(a).Len() == 0 {
		return a, nil
	}
	return newQuery(tsearch.PackQuery(&tsearch.Node{Op: tsearch.Not, Right: queryOf(a).Tree()}))
}

func countNodes(a value.Value) value.Value { return fn.Int4(queryOf(a).Len()) }

func queryTree(a value.Value) (value.Value, error) {
	root := queryOf(a).Tree()
	if root == nil {
		return value.NewText(""), nil
	}
	if root = fulltext.Indexable(root); root == nil {
		return value.NewText("T"), nil
	}
	q, err := tsearch.PackQuery(root)
	if err != nil {
		return null, err
	}
	return value.NewText(string(q.AppendText(nil))), nil
}

func rewrite(c *fn.Ctx, query, target, substitute value.Value) (value.Value, error) {
	return newQuery(fulltext.Rewrite(queryOf(query), queryOf(target), queryOf(substitute), interruptOf(c)))
}

// queryContains reports whether a has all lexemes of b, whatever the operators between them.
func queryContains(a, b value.Value) bool {
	lexemes := map[string]bool{"": true} // Operators have an empty lexeme.
	for q, i := queryOf(a), 0; i < q.Len(); i++ {
		lexemes[q.Item(i).Lexeme] = true
	}
	for q, i := queryOf(b), 0; i < q.Len(); i++ {
		if !lexemes[q.Item(i).Lexeme] {
			return false
		}
	}
	return true
}

func match(c *fn.Ctx, v, q value.Value) (value.Value, error) {
	matches, err := fulltext.MatchesWithin(vectorOf(v), queryOf(q), interruptOf(c))
	return value.NewBool(matches), err
}

// matchText matches a text with a query, or with all words of another text.
func matchText(c *fn.Ctx, config *fulltext.Config, args []value.Value) (value.Value, error) {
	v, err := textToVector(c, config, args)
	q := args[1]
	if err == nil && q.Kind() != value.TSQuery {
		q, err = newQuery(fulltext.PlainQuery(config, q.Str()))
	}
	if err != nil {
		return null, err
	}
	return match(c, v, q)
}

type rankFunc func(fulltext.Weights, tsearch.Vector, tsearch.Query, fulltext.Normalization, fulltext.Interrupt) (float32, error)

// ranking returns a function of a vector and a query, with optional weights before them and optional
// normalization flags after them.
func ranking(rank rankFunc) fn.FN {
	return func(c *fn.Ctx, args []value.Value) (_ value.Value, err error) {
		weights, flags := fulltext.DefaultWeights, fulltext.Normalization(0)
		if args[0].Kind() == value.Array {
			if weights, err = readWeights(args[0]); err != nil {
				return null, err
			}
			args = args[1:]
		}
		if len(args) == 3 {
			flags = fulltext.Normalization(args[2].Int())
		}
		result, err := rank(weights, vectorOf(args[0]), queryOf(args[1]), flags, interruptOf(c))
		return value.NewFloat(value.Float4, float64(result)), err
	}
}

// readWeights reads the factors of the four weights. A negative factor stands for the default.
func readWeights(array value.Value) (fulltext.Weights, error) {
	weights := fulltext.DefaultWeights
	switch {
	case len(value.ArrayDims(array)) != 1:
		return weights, dberr.New(dberr.ArraySubscriptError, "array of weight must be one-dimensional")
	case value.ArrayLen(array) < len(weights):
		return weights, dberr.New(dberr.ArraySubscriptError, "array of weight is too short")
	}
	for i := range value.ArrayLen(array) {
		switch factor := value.ArrayElem(array, i); {
		case factor.IsNull():
			return weights, dberr.New(dberr.NullValueNotAllowed, "array of weight must not contain nulls")
		case i >= len(weights):
		case factor.Float() > 1:
			return weights, dberr.New(dberr.InvalidParameterValue, "weight out of range")
		case factor.Float() >= 0:
			weights[i] = float32(factor.Float())
		}
	}
	return weights, nil
}

// headline highlights a query's terms in a text, or in each string of a JSON document.
func headline(c *fn.Ctx, config *fulltext.Config, args []value.Value) (value.Value, error) {
	list := ""
	if len(args) == 3 {
		list = args[2].Str()
	}
	options, err := fulltext.ParseHeadlineOptions(list)
	if err != nil {
		return null, err
	}
	highlight := func(text string) (string, error) {
		return fulltext.Headline(config, text, queryOf(args[1]), options, interruptOf(c))
	}
	if k := args[0].Kind(); k == value.JSON || k == value.JSONB {
		return mapJSONStrings(c, args[0], highlight)
	}
	text, err := highlight(args[0].Str())
	return value.NewText(text), err
}
