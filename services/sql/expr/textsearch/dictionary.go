package textsearch

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/fulltext"
	"nodedb.internal/services/sql/fulltext/token"
	"nodedb.internal/services/sql/fulltext/unaccent"
	"nodedb.internal/services/sql/value"
)

// parserOID returns the OID of the parser that a name or an OID stands for.
func parserOID(parser value.Value) (uint32, error) {
	for _, p := range fulltext.Parsers {
		if parser.Kind() == value.OID && parser.Int() == int64(p.OID) || fulltext.CatalogName(parser.Str()) == p.Name {
			return p.OID, nil
		}
	}
	return 0, dberr.New(dberr.UndefinedObject, "text search parser \"%s\" does not exist", value.TextOf(parser, nil))
}

func tokenTypes(_ *fn.Ctx, args []value.Value) (fn.Rows, error) {
	id := 0
	_, err := parserOID(args[0])
	return rowsFunc(func(dst []value.Value) bool {
		if id++; id >= len(token.Types) {
			return false
		}
		dst[0], dst[1], dst[2] = fn.Int4(id), value.NewText(token.Types[id].Alias), value.NewText(token.Types[id].Description)
		return true
	}), err
}

func parse(_ *fn.Ctx, args []value.Value) (fn.Rows, error) {
	oid, err := parserOID(args[0])
	text := args[1].Str()
	var tokens fulltext.Tokenizer
	tokens.Reset(oid, text)
	return rowsFunc(func(dst []value.Value) bool {
		t, more := tokens.Next()
		dst[0], dst[1] = fn.Int4(int(t.Type)), value.NewText(text[t.Start:t.End])
		return more
	}), err
}

// lexemeArray returns what a dictionary makes of a word: one lexeme, or none for a stop word.
func lexemeArray(d *fulltext.Dictionary, word string) value.Value {
	if lexeme := d.Lexeme(word); lexeme != "" {
		return value.NewArray(textType, []value.Value{value.NewText(lexeme)})
	}
	return value.NewArray(textType, nil)
}

func lexize(dictionary, word value.Value) (value.Value, error) {
	if dictionary.Int() == UnaccentOID {
		if plain, changed := unaccent.Remove(word.Str()); changed {
			return value.NewArray(textType, []value.Value{value.NewText(plain)}), nil
		}
		return null, nil
	}
	d, err := fulltext.DictionaryByOID(uint32(dictionary.Int()))
	if err != nil {
		return null, err
	}
	return lexemeArray(d, word.Str()), nil
}

func debug(c *fn.Ctx, args []value.Value) (_ fn.Rows, err error) {
	var config *fulltext.Config
	if len(args) == 2 {
		config, err = fulltext.ConfigByOID(uint32(args[0].Int()))
	} else {
		config, err = defaultConfig(c)
	}
	if err != nil {
		return nil, err
	}
	text, dictionaryType := args[len(args)-1].Str(), value.Of(value.Regdictionary)
	var tokens fulltext.Tokenizer
	tokens.Reset(config.ParserOID, text)
	return rowsFunc(func(dst []value.Value) bool {
		t, more := tokens.Next()
		if !more {
			return false
		}
		word := text[t.Start:t.End]
		dst[0], dst[1], dst[2] = value.NewText(token.Types[t.Type].Alias), value.NewText(token.Types[t.Type].Description), value.NewText(word)
		dst[3], dst[4], dst[5] = value.NewArray(dictionaryType, nil), null, null
		if d := config.Dictionary(t.Type); d != nil {
			dst[4] = value.NewInt(value.Regdictionary, int64(d.OID))
			dst[3], dst[5] = value.NewArray(dictionaryType, dst[4:5]), lexemeArray(d, word)
		}
		return true
	}), nil
}

func removeAccents(c *fn.Ctx, text value.Value) (value.Value, error) {
	plain, _ := unaccent.Remove(text.Str())
	return value.NewText(plain), c.Long(len(plain))
}

// applyDictionary returns the text's lexeme, or the text itself if the dictionary has none for it.
func applyDictionary(c *fn.Ctx, dictionary, text value.Value) (value.Value, error) {
	if dictionary.Int() == UnaccentOID {
		return removeAccents(c, text)
	}
	lexemes, err := lexize(dictionary, text)
	if err != nil || value.ArrayLen(lexemes) == 0 {
		return text, err
	}
	return value.ArrayElem(lexemes, 0), nil
}
