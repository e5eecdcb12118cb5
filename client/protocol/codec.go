package protocol

import (
	"encoding/binary"
	"errors"
	"fmt"
	"sync"

	"github.com/tinylib/msgp/msgp"
)

// ErrTooLong is wrapped by the error for a list that exceeds its limit.
var ErrTooLong = errors.New("too many elements")

// message is encoded as a MessagePack map. Its fields method lists the fields once, for both
// encoding and decoding.
type message interface{ fields(*codec) }

// codec encodes every field that it visits, or decodes the one that matches the current key. No
// message type is recursive, so the types bound the nesting depth of the input.
type codec struct {
	b       []byte // the output so far, or the unread input
	reading bool
	strict  bool   // an unknown field is an error
	key     []byte // the key of the next value; nil once a field has matched it
	count   uint16 // the number of fields written to the current map
	err     error
}

var codecs = sync.Pool{New: func() any { return new(codec) }}

// processMessage encodes or decodes m and returns the codec's final state.
func (c codec) processMessage(m message) codec {
	p := codecs.Get().(*codec)
	*p = c
	p.object(m)
	c, *p = *p, codec{}
	codecs.Put(p)
	return c
}

func encode(dst []byte, op Op, m message) []byte {
	b := codec{b: Open(dst, op)}.processMessage(m).b
	Seal(b[len(dst):])
	return b
}

func decode(body []byte, m message, strict bool) error {
	if len(body) == 0 {
		return nil
	}
	return codec{b: body, reading: true, strict: strict}.processMessage(m).checkEnd()
}

func (c codec) checkEnd() error {
	if c.err == nil && len(c.b) > 0 {
		return errors.New("unexpected bytes after the end of the message")
	}
	return c.err
}

// maxFields limits the number of keys in a map, including duplicates.
const maxFields = 64

func (c *codec) object(m message) {
	if !c.reading {
		const map16 = 0xde
		at, outer := len(c.b), c.count
		c.b, c.count = append(c.b, map16, 0, 0), 0
		m.fields(c)
		binary.BigEndian.PutUint16(c.b[at+1:], c.count)
		c.count = outer
		return
	}
	var n uint32
	if n, c.b, c.err = msgp.ReadMapHeaderBytes(c.b); n > maxFields {
		c.err = ErrTooLong
	}
	for ; n > 0 && c.err == nil; n-- {
		var key []byte
		if key, c.b, c.err = msgp.ReadStringZC(c.b); c.err != nil {
			return
		}
		c.key = key
		switch m.fields(c); {
		case c.key == nil:
		case c.strict:
			c.err = errors.New("no such field")
		default:
			c.b, c.err = msgp.Skip(c.b)
		}
		if c.key = nil; c.err != nil {
			c.err = fmt.Errorf("%.32q: %w", key, c.err)
		}
	}
}

// visitField reports whether the named field must be read or written now. When encoding, set says whether
// the field has a value to write.
func (c *codec) visitField(name string, set bool) bool {
	return (set && !c.reading || string(c.key) == name) && c.beginField(name)
}

func (c *codec) beginField(name string) bool {
	if c.reading {
		c.key = nil
	} else {
		c.b = msgp.AppendString(c.b, name)
		c.count++
	}
	return true
}

func scalar[T any](c *codec, p *T, read func([]byte) (T, []byte, error), write func([]byte, T) []byte) {
	if c.reading {
		*p, c.b, c.err = read(c.b)
	} else {
		c.b = write(c.b, *p)
	}
}

func (c *codec) text(p *string) { scalar(c, p, msgp.ReadStringBytes, msgp.AppendString) }
func (c *codec) value(p *any)   { scalar(c, p, readValue, appendValue) }

func (c *codec) stringField(name string, p *string) {
	if c.visitField(name, *p != "") {
		c.text(p)
	}
}

func (c *codec) intField(name string, p *int) {
	if c.visitField(name, *p != 0) {
		scalar(c, p, msgp.ReadIntBytes, msgp.AppendInt)
	}
}

func (c *codec) floatField(name string, p *float64) {
	if c.visitField(name, *p != 0) {
		scalar(c, p, msgp.ReadFloat64Bytes, msgp.AppendFloat64)
	}
}

func (c *codec) opField(name string, p *Op) {
	if c.visitField(name, *p != 0) {
		scalar(c, (*byte)(p), msgp.ReadByteBytes, msgp.AppendByte)
	}
}

func (c *codec) boolField(name string, p *bool) {
	if c.visitField(name, *p) {
		scalar(c, p, msgp.ReadBoolBytes, msgp.AppendBool)
	}
}

// readArrayLength reads the length of an array, and checks it against the limit and the remaining input.
func (c *codec) readArrayLength(most int) int {
	var n uint32
	switch n, c.b, c.err = msgp.ReadArrayHeaderBytes(c.b); {
	case n > uint32(most):
		c.err = fmt.Errorf("%w: at most %d", ErrTooLong, most)
	case int(n) > len(c.b):
		c.err = msgp.ErrShortBytes
	default:
		return int(n)
	}
	return 0
}

func listField[T any](c *codec, name string, p *[]T, most int, each func(*codec, *T)) {
	switch {
	case !c.visitField(name, len(*p) > 0):
		return
	case c.reading:
		*p = make([]T, c.readArrayLength(most))
	default:
		c.b = msgp.AppendArrayHeader(c.b, uint32(len(*p)))
	}
	for i := 0; i < len(*p) && c.err == nil; i++ {
		each(c, &(*p)[i])
	}
}

type messageOf[T any] interface {
	*T
	message
}

func objectListField[T any, P messageOf[T]](c *codec, name string, p *[]T, most int) {
	listField(c, name, p, most, func(c *codec, m *T) { c.object(P(m)) })
}

func optionalField[T any, P messageOf[T]](c *codec, name string, p **T) {
	if c.visitField(name, *p != nil) {
		if c.reading {
			*p = new(T)
		}
		c.object(P(*p))
	}
}
