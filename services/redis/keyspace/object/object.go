// Package object holds what the keys of a keyspace have: strings, lists, hashes, sets, sorted sets and
// streams. Nothing here is safe for concurrent use.
//
// To be stored, all but strings are elements, each a name and a value, of which a change concerns few.
// The file of a kind says what its elements are. A dump is an object in one piece or several:
//
//	kind(1) varint(expiry) (bytes | {uvarint(length) name uvarint(length) value}...)
//
// Dumps and elements are kept by shards and in backups: their forms never change.
package object

import (
	"encoding/binary"

	"nodedb.internal/services/base/dberr"
)

// Kind is the type of an object. Never renumber.
type Kind uint8

// The kinds.
const (
	KindString Kind = iota
	KindList
	KindHash
	KindSet
	KindZSet
	KindStream
	kinds
)

// String returns what TYPE answers.
func (k Kind) String() string {
	return [...]string{"string", "list", "hash", "set", "zset", "stream"}[k]
}

// Object is the value of a key.
type Object struct {
	Bytes []byte // of a string
	Items Items  // of any other kind
	// Expires is the last millisecond, since 1970, in which it is there; 0: for ever.
	Expires int64
}

// Kind returns the object's kind.
func (o *Object) Kind() Kind {
	if o.Items == nil {
		return KindString
	}
	return o.Items.Kind()
}

// Items is an object that has elements. It keeps no bytes that it is given, but copies.
type Items interface {
	Kind() Kind
	// Empty tells that its key is to be removed. A stream never is.
	Empty() bool
	// Elements counts them, and Size the bytes of memory; neither looks at any.
	Elements() int
	Size() int
	// Each yields the elements, which are good until it goes on.
	Each(yield func(name, value []byte) bool)
	// Add takes an element back. They come in the order of Each, or in that of their names. What Each
	// could not have yielded is ErrDamaged.
	Add(name, value []byte) error
	// Follow has all changes of elements told from now on, those by Add too; nil ends that.
	Follow(Journal)
}

// Journal is told of changes. It keeps no bytes that it is given.
type Journal interface {
	Set(name, value []byte)
	Delete(name []byte)
}

// followed is what all Items have.
type followed struct{ journal Journal }

// Follow implements Items.
func (f *followed) Follow(j Journal) { f.journal = j }

// ErrDamaged refuses bytes that are no dump, or no element.
var ErrDamaged error = dberr.New(dberr.DataCorrupted, "the value of a key has an unknown form")

// New returns Items of a kind, without elements; nil for a string.
func New(k Kind) Items {
	switch k {
	case KindList:
		return new(List)
	case KindHash:
		return new(Hash)
	case KindSet:
		return new(Set)
	case KindZSet:
		return new(ZSet)
	case KindStream:
		return new(Stream)
	}
	return nil
}

// Append appends the object's dump, in one piece.
func (o *Object) Append(dst []byte) []byte {
	dst = o.appendHead(dst)
	if o.Items == nil {
		return append(dst, o.Bytes...)
	}
	return appendElements(dst, o.Items)
}

func (o *Object) appendHead(dst []byte) []byte { return AppendHead(dst, o.Kind(), o.Expires) }

// AppendHead appends what a piece begins with.
func AppendHead(dst []byte, k Kind, expires int64) []byte {
	return binary.AppendVarint(append(dst, byte(k)), expires)
}

func appendElements(dst []byte, items Items) []byte {
	for name, value := range items.Each {
		dst = AppendElement(dst, name, value)
	}
	return dst
}

// AppendElement appends an element to a piece.
func AppendElement(dst, name, value []byte) []byte {
	dst = append(binary.AppendUvarint(dst, uint64(len(name))), name...)
	return append(binary.AppendUvarint(dst, uint64(len(value))), value...)
}

// Pieces returns the object's dump in at least one piece. Each but the last ends with the element
// by which it has size bytes.
func (o *Object) Pieces(size int) (pieces [][]byte) {
	piece := o.appendHead(nil)
	if o.Items == nil {
		rest := o.Bytes
		for ; len(rest) > size; rest = rest[size:] {
			pieces = append(pieces, append(o.appendHead(nil), rest[:size]...))
		}
		return append(pieces, append(piece, rest...))
	}
	for name, value := range o.Items.Each {
		if len(piece) >= size {
			pieces, piece = append(pieces, piece), o.appendHead(nil)
		}
		piece = AppendElement(piece, name, value)
	}
	return append(pieces, piece)
}

// Head reads what a piece begins with.
func Head(piece []byte) (k Kind, expires int64, rest []byte, err error) {
	if len(piece) == 0 || Kind(piece[0]) >= kinds {
		return 0, 0, nil, ErrDamaged
	}
	expires, n := binary.Varint(piece[1:])
	if n <= 0 || expires < 0 {
		return 0, 0, nil, ErrDamaged
	}
	return Kind(piece[0]), expires, piece[1+n:], nil
}

// Decode makes an object of the first piece of a dump. The Bytes of a string lie within it.
func Decode(piece []byte) (Object, error) {
	k, expires, rest, err := Head(piece)
	if err != nil || k == KindString {
		return Object{Bytes: rest[:len(rest):len(rest)], Expires: expires}, err
	}
	o := Object{Items: New(k), Expires: expires}
	return o, o.Extend(piece)
}

// Extend adds a further piece of the object's dump.
func (o *Object) Extend(piece []byte) error {
	k, _, rest, err := Head(piece)
	switch {
	case err != nil || k != o.Kind():
		return ErrDamaged
	case k == KindString:
		o.Bytes = append(o.Bytes, rest...)
		return nil
	}
	for len(rest) > 0 {
		var element [2][]byte
		for i := range element {
			n, w := binary.Uvarint(rest)
			if w <= 0 || n > uint64(len(rest)-w) {
				return ErrDamaged
			}
			element[i], rest = rest[w:w+int(n)], rest[w+int(n):]
		}
		if err := o.Items.Add(element[0], element[1]); err != nil {
			return err
		}
	}
	return nil
}
