package protocol

import (
	"encoding/binary"
	"errors"
	"fmt"
	"sync"

	"github.com/tinylib/msgp/msgp"
)

// ErrTooLong is the cause where a list has more elements than it may.
var ErrTooLong = errors.New("too many elements")

// message is a map on the wire. It names its fields once, for both directions.
type message interface{ fields(*codec) }

// codec writes the fields that it is shown, or reads the one whose key has come. No message
// holds itself, so the depth of what is read is that of the types.
type codec struct {
	b       []byte // written so far, or still to be read
	reading bool
	strict  bool   // a field that is not known is an error
	key     []byte // whose value is next; nil once a field has taken it
	count   uint16 // fields written of this map
	err     error
}

var codecs = sync.Pool{New: func() any { return new(codec) }}

// over takes a codec through m, and returns what has become of it.
func (c codec) over(m message) codec {
	p := codecs.Get().(*codec)
	*p = c
	p.object(m)
	c, *p = *p, codec{}
	codecs.Put(p)
	return c
}

func encode(dst []byte, op Op, m message) []byte {
	b := codec{b: Open(dst, op)}.over(m).b
	Seal(b[len(dst):])
	return b
}

func decode(body []byte, m message, strict bool) error {
	if len(body) == 0 {
		return nil
	}
	return codec{b: body, reading: true, strict: strict}.over(m).end()
}

func (c codec) end() error {
	if c.err == nil && len(c.b) > 0 {
		return errors.New("bytes behind the end")
	}
	return c.err
}

// maxFields bounds the keys of a map, those that come twice too.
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

// at reports whether the value of a field is to be read or written now.
func (c *codec) at(name string, set bool) bool {
	return (set && !c.reading || string(c.key) == name) && c.enter(name)
}

func (c *codec) enter(name string) bool {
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

func (c *codec) string(name string, p *string) {
	if c.at(name, *p != "") {
		c.text(p)
	}
}

func (c *codec) int(name string, p *int) {
	if c.at(name, *p != 0) {
		scalar(c, p, msgp.ReadIntBytes, msgp.AppendInt)
	}
}

func (c *codec) op(name string, p *Op) {
	if c.at(name, *p != 0) {
		scalar(c, (*byte)(p), msgp.ReadByteBytes, msgp.AppendByte)
	}
}

func (c *codec) bool(name string, p *bool) {
	if c.at(name, *p) {
		scalar(c, p, msgp.ReadBoolBytes, msgp.AppendBool)
	}
}

// length reads that of an array, which is believed as far as there are bytes for it.
func (c *codec) length(most int) int {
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

func list[T any](c *codec, name string, p *[]T, most int, each func(*codec, *T)) {
	switch {
	case !c.at(name, len(*p) > 0):
		return
	case c.reading:
		*p = make([]T, c.length(most))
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

func objects[T any, P messageOf[T]](c *codec, name string, p *[]T, most int) {
	list(c, name, p, most, func(c *codec, m *T) { c.object(P(m)) })
}

func optional[T any, P messageOf[T]](c *codec, name string, p **T) {
	if c.at(name, *p != nil) {
		if c.reading {
			*p = new(T)
		}
		c.object(P(*p))
	}
}
