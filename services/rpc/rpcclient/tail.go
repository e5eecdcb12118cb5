package rpcclient

import "nodedb.internal/services/rpc/wire"

// tailBytes is the maximum size of a stream's last parts that are sent together with the final
// response.
const tailBytes = 8 << 10

// tail sends the parts of a stream. It buffers small parts, so that the last ones can be sent
// together with the final response. It does this only for reads, because the receiver can reject a
// buffered part only after the operation has finished.
type tail struct {
	send  func([]byte) error
	holds bool
	held  [][]byte
	size  int
}

func (t *tail) addPart(b []byte) error {
	if t.holds && t.size+len(b) <= tailBytes && len(t.held) < wire.MaxTail {
		t.held, t.size = append(t.held, b), t.size+len(b)
		return nil
	}
	held := t.held
	t.held, t.size = nil, 0
	for _, p := range append(held, b) {
		if err := t.send(p); err != nil {
			return err
		}
	}
	return nil
}

func (t *tail) encodeResponse(b []byte) []byte { return wire.AppendResponse(nil, t.held, b) }

// takeTail passes the parts that arrived with a final response to take, until take rejects one, and
// returns the response itself.
func takeTail(b []byte, take func([]byte) error) (answer []byte, refused, err error) {
	parts, answer, err := wire.DecodeResponse(b)
	for _, p := range parts {
		if refused == nil {
			refused = take(p)
		}
	}
	return answer, refused, err
}
