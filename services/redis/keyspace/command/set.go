package command

import (
	"bytes"
	"cmp"
	"iter"
	"math/rand/v2"
	"slices"

	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/object"
)

// stores is the Effect of a command that replaces one key with a result computed from others.
const stores = Reads | Grows | Removes

func init() {
	registerCommands("set", []Spec{
		{Name: "sadd", Arity: -3, Does: Grows, Keys: oneKey, Run: sadd, Summary: "Adds members to a set."},
		{Name: "srem", Arity: -3, Does: Removes, Keys: oneKey, Run: srem, Summary: "Removes members from a set."},
		{Name: "smove", Arity: 4, Does: Grows | Removes, Keys: twoKeys, Run: smove, Summary: "Moves a member from one set to another."},
		{Name: "spop", Arity: -2, Does: Reads | Removes, Keys: oneKey, Run: spop, Summary: "Removes random members of a set, and returns them."},
		{Name: "scard", Arity: 2, Does: Reads, Keys: oneKey, Run: scard, Summary: "Counts the members of a set."},
		{Name: "sismember", Arity: 3, Does: Reads, Keys: oneKey, Run: sismember, Summary: "Checks whether a set has a member."},
		{Name: "smismember", Arity: -3, Does: Reads, Keys: oneKey, Run: sismember, Summary: "Checks which of the given members a set has."},
		{Name: "smembers", Arity: 2, Does: Reads, Keys: oneKey, Run: smembers, Summary: "Returns the members of a set."},
		{Name: "srandmember", Arity: -2, Does: Reads, Keys: oneKey, Run: srandmember, Summary: "Returns random members of a set."},
		{Name: "sscan", Arity: -3, Does: Reads, Keys: oneKey, Run: sscan, Summary: "Returns the members of a set, some at a time."},

		{Name: "sinter", Arity: -2, Does: Reads, Keys: allKeys, Run: setReply(setInter), Summary: "Returns the members that are in all of the given sets."},
		{Name: "sunion", Arity: -2, Does: Reads, Keys: allKeys, Run: setReply(setUnion), Summary: "Returns the members that are in any of the given sets."},
		{Name: "sdiff", Arity: -2, Does: Reads, Keys: allKeys, Run: setReply(setDiff), Summary: "Returns the members of a set that others lack."},
		{Name: "sinterstore", Arity: -3, Does: stores, Keys: allKeys, Run: setStore(setInter), Summary: "Stores what SINTER returns."},
		{Name: "sunionstore", Arity: -3, Does: stores, Keys: allKeys, Run: setStore(setUnion), Summary: "Stores what SUNION returns."},
		{Name: "sdiffstore", Arity: -3, Does: stores, Keys: allKeys, Run: setStore(setDiff), Summary: "Stores what SDIFF returns."},
		{Name: "sintercard", Arity: -3, Does: Reads, Keys: KeySpec{More: keysAfterCount(1)}, Run: sintercard, Summary: "Counts what SINTER returns."},
	})
}

// notBelow parses argument i as an integer that is not below least. Any other value produces the
// error reply problem.
func (c *Call) notBelow(i int, least int64, problem string) (n int64, ok bool) {
	if n, ok = parseInt(c.Args[i]); !ok || n < least {
		c.Error(problem)
		return 0, false
	}
	return n, true
}

// storeMembers replaces a key with a set or sorted set, and replies with its size.
func (c *Call) storeMembers(key []byte, members object.Items, class keyspace.Events, event string) {
	c.Count(members.Elements())
	if !members.Empty() {
		c.DB.Put(key, object.Object{Items: members})
		c.DB.Notify(class, event, key)
	} else if c.DB.Delete(key) {
		c.DB.Notify(keyspace.GenericEvents, "del", key)
	}
}

// noSet represents a missing key. It is never modified.
var noSet = new(object.Set)

// setOf returns the set stored at a key, or noSet if the key does not exist.
func (c *Call) setOf(key []byte) (*object.Set, bool) {
	s, ok := lookupItems[*object.Set](c, key)
	return cmp.Or(s, noSet), ok
}

// addToSet adds members to a set returned by setOf, and returns how many were new.
func (c *Call) addToSet(key []byte, s *object.Set, members [][]byte) (added int) {
	if s == noSet {
		s = createItems[*object.Set](c, key, object.KindSet)
	}
	for _, member := range members {
		if s.Insert(member) {
			added++
		}
	}
	if added > 0 {
		c.recordChange(key, s, keyspace.SetEvents, "sadd")
	}
	return added
}

func sadd(c *Call) {
	if s, ok := c.setOf(c.Args[1]); ok {
		c.Count(c.addToSet(c.Args[1], s, c.Args[2:]))
	}
}

func srem(c *Call) {
	s, ok := c.setOf(c.Args[1])
	if !ok {
		return
	}
	before := s.Len()
	for _, member := range c.Args[2:] {
		s.Remove(member)
	}
	if c.Count(before - s.Len()); s.Len() < before {
		c.recordChange(c.Args[1], s, keyspace.SetEvents, "srem")
	}
}

func smove(c *Call) {
	from, ok := c.setOf(c.Args[1])
	if !ok {
		return
	}
	if from == noSet {
		c.Int(0)
		return
	}
	to, ok := c.setOf(c.Args[2])
	if !ok || to != from && !c.mayGrow(c.DB.Get(c.Args[2])) {
		return
	}
	c.Flag(from.Has(c.Args[3]))
	if !bytes.Equal(c.Args[1], c.Args[2]) && from.Remove(c.Args[3]) {
		c.recordChange(c.Args[1], from, keyspace.SetEvents, "srem")
		c.addToSet(c.Args[2], to, c.Args[3:])
	}
}

func spop(c *Call) {
	count, ok := int64(1), true
	if len(c.Args) > 3 {
		c.Error(errSyntax)
		return
	}
	if len(c.Args) == 3 {
		if count, ok = c.notBelow(2, 0, errPositive); !ok {
			return
		}
	}
	s, ok := c.setOf(c.Args[1])
	if !ok {
		return
	}
	n := int(min(count, int64(s.Len())))
	if len(c.Args) == 3 {
		c.Set(n)
	} else if n == 0 {
		c.Null()
	}
	for range n {
		member := s.At(rand.IntN(s.Len()))
		c.Bulk(member)
		s.Remove(member)
	}
	if n > 0 {
		c.recordChange(c.Args[1], s, keyspace.SetEvents, "spop")
	}
}

func scard(c *Call) {
	if s, ok := c.setOf(c.Args[1]); ok {
		c.Count(s.Len())
	}
}

func sismember(c *Call) {
	s, ok := c.setOf(c.Args[1])
	if !ok {
		return
	}
	if c.spec.Name == "smismember" {
		c.Array(len(c.Args) - 2)
	}
	for _, member := range c.Args[2:] {
		c.Flag(s.Has(member))
	}
}

func (c *Call) replySet(s *object.Set) {
	c.Set(s.Len())
	for member := range s.Members {
		c.Bulk(member)
	}
}

func smembers(c *Call) {
	if s, ok := c.setOf(c.Args[1]); ok {
		c.replySet(s)
	}
}

func srandmember(c *Call) {
	if len(c.Args) > 3 {
		c.Error(errSyntax)
		return
	}
	count, ok := int64(0), true
	if len(c.Args) == 3 {
		if count, _, ok = c.randomCount(""); !ok {
			return
		}
	}
	switch s, ok := c.setOf(c.Args[1]); {
	case !ok:
	case len(c.Args) == 3:
		c.writeRandomSample(s.Len(), count, false, func(i int) { c.Bulk(s.At(i)) })
	case s == noSet:
		c.Null()
	default:
		c.Bulk(s.At(rand.IntN(s.Len())))
	}
}

func sscan(c *Call) {
	s, scan, ok := scanItems[*object.Set](c)
	if !ok {
		return
	}
	at, n := len(c.Buf), 0
	cursor := s.Scan(scan.Cursor, scan.Count, func(member []byte) {
		if matchesScan(c, &scan, member) {
			c.Bulk(member)
			n++
		}
	})
	c.finishScanReply(at, n, cursor)
}

// setsOf returns the sets of the given keys. Duplicates among the keys after the first are returned
// only once.
func (c *Call) setsOf(keys [][]byte) (sets []*object.Set, ok bool) {
	seen := map[*object.Set]bool{}
	for i, key := range keys {
		s, ok := c.setOf(key)
		if !ok {
			return nil, false
		}
		if !seen[s] {
			sets, seen[s] = append(sets, s), i > 0
		}
	}
	return sets, true
}

// setAlgebra yields the members of a set operation's result, possibly with duplicates. It ends
// early once the unit is stopped.
type setAlgebra func(c *Call, sets []*object.Set) iter.Seq[[]byte]

func setUnion(c *Call, sets []*object.Set) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for _, s := range sets {
			for member := range s.Each {
				if !c.spendOnElement(len(member)) || !yield(member) {
					return
				}
			}
		}
	}
}

// setInter yields each member of the intersection of sets once.
func setInter(c *Call, sets []*object.Set) iter.Seq[[]byte] {
	slices.SortStableFunc(sets, func(a, b *object.Set) int { return a.Len() - b.Len() })
	return func(yield func([]byte) bool) {
		for member := range sets[0].Each {
			lacks := func(s *object.Set) bool { return !c.spendOnElement(len(member)) || !s.Has(member) }
			if !c.spendOnElement(len(member)) || !slices.ContainsFunc(sets[1:], lacks) && !yield(member) {
				return
			}
		}
	}
}

func setDiff(c *Call, sets []*object.Set) iter.Seq[[]byte] {
	// Merge the sets that are smaller than the first, so that its members are not looked up in many
	// sets.
	small, others := new(object.Set), []*object.Set(nil)
	for _, s := range sets[1:] {
		if s.Len() >= sets[0].Len() || len(sets) <= 3 {
			others = append(others, s)
			continue
		}
		for member := range s.Each {
			if !c.spendOnElement(len(member)) {
				break
			}
			small.Insert(member)
		}
	}
	others = append(others, small)
	return func(yield func([]byte) bool) {
		for member := range sets[0].Each {
			has := func(s *object.Set) bool { return !c.spendOnElement(len(member)) || s.Has(member) }
			if !c.spendOnElement(len(member)) || !slices.ContainsFunc(others, has) && !yield(member) {
				return
			}
		}
	}
}

// combineSets returns the result as a new set, or nil after an error.
func (c *Call) combineSets(keys [][]byte, algebra setAlgebra) *object.Set {
	sets, ok := c.setsOf(keys)
	if !ok {
		return nil
	}
	result := new(object.Set)
	for member := range algebra(c, sets) {
		result.Insert(member)
	}
	if c.Stopped() {
		return nil
	}
	return result
}

func setReply(algebra setAlgebra) func(*Call) {
	return func(c *Call) {
		if s := c.combineSets(c.Args[1:], algebra); s != nil {
			c.replySet(s)
		}
	}
}

func setStore(algebra setAlgebra) func(*Call) {
	return func(c *Call) {
		if s := c.combineSets(c.Args[2:], algebra); s != nil {
			c.storeMembers(c.Args[1], s, keyspace.SetEvents, c.spec.Name)
		}
	}
}

const errNegativeLimit = "ERR LIMIT can't be negative"

func sintercard(c *Call) {
	keys, ok := c.notBelow(1, 1, "ERR numkeys should be greater than 0")
	if !ok {
		return
	}
	if keys > int64(len(c.Args)-2) {
		c.Error("ERR Number of keys can't be greater than number of args")
		return
	}
	var limit, n int64
	for i := 2 + int(keys); i < len(c.Args); i += 2 {
		if !Is(c.Args[i], "limit") || i+1 == len(c.Args) {
			c.Error(errSyntax)
			return
		}
		if limit, ok = c.notBelow(i+1, 0, errNegativeLimit); !ok {
			return
		}
	}
	sets, ok := c.setsOf(c.Args[2 : 2+keys])
	if !ok {
		return
	}
	for range setInter(c, sets) {
		if n++; n == limit {
			break
		}
	}
	c.Int(n)
}
