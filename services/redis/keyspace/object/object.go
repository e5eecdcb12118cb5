// Package object implements the values of a keyspace's keys: strings, lists, hashes, sets, sorted
// sets and streams. Nothing in it is safe for concurrent use.
//
// For storage, every kind except strings is divided into elements, each with a name and a value, so
// that a change affects only a few elements. The file of each kind describes its elements. A dump
// is a serialized object, in one or more pieces of the form
//
//	kind(1) varint(expiry) (bytes | {uvarint(length) name uvarint(length) value}...)
//
// Dumps and elements are stored by shards and in backups, so their formats must never change.
package object

import (
	"encoding/binary"

	"nodedb.internal/services/base/dberr"
)

// Kind is the type of an object. The values are stored and must never be renumbered.
type Kind uint8

// These are the kinds of objects.
const (
	KindString Kind = iota
	KindList
	KindHash
	KindSet
	KindZSet
	KindStream
	kinds
)

// String returns the name that the TYPE command reports.
func (k Kind) String() string {
	return [...]string{"string", "list", "hash", "set", "zset", "stream"}[k]
}

// Object is the value of a key.
type Object struct {
	Bytes []byte // set for a string
	Items Items  // set for any other kind
	// Expires is the last Unix millisecond in which the key exists, or 0 if it never expires.
	Expires int64
}

// Kind returns the object's kind.
func (o *Object) Kind() Kind {
	if o.Items == nil {
		return KindString
	}
	return o.Items.Kind()
}

// Items is an object that consists of elements. It copies all byte slices that are passed to it.
type Items interface {
	Kind() Kind
	// Empty reports whether the key should be deleted. A stream is never empty in this sense.
	Empty() bool
	// Elements returns the number of elements, and Size the memory used in bytes. Both take constant
	// time.
	Elements() int
	Size() int
	// Each yields the elements. The slices are valid only until yield returns.
	Each(yield func(name, value []byte) bool)
	// Add restores an element. Elements must be added in the order of Each or in name order. It
	// returns ErrCorrupt for an element that Each could not have produced.
	Add(name, value []byte) error
	// Follow sets the Journal that receives all later element changes, including those made by Add.
	// A nil Journal stops the reporting.
	Follow(Journal)
}

// Journal receives element changes. It must not retain the byte slices.
type Journal interface {
	Set(name, value []byte)
	Delete(name []byte)
}

// followed is embedded in all implementations of Items.
type followed struct{ journal Journal }

// Follow implements Items.
func (f *followed) Follow(j Journal) { f.journal = j }

// ErrCorrupt is returned for a corrupt dump or element.
var ErrCorrupt error = dberr.New(dberr.DataCorrupted, "the value of a key has an unknown format")

// New returns an empty Items of the given kind, or nil for a string.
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

// Append appends the object's serialized form as a single piece.
func (o *Object) Append(dst []byte) []byte {
	dst = o.appendHead(dst)
	if o.Items == nil {
		return append(dst, o.Bytes...)
	}
	return appendElements(dst, o.Items)
}

func (o *Object) appendHead(dst []byte) []byte { return AppendHead(dst, o.Kind(), o.Expires) }

// AppendHead appends the header of a dump piece.
func AppendHead(dst []byte, k Kind, expires int64) []byte {
	return binary.AppendVarint(append(dst, byte(k)), expires)
}

func appendElements(dst []byte, items Items) []byte {
	for name, value := range items.Each {
		dst = AppendElement(dst, name, value)
	}
	return dst
}

// AppendElement appends an element to a piece of a serialized object.
func AppendElement(dst, name, value []byte) []byte {
	dst = append(binary.AppendUvarint(dst, uint64(len(name))), name...)
	return append(binary.AppendUvarint(dst, uint64(len(value))), value...)
}

// Pieces returns the object's dump in one or more pieces. Each piece except the last ends with the
// element that brings it to size bytes.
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

// Head decodes the header of a dump piece.
func Head(piece []byte) (k Kind, expires int64, rest []byte, err error) {
	if len(piece) == 0 || Kind(piece[0]) >= kinds {
		return 0, 0, nil, ErrCorrupt
	}
	expires, n := binary.Varint(piece[1:])
	if n <= 0 || expires < 0 {
		return 0, 0, nil, ErrCorrupt
	}
	return Kind(piece[0]), expires, piece[1+n:], nil
}

// Decode creates an object from the first piece of a dump. The Bytes of a string alias the piece.
func Decode(piece []byte) (Object, error) {
	k, expires, rest, err := Head(piece)
	if err != nil || k == KindString {
		return Object{Bytes: rest[:len(rest):len(rest)], Expires: expires}, err
	}
	o := Object{Items: New(k), Expires: expires}
	return o, o.Extend(piece)
}

// Extend adds the elements from a further piece of the object's serialized form.
func (o *Object) Extend(piece []byte) error {
	k, _, rest, err := Head(piece)
	switch {
	case err != nil || k != o.Kind():
		return ErrCorrupt
	case k == KindString:
		o.Bytes = append(o.Bytes, rest...)
		return nil
	}
	for len(rest) > 0 {
		var element [2][]byte
		for i := range element {
			n, w := binary.Uvarint(rest)
			if w <= 0 || n > uint64(len(rest)-w) {
				return ErrCorrupt
			}
			element[i], rest = rest[w:w+int(n)], rest[w+int(n):]
		}
		if err := o.Items.Add(element[0], element[1]); err != nil {
			return err
		}
	}
	return nil
}
