package script

func tableLibrary() fields {
	return fields{
		"concat": tableConcat, "insert": tableInsert, "remove": tableRemove, "sort": tableSort, "maxn": tableMaxN,
		"foreach": tableForEach, "foreachi": tableForEachItem,
		"getn": func(c call) { c.push(integerValue(c.tableArg(0).length())) },
		"setn": func(c call) { c.fail("'setn' is obsolete") },
	}
}

func tableConcat(c call) {
	t, between := c.tableArg(0), ""
	if c.arg(1) != nil {
		between = c.stringArg(1)
	}
	var buf []byte
	for i, last := c.integerOr(2, 1), c.integerOr(3, t.length()); i <= last; i++ {
		s, ok := asString(t.at(i))
		if c.spendSteps(2); !ok {
			c.fail("invalid value (%s) at index %d in table for 'concat'", typeName(t.at(i)), i)
		}
		if buf = c.appendCharged(buf, s); i < last {
			buf = c.appendCharged(buf, between)
		}
	}
	c.push(string(buf))
}

func (c call) setItem(t *table, i int, v value) {
	c.spendSteps(1)
	c.rawSet(t, integerValue(i), v, 0)
}

func tableInsert(c call) {
	t := c.tableArg(0)
	end := t.length() + 1
	if len(c.args) == 2 {
		c.setItem(t, end, c.args[1])
		return
	}
	if len(c.args) != 3 {
		c.fail("wrong number of arguments to 'insert'")
	}
	at := c.integerArg(1)
	if at >= 1 && at < end {
		c.setItem(t, end, t.at(end-1))
		c.spendSteps(copy(t.array[at:end], t.array[at-1:]) >> 2)
	} else {
		for i := end; i > at; i-- {
			c.setItem(t, i, t.at(i-1))
		}
	}
	c.setItem(t, at, c.args[2])
}

func tableRemove(c call) {
	t := c.tableArg(0) // frozen tables have no array part
	end := t.length()
	if at := c.integerOr(1, end); at >= 1 && at <= end {
		c.push(t.array[at-1])
		c.spendSteps(copy(t.array[at-1:], t.array[at:end]) >> 2)
		t.array[end-1] = nil
	}
}

func tableSort(c call) {
	t, before := c.tableArg(0), c.arg(1)
	_, ok := before.(*function)
	c.checkArgType(ok || before == nil, 1, "function")
	// Sort a copy, because the comparison function may modify the table.
	n := t.length()
	sorted := c.newTable(n)
	items := append(sorted.array, t.array[:n]...)
	sorted.array = items
	c.push(sorted)
	sorter{c, items, before}.sort(0, n-1)
	copy(t.array, items)
	c.stack = c.stack[:len(c.stack)-1]
}

// sorter implements the quicksort of Lua 5.1 (Sedgewick, Algorithms in Modula-3), so that equal
// items end up in the same order as in Redis.
type sorter struct {
	call
	items  []value
	before value // a function, or nil
}

// at returns nil for an index out of range, which an inconsistent comparison function can produce.
func (s sorter) at(i int) value {
	if i < 0 || i >= len(s.items) {
		return nil
	}
	return s.items[i]
}

func (s sorter) precedes(i, j int) bool {
	if s.spendSteps(2); s.before == nil {
		return s.less(s.at(i), s.at(j), false, 0)
	}
	return truthy(s.callForValue(0, s.before, s.at(i), s.at(j)))
}

func (s sorter) swap(i, j int) { s.items[i], s.items[j] = s.items[j], s.items[i] }

// sort orders the items from low to high, both included.
func (s sorter) sort(low, high int) {
	for low < high {
		if s.precedes(high, low) {
			s.swap(low, high)
		}
		if high-low == 1 {
			return
		}
		middle := (low + high) / 2
		if s.precedes(middle, low) {
			s.swap(middle, low)
		} else if s.precedes(high, middle) {
			s.swap(middle, high)
		}
		if high-low == 2 {
			return
		}
		s.swap(middle, high-1)
		if i := s.partition(low, high); i-low < high-i {
			s.sort(low, i-1)
			low = i + 1
		} else {
			s.sort(i+1, high)
			high = i - 1
		}
	}
}

// partition moves the pivot, the second-to-last item, to its final position and returns that
// position.
func (s sorter) partition(low, high int) int {
	const errOrder = "invalid order function for sorting"
	pivot := high - 1
	for i, j := low, pivot; ; s.swap(i, j) {
		for i++; s.precedes(i, pivot); i++ {
			if i > high {
				s.fail(errOrder)
			}
		}
		for j--; s.precedes(pivot, j); j-- {
			if j < low {
				s.fail(errOrder)
			}
		}
		if j < i && i >= len(s.items) {
			s.fail(errOrder)
		} else if j < i {
			s.swap(pivot, i)
			return i
		}
	}
}

func tableMaxN(c call) {
	most := 0.0
	for key := range c.pairs(c.tableArg(0)) {
		if f, ok := key.(float64); ok {
			most = max(most, f)
		}
	}
	c.push(most)
}

func tableForEach(c call) {
	for key, v := range c.pairs(c.tableArg(0)) {
		if result := c.callForValue(0, c.requiredArg(1), key, v); result != nil {
			c.push(result)
			return
		}
	}
}

func tableForEachItem(c call) {
	t := c.tableArg(0)
	for i := range t.length() {
		if result := c.callForValue(0, c.requiredArg(1), integerValue(i+1), t.at(i+1)); result != nil {
			c.push(result)
			return
		}
	}
}
