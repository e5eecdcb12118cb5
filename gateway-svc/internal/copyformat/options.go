package copyformat

import (
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/charset"
)

// Format is a COPY data format.
type Format uint8

const (
	Text Format = iota
	CSV
	Binary
)

// Options holds the options of a COPY statement.
type Options struct {
	Format        Format
	Delimiter     byte
	Null          string
	Quote, Escape byte
	Header        bool
	// HeaderMatch requires the names in the header to match the columns.
	HeaderMatch bool
	// ForceQuote, ForceNotNull and ForceNull list the columns that these options name. ForceQuoteAll
	// is set for FORCE_QUOTE *.
	ForceQuote, ForceNotNull, ForceNull []string
	ForceQuoteAll                       bool
	// Charset is the encoding of the data. If it is nil, Complete sets it to the client's encoding.
	Charset *charset.Charset

	given map[string]bool
}

// Set applies an option. val is its value if given is true, list is its column list, and star is
// true for *.
func (o *Options) Set(name, val string, given bool, list []string, star bool) error {
	if o.given == nil {
		o.given = map[string]bool{}
	}
	if o.given[name] {
		return dberr.New(dberr.SyntaxError, "conflicting or redundant options")
	}
	o.given[name] = true
	one := func(dst *byte) error {
		if len(val) != 1 {
			return dberr.New(dberr.FeatureNotSupported, "COPY %s must be a single one-byte character", name)
		}
		*dst = val[0]
		return nil
	}
	switch name {
	case "format":
		switch val {
		case "text":
			o.Format = Text
		case "csv":
			o.Format = CSV
		case "binary":
			o.Format = Binary
		default:
			return dberr.New(dberr.InvalidParameterValue, "COPY format \"%s\" not recognized", val)
		}
	case "delimiter":
		return one(&o.Delimiter)
	case "null":
		o.Null = val
	case "quote":
		return one(&o.Quote)
	case "escape":
		return one(&o.Escape)
	case "header":
		switch strings.ToLower(val) {
		case "", "true", "on", "1":
			o.Header = !given || val != ""
		case "false", "off", "0":
		case "match":
			o.Header, o.HeaderMatch = true, true
		default:
			return dberr.New(dberr.SyntaxError, "header requires a Boolean value or \"match\"")
		}
	case "force_quote":
		o.ForceQuote, o.ForceQuoteAll = list, star
	case "force_not_null":
		o.ForceNotNull = list
	case "force_null":
		o.ForceNull = list
	case "encoding":
		var err error
		if o.Charset, err = charset.Lookup(val); err == nil && o.Charset == nil {
			err = dberr.New(dberr.InvalidParameterValue, "argument to option \"encoding\" must be a valid encoding name")
		}
		return err
	case "freeze": // Ignored, because committed rows are always visible to all sessions.
	default:
		return dberr.New(dberr.SyntaxError, "option \"%s\" not recognized", name)
	}
	return nil
}

// Complete fills in the defaults and rejects conflicting options. in is true for COPY FROM, and
// client is the client's encoding.
func (o *Options) Complete(in bool, client *charset.Charset) error {
	csv := o.Format == CSV
	if o.Charset == nil {
		o.Charset = client
	}
	if o.Format == Binary {
		switch {
		case o.given["delimiter"]:
			return dberr.New(dberr.SyntaxError, "cannot specify DELIMITER in BINARY mode")
		case o.given["null"]:
			return dberr.New(dberr.SyntaxError, "cannot specify NULL in BINARY mode")
		case o.Header:
			return dberr.New(dberr.FeatureNotSupported, "cannot specify HEADER in BINARY mode")
		}
	}
	if !o.given["delimiter"] {
		if o.Delimiter = '\t'; csv {
			o.Delimiter = ','
		}
	}
	if !o.given["null"] && !csv {
		o.Null = `\N`
	}
	if !o.given["quote"] {
		o.Quote = '"'
	}
	if !o.given["escape"] {
		o.Escape = o.Quote
	}
	switch {
	case o.Delimiter == '\n' || o.Delimiter == '\r':
		return dberr.New(dberr.InvalidParameterValue, "COPY delimiter cannot be newline or carriage return")
	case strings.ContainsAny(o.Null, "\r\n"):
		return dberr.New(dberr.InvalidParameterValue, "COPY null representation cannot use newline or carriage return")
	case !csv && strings.IndexByte(`\.abcdefghijklmnopqrstuvwxyz0123456789`, o.Delimiter) >= 0:
		return dberr.New(dberr.InvalidParameterValue, "COPY delimiter cannot be \"%c\"", o.Delimiter)
	case !csv && o.given["quote"]:
		return dberr.New(dberr.FeatureNotSupported, "COPY quote available only in CSV mode")
	case csv && o.Delimiter == o.Quote:
		return dberr.New(dberr.InvalidParameterValue, "COPY delimiter and quote must be different")
	case !csv && o.given["escape"]:
		return dberr.New(dberr.FeatureNotSupported, "COPY escape available only in CSV mode")
	case (o.ForceQuote != nil || o.ForceQuoteAll) && !csv:
		return dberr.New(dberr.FeatureNotSupported, "COPY force quote available only in CSV mode")
	case (o.ForceQuote != nil || o.ForceQuoteAll) && in:
		return dberr.New(dberr.FeatureNotSupported, "COPY force quote only available using COPY TO")
	case o.ForceNotNull != nil && !csv:
		return dberr.New(dberr.FeatureNotSupported, "COPY force not null available only in CSV mode")
	case o.ForceNotNull != nil && !in:
		return dberr.New(dberr.FeatureNotSupported, "COPY force not null only available using COPY FROM")
	case o.ForceNull != nil && !csv:
		return dberr.New(dberr.FeatureNotSupported, "COPY force null available only in CSV mode")
	case o.ForceNull != nil && !in:
		return dberr.New(dberr.FeatureNotSupported, "COPY force null only available using COPY FROM")
	case strings.IndexByte(o.Null, o.Delimiter) >= 0 && o.Format != Binary:
		return dberr.New(dberr.FeatureNotSupported, "COPY delimiter must not appear in the NULL specification")
	case csv && strings.IndexByte(o.Null, o.Quote) >= 0:
		return dberr.New(dberr.FeatureNotSupported, "CSV quote character must not appear in the NULL specification")
	case o.HeaderMatch && !in:
		return dberr.New(dberr.FeatureNotSupported, "cannot use \"match\" with HEADER in COPY TO")
	}
	return nil
}
