package fulltext

import (
	"slices"
	"strconv"
	"strings"

	"nodedb.internal/services/base/dberr"
)

// HeadlineOptions holds the options of ts_headline.
type HeadlineOptions struct {
	MinWords, MaxWords, ShortWord, MaxFragments int
	StartSel, StopSel, FragmentDelimiter        string
	HighlightAll                                bool
}

const optionBlanks = " \t\n\v\f\r"

// ParseHeadlineOptions parses a list such as `MaxWords=10, StartSel="<em class=hit>"`. Options that
// it does not name get their defaults.
func ParseHeadlineOptions(list string) (HeadlineOptions, error) {
	o := HeadlineOptions{MinWords: 15, MaxWords: 35, ShortWord: 3, StartSel: "<b>", StopSel: "</b>", FragmentDelimiter: " ... "}
	for rest := strings.TrimLeft(list, optionBlanks+","); rest != ""; rest = strings.TrimLeft(rest, optionBlanks+",") {
		var name, text string
		var ok bool
		if name, rest, ok = cutOptionWord(rest, `"`, "="); ok {
			rest, ok = strings.CutPrefix(strings.TrimLeft(rest, optionBlanks), "=")
		}
		if ok {
			text, rest, ok = cutOptionWord(strings.TrimLeft(rest, optionBlanks), `"'`, ",")
		}
		if !ok {
			return o, dberr.New(dberr.SyntaxError, "invalid parameter list format: \"%s\"", list)
		}
		if err := o.set(name, text); err != nil {
			return o, err
		}
	}
	return o, o.check()
}

// cutOptionWord cuts a word from the start of s. The word is enclosed in one of quotes, or ends
// before a blank or the delimiter.
func cutOptionWord(s, quotes, delimiter string) (word, rest string, ok bool) {
	if strings.HasPrefix(s, "E'") && strings.Contains(quotes, "'") {
		s = s[1:]
	}
	if s == "" {
		return "", "", false
	}
	quote := s[0]
	if strings.IndexByte(quotes, quote) < 0 {
		if length := strings.IndexAny(s[1:], optionBlanks+delimiter); length >= 0 {
			return s[:length+1], s[length+1:], true
		}
		return s, "", true
	}
	var out []byte
	for i := 1; i < len(s); i++ {
		switch c := s[i]; {
		case i+1 < len(s) && s[i+1] == c && (c == quote || c == '\\' && quote == '\''):
			i++
		case c == quote:
			return string(out), s[i+1:], true
		}
		out = append(out, s[i])
	}
	return "", "", false
}

func (o *HeadlineOptions) set(name, text string) (err error) {
	switch strings.ToLower(name) {
	case "minwords":
		o.MinWords, err = parseOptionNumber(text)
	case "maxwords":
		o.MaxWords, err = parseOptionNumber(text)
	case "shortword":
		o.ShortWord, err = parseOptionNumber(text)
	case "maxfragments":
		o.MaxFragments, err = parseOptionNumber(text)
	case "startsel":
		o.StartSel = text
	case "stopsel":
		o.StopSel = text
	case "fragmentdelimiter":
		o.FragmentDelimiter = text
	case "highlightall":
		o.HighlightAll = slices.Contains([]string{"1", "on", "true", "t", "y", "yes"}, strings.ToLower(text))
	default:
		return dberr.New(dberr.InvalidParameterValue, "unrecognized headline parameter: \"%s\"", name)
	}
	return err
}

func parseOptionNumber(text string) (int, error) {
	n, err := strconv.ParseInt(strings.Trim(text, optionBlanks), 10, 32)
	switch {
	case err != nil && n != 0:
		return 0, dberr.New(dberr.NumericValueOutOfRange, "value \"%s\" is out of range for type integer", text)
	case err != nil:
		return 0, dberr.New(dberr.InvalidTextRepresentation, "invalid input syntax for type integer: \"%s\"", text)
	}
	return int(n), nil
}

func (o *HeadlineOptions) check() error {
	const maxMarker = 1<<15 - 1
	switch {
	case max(len(o.StartSel), len(o.StopSel), len(o.FragmentDelimiter)) > maxMarker:
		return dberr.New(dberr.InvalidParameterValue, "StartSel, StopSel and FragmentDelimiter can have at most %d bytes", maxMarker)
	case o.HighlightAll:
	case o.MinWords >= o.MaxWords:
		return dberr.New(dberr.InvalidParameterValue, "MinWords should be less than MaxWords")
	case o.MinWords <= 0:
		return dberr.New(dberr.InvalidParameterValue, "MinWords should be positive")
	case o.ShortWord < 0:
		return dberr.New(dberr.InvalidParameterValue, "ShortWord should be >= 0")
	case o.MaxFragments < 0:
		return dberr.New(dberr.InvalidParameterValue, "MaxFragments should be >= 0")
	}
	return nil
}
