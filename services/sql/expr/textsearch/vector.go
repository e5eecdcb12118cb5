package textsearch

import (
	"cmp"
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/fulltext"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/sql/value/tsearch"
)

var textType = value.Of(value.Text)

func vectorOf(v value.Value) tsearch.Vector { return tsearch.Vector(v.Str()) }

func newVector(v tsearch.Vector, err error) (value.Value, error) {
	return value.NewString(value.TSVector, string(v)), err
}

func compareValues(a, b value.Value) value.Value { return fn.Int4(cmp.Compare(a.Str(), b.Str())) }

func vectorLength(v value.Value) value.Value { return fn.Int4(vectorOf(v).Len()) }

func textToVector(c *fn.Ctx, config *fulltext.Config, args []value.Value) (value.Value, error) {
	document := fulltext.NewDocument(config, interruptOf(c))
	document.Add(args[0].Str())
	return newVector(document.Vector())
}

// VectorOfTexts returns the tsvector of a document that consists of several texts.
func VectorOfTexts(c *fn.Ctx, config *fulltext.Config, texts []string) (value.Value, error) {
	document := fulltext.NewDocument(config, interruptOf(c))
	document.Add(strings.Join(texts, " "))
	return newVector(document.Vector())
}

func strip(a value.Value) (value.Value, error) {
	var b tsearch.VectorBuilder
	for v, i := vectorOf(a), 0; i < v.Len(); i++ {
		b.Add(v.Lexeme(i), 0)
	}
	return newVector(b.Vector())
}

// lexemeSet returns a text, or the elements of a text array that are not NULL, as a set.
func lexemeSet(lexemes value.Value) map[string]bool {
	if lexemes.Kind() != value.Array {
		return map[string]bool{lexemes.Str(): true}
	}
	set := map[string]bool{}
	for i := range value.ArrayLen(lexemes) {
		set[value.ArrayElem(lexemes, i).Str()] = true
	}
	return set
}

// setWeight sets the weight of all lexemes, or of those in the third argument.
func setWeight(c *fn.Ctx, args []value.Value) (value.Value, error) {
	weight, ok := tsearch.WeightNamed(byte(args[1].Int()))
	if !ok {
		return null, errWeight(args[1])
	}
	var only map[string]bool
	if len(args) == 3 {
		if err := c.Room(value.ArrayLen(args[2])); err != nil {
			return null, err
		}
		only = lexemeSet(args[2])
	}
	var b tsearch.VectorBuilder
	for v, i := vectorOf(args[0]), 0; i < v.Len(); i++ {
		lexeme, positions := v.At(i)
		if positions == "" || only != nil && !only[lexeme] {
			b.AddAll(lexeme, positions)
			continue
		}
		for j := range positions.Len() {
			b.Add(lexeme, tsearch.NewPosition(positions.At(j).Number(), weight))
		}
	}
	return newVector(b.Vector())
}

func errWeight(letter value.Value) error {
	return dberr.New(dberr.InvalidParameterValue, "unrecognized weight: \"%s\"", value.TextOf(letter, nil))
}

// concatVectors shifts the positions of the second vector by the highest position of the first.
func concatVectors(first, second value.Value) (value.Value, error) {
	var b tsearch.VectorBuilder
	shift := 0
	for v, i := vectorOf(first), 0; i < v.Len(); i++ {
		lexeme, positions := v.At(i)
		if b.AddAll(lexeme, positions); positions != "" {
			shift = max(shift, positions.At(positions.Len()-1).Number())
		}
	}
	for v, i := vectorOf(second), 0; i < v.Len(); i++ {
		lexeme, positions := v.At(i)
		if positions == "" {
			b.Add(lexeme, 0)
		}
		for j := range positions.Len() {
			p := positions.At(j)
			b.Add(lexeme, tsearch.NewPosition(p.Number()+shift, p.Weight()))
		}
	}
	return newVector(b.Vector())
}

func filterWeights(a, letters value.Value) (value.Value, error) {
	var wanted tsearch.WeightSet
	for i := range value.ArrayLen(letters) {
		letter := value.ArrayElem(letters, i)
		weight, ok := tsearch.WeightNamed(byte(letter.Int()))
		switch {
		case letter.IsNull():
			return null, dberr.New(dberr.NullValueNotAllowed, "weight array may not contain nulls")
		case !ok:
			return null, errWeight(letter)
		}
		wanted |= 1 << weight
	}
	var b tsearch.VectorBuilder
	for v, i := vectorOf(a), 0; wanted != 0 && i < v.Len(); i++ {
		lexeme, positions := v.At(i)
		for j := range positions.Len() {
			if p := positions.At(j); wanted.Allows(p.Weight()) {
				b.Add(lexeme, p)
			}
		}
	}
	return newVector(b.Vector())
}

func deleteLexemes(c *fn.Ctx, a, lexemes value.Value) (value.Value, error) {
	if lexemes.Kind() == value.Array {
		if err := c.Room(value.ArrayLen(lexemes)); err != nil {
			return null, err
		}
	}
	deleted := lexemeSet(lexemes)
	var b tsearch.VectorBuilder
	for v, i := vectorOf(a), 0; i < v.Len(); i++ {
		if lexeme, positions := v.At(i); !deleted[lexeme] {
			b.AddAll(lexeme, positions)
		}
	}
	return newVector(b.Vector())
}

func vectorToArray(a value.Value) value.Value {
	v := vectorOf(a)
	lexemes := make([]value.Value, v.Len())
	for i := range lexemes {
		lexemes[i] = value.NewText(v.Lexeme(i))
	}
	return value.NewArray(textType, lexemes)
}

func arrayToVector(lexemes value.Value) (value.Value, error) {
	var b tsearch.VectorBuilder
	for i := range value.ArrayLen(lexemes) {
		switch lexeme := value.ArrayElem(lexemes, i); {
		case lexeme.IsNull():
			return null, dberr.New(dberr.NullValueNotAllowed, "lexeme array may not contain nulls")
		case lexeme.Str() == "":
			return null, dberr.New(dberr.ZeroLengthCharacterString, "lexeme array may not contain empty strings")
		default:
			b.Add(lexeme.Str(), 0)
		}
	}
	return newVector(b.Vector())
}

// rowsFunc adapts a function to fn.Rows.
type rowsFunc func(dst []value.Value) bool

func (f rowsFunc) Next(_ *fn.Ctx, dst []value.Value) (bool, error) { return f(dst), nil }

func unnest(_ *fn.Ctx, args []value.Value) (fn.Rows, error) {
	v, next := vectorOf(args[0]), 0
	return rowsFunc(func(dst []value.Value) bool {
		if next == v.Len() {
			return false
		}
		lexeme, positions := v.At(next)
		next++
		dst[0], dst[1], dst[2] = value.NewText(lexeme), null, null
		if positions != "" {
			numbers, weights := make([]value.Value, positions.Len()), make([]value.Value, positions.Len())
			for i := range numbers {
				p := positions.At(i)
				numbers[i], weights[i] = value.NewInt(value.Int2, int64(p.Number())), value.NewText(string(p.Weight().Letter()))
			}
			dst[1], dst[2] = value.NewArray(value.Of(value.Int2), numbers), value.NewArray(textType, weights)
		}
		return true
	}), nil
}
