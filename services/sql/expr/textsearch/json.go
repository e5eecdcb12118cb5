package textsearch

import (
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/fulltext"
	"nodedb.internal/services/sql/value"
)

// jsonPart is a set of classes of JSON tokens. Punctuation and null belong to no class.
type jsonPart uint8

const (
	jsonKey jsonPart = 1 << iota
	jsonString
	jsonNumber
	jsonBoolean
)

var jsonPartNames = map[string]jsonPart{
	"key": jsonKey, "string": jsonString, "numeric": jsonNumber, "boolean": jsonBoolean,
	"all": jsonKey | jsonString | jsonNumber | jsonBoolean,
}

const jsonBlanks = " \t\r\n"

// visitJSON calls visit for each token of a json or jsonb document, in the order of its text form.
// Keys and strings are passed without their quotes and escapes.
func visitJSON(c *fn.Ctx, document value.Value, visit func(part jsonPart, text string) error) error {
	for rest := strings.TrimLeft(c.Text(document), jsonBlanks); rest != ""; {
		part, length := jsonNumber, 1
		switch rest[0] {
		case '{', '}', '[', ']', ':', ',':
			part = 0
		case 'n':
			part, length = 0, len("null")
		case 't', 'f':
			part, length = jsonBoolean, strings.IndexByte(rest, 'e')+1
		case '"':
			for ; rest[length] != '"'; length++ {
				if rest[length] == '\\' {
					length++
				}
			}
			part, length = jsonString, length+1
		default:
			length = len(rest) - len(strings.TrimLeft(rest, "0123456789+-.eE"))
		}
		text := rest[:length]
		if rest = strings.TrimLeft(rest[length:], jsonBlanks); part == jsonString {
			decoded, err := value.ParseJSON(text)
			if err != nil {
				return err
			}
			if text = value.JSONRoot(decoded).Str(); strings.HasPrefix(rest, ":") {
				part = jsonKey
			}
		}
		if err := visit(part, text); err != nil {
			return err
		}
	}
	return nil
}

// jsonToVector analyzes the strings of a document, or the parts that the second argument names.
func jsonToVector(c *fn.Ctx, config *fulltext.Config, args []value.Value) (_ value.Value, err error) {
	wanted := jsonString
	if len(args) == 2 {
		if wanted, err = readJSONParts(value.JSONRoot(args[1])); err != nil {
			return null, err
		}
	}
	document := fulltext.NewDocument(config, interruptOf(c))
	err = visitJSON(c, args[0], func(part jsonPart, text string) error {
		if part&wanted != 0 {
			document.Add(text)
		}
		return document.Err()
	})
	if err != nil {
		return null, err
	}
	return newVector(document.Vector())
}

func readJSONParts(names value.Node) (parts jsonPart, err error) {
	switch names.Kind() {
	case value.NodeObject:
		return 0, dberr.New(dberr.InvalidParameterValue, "wrong flag type, only arrays and scalars are allowed")
	case value.NodeArray:
		for i := 0; i < names.Len() && err == nil; i++ {
			var part jsonPart
			part, err = readJSONPart(names.Elem(i))
			parts |= part
		}
		return parts, err
	}
	return readJSONPart(names)
}

func readJSONPart(name value.Node) (jsonPart, error) {
	const hint = `Possible values are: "string", "numeric", "boolean", "key", and "all".`
	if name.Kind() != value.NodeString {
		return 0, dberr.New(dberr.InvalidParameterValue, "flag array element is not a string").WithHint(hint)
	}
	part, ok := jsonPartNames[strings.ToLower(name.Str())]
	if !ok {
		return 0, dberr.New(dberr.InvalidParameterValue, "wrong flag in flag array: \"%s\"", name.Str()).WithHint(hint)
	}
	return part, nil
}

// mapJSONStrings returns the document with each string, but not the keys, replaced.
func mapJSONStrings(c *fn.Ctx, document value.Value, replace func(string) (string, error)) (value.Value, error) {
	var out []byte
	err := visitJSON(c, document, func(part jsonPart, text string) (err error) {
		if part == jsonString {
			if text, err = replace(text); err != nil {
				return err
			}
		}
		if part == jsonString || part == jsonKey {
			out = value.AppendJSONString(out, text)
			return c.Long(len(out))
		}
		out = append(out, text...)
		return nil
	})
	if err != nil || document.Kind() == value.JSON {
		return value.NewString(value.JSON, string(out)), err
	}
	return value.ParseJSONWithin(string(out), c.DecodeEnv(len(out)).Meter)
}
