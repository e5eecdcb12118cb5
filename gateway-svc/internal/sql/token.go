package sql

// kind is the kind of a token. It is the character itself for a single-character token, one of the
// constants below, or a keyword.
type kind uint16

const (
	tEOF kind = iota + 256
	tError
	tIdent
	tInt
	tNumeric
	tString
	tBit
	tHex
	tParam
	tOp            // any other operator
	tTypecast      // ::
	tDotDot        // ..
	tColonEquals   // :=
	tEqualsGreater // =>
	tLessEquals
	tGreaterEquals
	tNotEquals
	firstKeyword
)

// token is one token, which covers the bytes [start, end) of the text.
type token struct {
	kind       kind
	quoted     bool // for tIdent: it was in double quotes
	start, end int32
	num        int32  // the value of a tInt, or the number of a tParam
	str        string // the case-folded name, unescaped string, digits or operator
}

func (k kind) isKeyword() bool { return k >= firstKeyword }

func (k kind) class() keywordClass { return keywords[k-firstKeyword].class }

// isColID reports whether the token may name a column or a table.
func (k kind) isColID() bool {
	return k == tIdent || k.isKeyword() && k.class() <= colName
}

// isTypeFunc reports whether the token may name a type or a function.
func (k kind) isTypeFunc() bool {
	return k == tIdent || k.isKeyword() && (k.class() == unreserved || k.class() == typeFunc)
}

// isNonReserved reports whether the token is a NonReservedWord in PostgreSQL's grammar.
func (k kind) isNonReserved() bool {
	return k == tIdent || k.isKeyword() && k.class() != reserved
}

// isLabel reports whether the token may be a column label after AS.
func (k kind) isLabel() bool { return k == tIdent || k.isKeyword() }

// isBareLabel reports whether the token may be a column label without AS.
func (k kind) isBareLabel() bool {
	return k == tIdent || k.isKeyword() && keywords[k-firstKeyword].bare
}
