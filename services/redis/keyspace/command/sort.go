package command

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/object"
)

func init() {
	registerCommands("generic", []Spec{
		{Name: "sort", Arity: -2, Does: Reads | Grows | Removes | Signals, Keys: KeySpec{First: 1, Last: 1, Step: 1, More: sortTarget}, Run: sortKey,
			Summary: "Sorts a list, set or sorted set, and returns or stores the result."},
		{Name: "sort_ro", Arity: -2, Does: Reads, Keys: oneKey, Run: sortKey, Summary: "Read-only variant of SORT."},
	})
}

// maxSortWork limits the keys that patterns generate and the values that are stored. Each counts as
// its length plus sortStep.
const (
	maxSortWork = 1 << 30
	sortStep    = 64
)

var errLongSort = Undone(fmt.Sprintf("ERR SORT would handle more than %d MiB of keys and values, so nothing was done: request less data", maxSortWork>>20))

// sorting is the state of a running SORT.
type sorting struct {
	descending, alpha, unsorted bool
	offset, count               int64
	by                          *sortPattern
	gets                        []sortPattern
	store                       int // argument index of the destination, or 0

	key  []byte // buffer for keys generated from patterns
	work int
}

// sortPattern is a BY or GET pattern. It names the key that consists of the element between a
// prefix and a suffix.
type sortPattern struct {
	self, starred bool
	before, after []byte
	field         []byte // the hash field; nil if the key is a string
}

type sortElement struct {
	value string
	// The sort key is a number or, with ALPHA, a text, which may be missing.
	number  float64
	text    string
	hasText bool
}

// sortTarget implements KeySpec.More. The keys that patterns generate are not known in advance.
func sortTarget(args [][]byte) (target [][]byte) {
	for i := 2; i+1 < len(args); i++ {
		switch {
		case Is(args[i], "limit"):
			i += 2
		case Is(args[i], "by"), Is(args[i], "get"):
			i++
		case Is(args[i], "store"):
			i++
			target = args[i : i+1]
		}
	}
	return target
}

func newSortPattern(text []byte) (p sortPattern) {
	p.self = string(text) == "#"
	p.before, p.after, p.starred = bytes.Cut(text, []byte("*"))
	if after, field, _ := bytes.Cut(p.after, []byte("->")); len(field) > 0 {
		p.after, p.field = after, field
	}
	return p
}

func (s *sorting) parseOptions(c *Call) (ok bool) {
	s.count = -1
	for i := 2; i < len(c.Args); i++ {
		switch word, more := c.Args[i], len(c.Args)-i-1; {
		case Is(word, "asc"), Is(word, "desc"):
			s.descending = Is(word, "desc")
		case Is(word, "alpha"):
			s.alpha = true
		case Is(word, "limit") && more >= 2:
			if s.offset, s.count, ok = c.twoIntegers(i + 1); !ok {
				return false
			}
			i += 2
		case Is(word, "store") && more >= 1 && c.spec.Does&Writes != 0:
			i++
			s.store = i
		case Is(word, "by") && more >= 1:
			i++
			by := newSortPattern(c.Args[i])
			s.by, s.unsorted = &by, s.unsorted || !by.starred
		case Is(word, "get") && more >= 1:
			i++
			s.gets = append(s.gets, newSortPattern(c.Args[i]))
		default:
			c.Error(errSyntax)
			return false
		}
	}
	return true
}

// spendBytes accounts for a key or value, and reports whether the command may continue.
func (s *sorting) spendBytes(c *Call, bytes int) bool {
	if s.work += sortStep + bytes; s.work > maxSortWork {
		c.stopped = errLongSort
	}
	return c.spendSteps(sortStep+bytes) && !c.Stopped()
}

// lookupPattern returns the value that a pattern selects for an element.
func (s *sorting) lookupPattern(c *Call, p *sortPattern, element string) (value string, found bool) {
	length := len(p.before) + len(element) + len(p.after)
	if !s.spendBytes(c, length+len(p.field)) || !p.starred || length > keyspace.MaxKey {
		return element, p.self
	}
	s.key = append(append(append(s.key[:0], p.before...), element...), p.after...)
	o := c.getForRead(s.key)
	if o == nil {
		return "", false
	}
	if h, is := o.Items.(*object.Hash); is && p.field != nil {
		value, found = h.Get(p.field)
	} else if o.Items == nil && p.field == nil {
		value, found = string(o.Bytes), true
	}
	return value, s.spendBytes(c, len(value)) && found
}

// sortElements returns the elements of an object in its natural order.
func (c *Call) sortElements(o *object.Object) (elements []sortElement, ok bool) {
	if o == nil {
		return nil, true
	}
	add := func(value string) bool {
		elements = append(elements, sortElement{value: value})
		return c.spendOnElement(len(value))
	}
	switch items := o.Items.(type) {
	case *object.List:
		for _, v := range items.Values(object.Left, 0) {
			if !add(v) {
				return nil, false
			}
		}
	case *object.Set:
		for member := range items.Each {
			if !add(string(member)) {
				return nil, false
			}
		}
	case *object.ZSet:
		for s := range items.Range(0, items.Len(), false) {
			if !add(s.Member) {
				return nil, false
			}
		}
	default:
		c.Error(errWrongType)
		return nil, false
	}
	return elements, true
}

// computeSortKey computes the sort key of an element. It returns false for an invalid number.
func (s *sorting) computeSortKey(c *Call, e *sortElement) bool {
	text, found := e.value, true
	if s.by != nil {
		text, found = s.lookupPattern(c, s.by, e.value)
	}
	if !found {
		return true
	}
	// As in Redis, the text ends at a zero byte, except for ALPHA with STORE.
	if !s.alpha || s.store == 0 {
		text, _, _ = strings.Cut(text, "\x00")
	}
	if s.alpha {
		e.text, e.hasText = text, true
	} else if text != "" {
		e.number, found = parseFloat([]byte(strings.TrimLeft(text, " \t\n\v\f\r")))
	}
	return found
}

func (s *sorting) compare(a, b sortElement) int {
	if s.descending {
		a, b = b, a
	}
	switch {
	case !s.alpha:
		return cmp.Or(cmp.Compare(a.number, b.number), strings.Compare(a.value, b.value))
	case a.hasText == b.hasText:
		return strings.Compare(a.text, b.text)
	case a.hasText:
		return 1
	}
	return -1
}

// sortAndLimit sorts the elements, and returns those within LIMIT.
func (s *sorting) sortAndLimit(c *Call, elements []sortElement) (part []sortElement, ok bool) {
	if !s.unsorted {
		for i := range elements {
			if !c.spendOnElement(len(elements[i].value)) {
				return nil, false
			} else if !s.computeSortKey(c, &elements[i]) {
				c.Error("ERR One or more scores can't be converted into double")
				return nil, false
			}
		}
		sortPaced(c, elements, func(e sortElement) int { return max(len(e.value), len(e.text)) }, s.compare)
	} else if s.descending {
		slices.Reverse(elements)
	}
	part = elements[min(max(s.offset, 0), int64(len(elements))):]
	if s.count >= 0 && s.count < int64(len(part)) {
		part = part[:s.count]
	}
	return part, true
}

// eachResult yields the values of the GET patterns for each element.
func (s *sorting) eachResult(c *Call, elements []sortElement, yield func(value string, found bool)) {
	for _, e := range elements {
		for i := range s.gets {
			value, found := s.lookupPattern(c, &s.gets[i], e.value)
			if c.Stopped() {
				return
			}
			if !found {
				value = ""
			}
			yield(value, found)
		}
	}
}

func sortKey(c *Call) {
	var s sorting
	if !s.parseOptions(c) {
		return
	}
	o := c.getForRead(c.Args[1])
	elements, ok := c.sortElements(o)
	if !ok {
		return
	}
	// A set has no order, so it is sorted anyway if the result is stored, or is used in a script or
	// EXEC.
	if s.unsorted && o != nil && o.Kind() == object.KindSet {
		if s.store != 0 || c.atOnce {
			s.unsorted, s.alpha, s.by = false, true, nil
		} else {
			s.descending = false
		}
	}
	if elements, ok = s.sortAndLimit(c, elements); !ok {
		return
	}
	if s.gets == nil {
		s.gets = []sortPattern{{self: true}}
	}
	if s.store != 0 {
		s.storeResult(c, elements)
		return
	}
	c.Array(len(elements) * len(s.gets))
	s.eachResult(c, elements, func(value string, found bool) {
		if found {
			c.String(value)
		} else {
			c.Null()
		}
	})
}

// storeResult implements the STORE option.
func (s *sorting) storeResult(c *Call, elements []sortElement) {
	key, l := c.Args[s.store], new(object.List)
	s.eachResult(c, elements, func(value string, _ bool) { l.Push(object.Right, []byte(value)) })
	if c.Count(l.Len()); l.Empty() {
		c.deleteKey(key)
		return
	}
	c.DB.Put(key, object.Object{Items: l})
	c.DB.Notify(keyspace.ListEvents, "sortstore", key)
}
