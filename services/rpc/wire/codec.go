package wire

import (
	"math/bits"
	"sync"

	"github.com/hashicorp/go-msgpack/v2/codec"
)

// maxDepth limits the nesting of a body. Valid forms do not nest, so it applies only to malformed
// data that is being skipped.
const maxDepth = 64

// handles[i] decodes bodies of up to 1<<i bytes and preallocates at most that much for a declared
// length. A smaller limit would copy long strings repeatedly, and a larger one would let a small
// message allocate a lot of memory.
var handles = func() (hs [handleCount]*codec.MsgpackHandle) {
	for i := range hs {
		h := &codec.MsgpackHandle{WriteExt: true} // otherwise []byte is written as a string
		h.StructToArray = true
		h.MaxDepth = maxDepth
		h.MaxInitLen = max(1024, 1<<i)
		hs[i] = h
	}
	return hs
}()

const handleCount = 28

func handleFor(size int) int { return min(bits.Len(uint(size)), handleCount-1) }

type encoder struct {
	enc *codec.Encoder
	buf []byte
}

var encoders = sync.Pool{New: func() any {
	e := &encoder{buf: make([]byte, 0, 512)}
	e.enc = codec.NewEncoderBytes(&e.buf, handles[0])
	return e
}}

var decoders [handleCount]sync.Pool

// marshal appends the MessagePack encoding of form, which must point to a struct of this package.
func marshal(dst []byte, form any) []byte {
	e := encoders.Get().(*encoder)
	e.enc.ResetBytes(&e.buf)
	if err := e.enc.Encode(form); err != nil {
		panic(err) // forms hold numbers, strings and bytes only
	}
	dst = append(dst, e.buf...)
	if cap(e.buf) <= 64<<10 {
		e.buf = e.buf[:0]
		encoders.Put(e)
	}
	return dst
}

// unmarshal decodes the output of marshal into form, which must point to a zero value.
func unmarshal(b []byte, form any) error {
	if len(b) == 0 {
		return malformedError("empty body")
	}
	i := handleFor(len(b))
	d, _ := decoders[i].Get().(*codec.Decoder)
	if d == nil {
		d = codec.NewDecoderBytes(b, handles[i])
	} else {
		d.ResetBytes(b)
	}
	defer decoders[i].Put(d)
	if err := d.Decode(form); err != nil {
		return malformedError("%v", err)
	}
	if n := d.NumBytesRead(); n != len(b) {
		return malformedError("%d bytes after the message", len(b)-n)
	}
	d.ResetBytes([]byte{0xc0}) // so that the pool does not keep b
	return nil
}
