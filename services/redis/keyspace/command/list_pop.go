package command

import (
	"bytes"
	"time"

	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/object"
)

func init() {
	const pops, moves = Reads | Removes, Reads | Removes | Grows | Signals
	beforeTimeout := KeySpec{First: 1, Last: -2, Step: 1}
	registerCommands("list", []Spec{
		{Name: "lpop", Arity: -2, Does: pops, Keys: oneKey, Run: popList(object.Left), Summary: "Pops values from the left end of a list."},
		{Name: "rpop", Arity: -2, Does: pops, Keys: oneKey, Run: popList(object.Right), Summary: "Pops values from the right end of a list."},
		{Name: "blpop", Arity: -3, Does: pops | Blocks, Keys: beforeTimeout, Run: awaitList(object.Left), Ready: listLength, Summary: "Pops from the left of the first non-empty list, blocking if all are empty."},
		{Name: "brpop", Arity: -3, Does: pops | Blocks, Keys: beforeTimeout, Run: awaitList(object.Right), Ready: listLength, Summary: "Pops from the right of the first non-empty list, blocking if all are empty."},
		{Name: "lmpop", Arity: -4, Does: pops, Keys: KeySpec{More: keysAfterCount(1)}, Run: lmpop, Summary: "Pops values from the first non-empty list."},
		{Name: "blmpop", Arity: -5, Does: pops | Blocks, Keys: KeySpec{More: keysAfterCount(2)}, Run: blmpop, Ready: blmpopReady, Summary: "Blocking variant of LMPOP."},
		{Name: "lmove", Arity: 5, Does: moves, Keys: twoKeys, Run: lmove, Summary: "Moves a value from an end of a list to an end of another."},
		{Name: "blmove", Arity: 6, Does: moves | Blocks, Keys: twoKeys, Run: lmove, Ready: lmoveReady, Summary: "Blocking variant of LMOVE."},
		{Name: "rpoplpush", Arity: 3, Does: moves, Keys: twoKeys, Run: rpoplpush, Summary: "Like LMOVE with RIGHT LEFT."},
		{Name: "brpoplpush", Arity: 4, Does: moves | Blocks, Keys: twoKeys, Run: rpoplpush, Ready: lmoveReady, Summary: "Like BLMOVE with RIGHT LEFT."},
	})
}

// listEnd parses argument i as LEFT or RIGHT.
func (c *Call) listEnd(i int) (e object.End, ok bool) {
	right := Is(c.Args[i], "right")
	if ok = right || Is(c.Args[i], "left"); !ok {
		c.Error(errSyntax)
	}
	return object.End(right), ok
}

func valueAt(l *object.List, e object.End) string {
	if e == object.Left {
		return l.At(0)
	}
	return l.At(l.Len() - 1)
}

// finishPop must be called after values were removed from one end of a key's list.
func (c *Call) finishPop(key []byte, l *object.List, at object.End) {
	if at == object.Left {
		c.recordChange(key, l, keyspace.ListEvents, "lpop")
	} else {
		c.recordChange(key, l, keyspace.ListEvents, "rpop")
	}
}

// popOne pops a value and writes it.
func (c *Call) popOne(key []byte, l *object.List, at object.End) {
	c.String(valueAt(l, at))
	l.Trim(at, 1)
	c.finishPop(key, l, at)
}

// popSome pops up to count values and writes them as an array.
func (c *Call) popSome(key []byte, l *object.List, at object.End, count int64) {
	n := int(min(count, int64(l.Len())))
	if c.writeValues(l, at, 0, n); n > 0 {
		l.Trim(at, n)
		c.finishPop(key, l, at)
	}
}

func popList(at object.End) func(*Call) {
	return func(c *Call) {
		count, ok := int64(-1), true
		if len(c.Args) > 3 {
			c.Error(WrongArity(c.spec.Name))
			return
		} else if len(c.Args) == 3 {
			if count, ok = c.notBelow(2, 0, errPositive); !ok {
				return
			}
		}
		switch l, ok := lookupItems[*object.List](c, c.Args[1]); {
		case !ok:
		case l == nil && count < 0:
			c.Null()
		case l == nil:
			c.NullArray()
		case count < 0:
			c.popOne(c.Args[1], l, at)
		default:
			c.popSome(c.Args[1], l, at, count)
		}
	}
}

// firstList finds the first key that holds a list, and starts the reply with that key. If l is nil,
// the reply is already complete or the command has blocked.
func (c *Call) firstList(keys [][]byte, timeout time.Duration) (key []byte, l *object.List) {
	for _, key := range keys {
		if l, ok := lookupItems[*object.List](c, key); !ok {
			return nil, nil
		} else if l != nil {
			c.Array(2)
			c.Bulk(key)
			return key, l
		}
	}
	if c.spec.Does&Blocks == 0 || !c.Block(timeout, c.Args) {
		c.NullArray()
	}
	return nil, nil
}

func awaitList(at object.End) func(*Call) {
	return func(c *Call) {
		last := len(c.Args) - 1
		if timeout, ok := c.parseTimeoutArg(last); ok {
			if key, l := c.firstList(c.Args[1:last], timeout); l != nil {
				c.popOne(key, l, at)
			}
		}
	}
}

// listLength returns 0 for a key that is not a list, so that blocked clients keep waiting.
func listLength(c *Call, key []byte) int {
	if o := c.DB.Get(key); o != nil && o.Kind() == object.KindList {
		return o.Items.Elements()
	}
	return 0
}

// lmpopOptions holds the parsed arguments of LMPOP.
type lmpopOptions struct {
	keys  [][]byte
	end   object.End
	count int64
}

// lmpopOptions parses the arguments starting with numkeys, which is argument at.
func (c *Call) lmpopOptions(at int) (o lmpopOptions, ok bool) {
	n, ok := c.notBelow(at, 1, "ERR numkeys should be greater than 0")
	if !ok {
		return o, false
	}
	if n >= int64(len(c.Args)-at-1) {
		c.Error(errSyntax)
		return o, false
	}
	behind := at + 1 + int(n)
	o.keys, o.count = c.Args[at+1:behind], 1
	o.end, ok = c.listEnd(behind)
	for i := behind + 1; ok && i < len(c.Args); i += 2 {
		if i > behind+1 || i+1 == len(c.Args) || !Is(c.Args[i], "count") {
			c.Error(errSyntax)
			return o, false
		}
		o.count, ok = c.notBelow(i+1, 1, "ERR count should be greater than 0")
	}
	return o, ok
}

func (o lmpopOptions) pop(c *Call, timeout time.Duration) {
	if key, l := c.firstList(o.keys, timeout); l != nil {
		c.popSome(key, l, o.end, o.count)
	}
}

func lmpop(c *Call) {
	if opt, ok := c.lmpopOptions(1); ok {
		opt.pop(c, 0)
	}
}

func blmpop(c *Call) {
	if opt, ok := c.lmpopOptions(2); ok {
		if timeout, ok := c.parseTimeoutArg(1); ok {
			opt.pop(c, timeout)
		}
	}
}

func blmpopReady(c *Call, key []byte) int {
	opt, ok := c.lmpopOptions(2)
	if n := listLength(c, key); ok && n > 0 {
		return int(int64(n-1)/opt.count) + 1
	}
	return 0
}

func lmove(c *Call) {
	if from, ok := c.listEnd(3); ok {
		if to, ok := c.listEnd(4); ok {
			c.moveValue(from, to)
		}
	}
}

func rpoplpush(c *Call) { c.moveValue(object.Right, object.Left) }

// moveValue moves one value from the first key to the second. For the blocking variants, the last
// argument is the timeout.
func (c *Call) moveValue(from, to object.End) {
	timeout, ok, blocks := time.Duration(0), true, c.spec.Does&Blocks != 0
	if blocks {
		if timeout, ok = c.parseTimeoutArg(len(c.Args) - 1); !ok {
			return
		}
	}
	source, ok := lookupItems[*object.List](c, c.Args[1])
	if source == nil {
		if ok && !(blocks && c.Block(timeout, c.Args)) {
			c.Null()
		}
		return
	}
	target, ok := lookupItems[*object.List](c, c.Args[2])
	if !ok || target != source && !c.mayGrow(c.DB.Get(c.Args[2])) {
		return
	}
	value := valueAt(source, from)
	source.Trim(from, 1)
	c.pushValues(c.Args[2], target, to, []byte(value))
	c.finishPop(c.Args[1], source, from)
	c.String(value)
}

func lmoveReady(c *Call, key []byte) int {
	if !bytes.Equal(key, c.Args[1]) {
		return 0
	}
	return listLength(c, key)
}
