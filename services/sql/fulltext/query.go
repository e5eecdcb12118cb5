package fulltext

import (
	"strings"
	"unicode/utf8"

	"nodedb.internal/services/sql/fulltext/token"
	"nodedb.internal/services/sql/value/tsearch"
)

// maxQueryText is the length in bytes of the longest text that is turned into a query.
const maxQueryText = 4 << 20

// queryBuilder builds the tree of a query from text. A term with an empty lexeme stands for stop
// words until finish removes it.
type queryBuilder struct {
	config *Config
	nodes  int
}

// ToQuery parses a query in the syntax of tsquery and analyzes its terms, as to_tsquery does.
func ToQuery(c *Config, text string) (tsearch.Query, error) {
	if len(text) > maxQueryText {
		return "", tsearch.ErrQueryTooLarge()
	}
	b := queryBuilder{config: c}
	root, err := tsearch.ParseTree(text, func(term *tsearch.Node) (*tsearch.Node, error) {
		return b.analyze(*term, tsearch.Phrase), nil
	})
	if err != nil {
		return "", err
	}
	return b.finish(root)
}

// PlainQuery returns the query for all words of text, as plainto_tsquery does.
func PlainQuery(c *Config, text string) (tsearch.Query, error) {
	return joinWords(c, text, tsearch.And)
}

// PhraseQuery returns the query for the words of text in their order, as phraseto_tsquery does.
func PhraseQuery(c *Config, text string) (tsearch.Query, error) {
	return joinWords(c, text, tsearch.Phrase)
}

func joinWords(c *Config, text string, op tsearch.Op) (tsearch.Query, error) {
	if len(text) > maxQueryText {
		return "", tsearch.ErrQueryTooLarge()
	}
	b := queryBuilder{config: c}
	return b.finish(b.analyze(tsearch.Node{Lexeme: text}, op))
}

// WebQuery parses the syntax of web search engines, as websearch_to_tsquery does: words, "phrases",
// OR and -. No text is a syntax error.
func WebQuery(c *Config, text string) (tsearch.Query, error) {
	if len(text) > maxQueryText {
		return "", tsearch.ErrQueryTooLarge()
	}
	b := queryBuilder{config: c}
	var alternatives, required *tsearch.Node
	for more := true; more && !b.isFull(); {
		var operand *tsearch.Node
		operand, text = b.readWebOperand(text)
		required = b.join(tsearch.And, required, operand)
		text = strings.TrimLeftFunc(text, isWebSeparator)
		if more = text != ""; !more || startsWithOr(text) {
			alternatives, required = b.join(tsearch.Or, alternatives, required), nil
			text = text[min(len("or"), len(text)):]
		}
	}
	return b.finish(alternatives)
}

func isWebSeparator(r rune) bool {
	return tsearch.IsSpace(r) || strings.ContainsRune(tsearch.OperatorBytes, r)
}

// startsWithOr reports whether text starts with the word OR, and something follows that word.
func startsWithOr(text string) bool {
	if len(text) < 3 || !strings.EqualFold(text[:2], "or") {
		return false
	}
	r, size := utf8.DecodeRuneInString(text[2:])
	return r != '-' && r != '_' && !token.IsAlphanumeric(r) && strings.TrimLeftFunc(text[2+size:], tsearch.IsSpace) != ""
}

// readWebOperand reads a word or a quoted phrase, with the minus signs before it.
func (b *queryBuilder) readWebOperand(text string) (operand *tsearch.Node, rest string) {
	rest = strings.TrimLeftFunc(text, func(r rune) bool { return r == '-' || isWebSeparator(r) })
	negations := strings.Count(text[:len(text)-len(rest)], "-")
	var words string
	if quoted, ok := strings.CutPrefix(rest, `"`); ok {
		words, rest, _ = strings.Cut(quoted, `"`)
	} else {
		length := len(rest)
		for i, r := range rest {
			if r == '"' || r == ':' && i > 0 || isWebSeparator(r) {
				length = i
				break
			}
		}
		words, rest = rest[:length], rest[length:]
	}
	operand = b.analyze(tsearch.Node{Lexeme: words}, tsearch.Phrase)
	for ; negations > 0 && !b.isFull(); negations-- {
		operand = b.add(tsearch.Node{Op: tsearch.Not, Right: operand})
	}
	return operand, rest
}

func (b *queryBuilder) isFull() bool { return b.nodes > 2*tsearch.MaxItems }

func (b *queryBuilder) add(n tsearch.Node) *tsearch.Node {
	b.nodes++
	return &n
}

// join combines two trees. It returns right alone if left is nil.
func (b *queryBuilder) join(op tsearch.Op, left, right *tsearch.Node) *tsearch.Node {
	if left == nil {
		return right
	}
	return b.add(tsearch.Node{Op: op, Left: left, Right: right})
}

// analyze returns the lexemes of a term's text, joined by op. Each has the term's weights and prefix
// flag.
func (b *queryBuilder) analyze(term tsearch.Node, op tsearch.Op) (root *tsearch.Node) {
	var a Analyzer
	previous := 0
	for a.Reset(b.config, term.Lexeme); !b.isFull() && a.Next(); previous = a.Position {
		term.Lexeme = a.Lexeme
		if root = b.join(op, root, b.add(term)); root.Op == tsearch.Phrase {
			root.Distance = a.Position - previous
		}
	}
	if root == nil {
		return b.add(tsearch.Node{})
	}
	return root
}

func (b *queryBuilder) finish(root *tsearch.Node) (tsearch.Query, error) {
	if b.isFull() {
		return "", tsearch.ErrQueryTooLarge()
	}
	if root != nil {
		root, _, _ = removeStopWords(root)
	}
	return tsearch.PackQuery(root)
}

// removeStopWords returns a tree without its stop words, or nil if nothing else remains. It also
// returns how many positions were removed before and after the tree, which an enclosing phrase adds
// to its distance. For a nil tree, both numbers are its former width.
func removeStopWords(n *tsearch.Node) (_ *tsearch.Node, before, after int) {
	switch n.Op {
	case tsearch.Term:
		if n.Lexeme == "" {
			return nil, 0, 0
		}
		return n, 0, 0
	case tsearch.Not:
		if n.Right, before, after = removeStopWords(n.Right); n.Right == nil {
			n = nil
		}
		return n, before, after
	}
	left, beforeLeft, afterLeft := removeStopWords(n.Left)
	right, beforeRight, afterRight := removeStopWords(n.Right)
	n.Left, n.Right = left, right
	gap := afterLeft + n.Distance + beforeRight
	switch phrase := n.Op == tsearch.Phrase; {
	case phrase && left == nil && right == nil:
		return nil, gap, gap
	case phrase && left == nil:
		return right, gap, afterRight
	case phrase && right == nil:
		return left, beforeLeft, gap
	case phrase:
		n.Distance = gap
		return n, beforeLeft, afterRight
	case left == nil && right == nil:
		return nil, max(beforeLeft, beforeRight), max(beforeLeft, beforeRight)
	case left == nil:
		return right, beforeRight, afterRight
	case right == nil:
		return left, beforeLeft, afterLeft
	}
	return n, 0, 0
}

// Indexable returns the part of a tree that every matching document satisfies by containing terms,
// as querytree does. It returns nil if there is none. It changes the tree.
func Indexable(n *tsearch.Node) *tsearch.Node {
	switch n.Op {
	case tsearch.Term:
		return n
	case tsearch.Not:
		return nil
	}
	switch n.Left, n.Right = Indexable(n.Left), Indexable(n.Right); {
	case n.Left != nil && n.Right != nil:
		return n
	case n.Op == tsearch.Or:
		return nil
	case n.Left != nil:
		return n.Left
	}
	return n.Right
}
