package script

import "sort"

func tableLibrary() fields {
	return fields{
		"concat": tableConcat, "insert": tableInsert, "remove": tableRemove, "sort": tableSort, "maxn": tableMaxN,
		"foreach": tableForEach, "foreachi": tableForEachItem,
		"getn": func(c call) { c.push(integer(c.table(0).length())) },
		"setn": func(c call) { c.fail("'setn' is obsolete") },
	}
}

func tableConcat(c call) {
	t, between := c.table(0), ""
	if c.arg(1) != nil {
		between = c.text(1)
	}
	var buf []byte
	for i, last := c.integerOr(2, 1), c.integerOr(3, t.length()); i <= last; i++ {
		s, ok := asString(t.at(i))
		if c.spend(2); !ok {
			c.fail("invalid value (%s) at index %d in table for 'concat'", typeName(t.at(i)), i)
		}
		if buf = c.add(buf, s); i < last {
			buf = c.add(buf, between)
		}
	}
	c.push(string(buf))
}

func (c call) setItem(t *table, i int, v value) {
	c.spend(1)
	c.rawSet(t, integer(i), v, 0)
}

func tableInsert(c call) {
	t := c.table(0)
	end := t.length() + 1
	if len(c.args) == 2 {
		c.setItem(t, end, c.args[1])
		return
	}
	if len(c.args) != 3 {
		c.fail("wrong number of arguments to 'insert'")
	}
	at := c.integer(1)
	if at >= 1 && at < end {
		c.setItem(t, end, t.at(end-1))
		c.spend(copy(t.array[at:end], t.array[at-1:]) >> 2)
	} else {
		for i := end; i > at; i-- {
			c.setItem(t, i, t.at(i-1))
		}
	}
	c.setItem(t, at, c.args[2])
}

func tableRemove(c call) {
	t := c.table(0) // the frozen ones have no items
	end := t.length()
	if at := c.integerOr(1, end); at >= 1 && at <= end {
		c.push(t.array[at-1])
		c.spend(copy(t.array[at-1:], t.array[at:end]) >> 2)
		t.array[end-1] = nil
	}
}

func tableSort(c call) {
	t, before := c.table(0), c.arg(1)
	_, ok := before.(*function)
	c.expect(ok || before == nil, 1, "function")
	// The function may change the table.
	n := t.length()
	sorted := c.newTable(n)
	items := append(sorted.array, t.array[:n]...)
	sorted.array = items
	c.push(sorted)
	sort.Slice(items, func(i, j int) bool {
		if c.spend(2); before == nil {
			return c.less(items[i], items[j], false, 0)
		}
		return truthy(c.apply(0, before, items[i], items[j]))
	})
	copy(t.array, items)
	c.stack = c.stack[:len(c.stack)-1]
}

func tableMaxN(c call) {
	most := 0.0
	for key := range c.pairs(c.table(0)) {
		if f, ok := key.(float64); ok {
			most = max(most, f)
		}
	}
	c.push(most)
}

func tableForEach(c call) {
	for key, v := range c.pairs(c.table(0)) {
		if result := c.apply(0, c.any(1), key, v); result != nil {
			c.push(result)
			return
		}
	}
}

func tableForEachItem(c call) {
	t := c.table(0)
	for i := range t.length() {
		if result := c.apply(0, c.any(1), integer(i+1), t.at(i+1)); result != nil {
			c.push(result)
			return
		}
	}
}
