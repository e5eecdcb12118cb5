package object

import (
	"encoding/binary"
	"iter"
	"math"
	"unsafe"
)

// ZSet is a Redis sorted set, ordered by score and then by member bytes. Each member is the name of
// an element whose value is the score as an 8-byte big-endian IEEE 754 number, never NaN.
type ZSet struct {
	followed
	scores Dict[float64]
	order  tree[Scored]
	value  [8]byte // buffer for the journal
}

// Scored is a member of a ZSet together with its score.
type Scored struct {
	Member string
	Score  float64
}

// Bytes returns the member, which must not be changed.
func (s Scored) Bytes() []byte { return memberBytes(s.Member) }

// scoredSize is the memory per member in the tree, allowing for partly filled nodes.
const scoredSize = 40

func (z *ZSet) Kind() Kind    { return KindZSet }
func (z *ZSet) Empty() bool   { return z.Len() == 0 }
func (z *ZSet) Elements() int { return z.Len() }
func (z *ZSet) Size() int     { return int(unsafe.Sizeof(*z)) + z.scores.Size() + scoredSize*z.Len() }

// Len counts the members.
func (z *ZSet) Len() int { return z.order.len }

// Score returns the score of a member.
func (z *ZSet) Score(member []byte) (score float64, found bool) {
	if i := z.scores.Find(member); i >= 0 {
		return *z.scores.Value(i), true
	}
	return 0, false
}

// Rank returns the number of members that sort before member.
func (z *ZSet) Rank(member []byte) (rank int, found bool) {
	if i := z.scores.Find(member); i >= 0 {
		return z.rank(z.scoredAt(i)), true
	}
	return 0, false
}

func (z *ZSet) scoredAt(place int) Scored {
	return Scored{z.scores.Name(place), *z.scores.Value(place)}
}

func (z *ZSet) rank(s Scored) int {
	return z.order.search(func(x Scored) bool { return x.Score > s.Score || x.Score == s.Score && x.Member >= s.Member })
}

// Search returns the rank of the first member for which reached is true. It should also be true for
// all later members.
func (z *ZSet) Search(reached func(Scored) bool) int { return z.order.search(reached) }

// At returns the member at the given rank.
func (z *ZSet) At(rank int) Scored { return z.order.at(rank) }

// Range yields the members with ranks in [from, to). The set must not be modified during the
// iteration.
func (z *ZSet) Range(from, to int, reverse bool) iter.Seq[Scored] {
	return func(yield func(Scored) bool) { z.order.walk(from, to, reverse, yield) }
}

// Set sets the score of a member, adding the member if necessary. score must not be NaN.
func (z *ZSet) Set(member []byte, score float64) {
	i, added := z.scores.Put(member)
	s := z.scoredAt(i)
	if !added {
		if s.Score == score {
			return
		}
		z.order.remove(z.rank(s))
	}
	s.Score, *z.scores.Value(i) = score, score
	z.order.insert(z.rank(s), s)
	if z.journal != nil {
		z.journal.Set(member, binary.BigEndian.AppendUint64(z.value[:0], math.Float64bits(score)))
	}
}

// Remove removes and returns the member at the given rank.
func (z *ZSet) Remove(rank int) Scored {
	s := z.order.remove(rank)
	z.scores.Remove(z.scores.Find(s.Bytes()))
	if z.journal != nil {
		z.journal.Delete(s.Bytes())
	}
	return s
}

// Scan is like Dict.Scan. A small set is returned in sorted order.
func (z *ZSet) Scan(cursor uint64, count int, visit func(Scored)) uint64 {
	if z.Len() > SmallDict {
		return z.scores.Scan(cursor, count, func(i int) { visit(z.scoredAt(i)) })
	}
	for s := range z.order.all {
		visit(s)
	}
	return 0
}

func (z *ZSet) Each(yield func(name, value []byte) bool) {
	value := make([]byte, 0, 8)
	for s := range z.order.all {
		if !yield(s.Bytes(), binary.BigEndian.AppendUint64(value, math.Float64bits(s.Score))) {
			return
		}
	}
}

func (z *ZSet) Add(name, value []byte) error {
	if len(value) != 8 || z.scores.Find(name) >= 0 {
		return ErrCorrupt
	}
	score := math.Float64frombits(binary.BigEndian.Uint64(value))
	if math.IsNaN(score) {
		return ErrCorrupt
	}
	z.Set(name, score)
	return nil
}
