package rpcclient

import "nodedb.internal/services/rpc/wire"

// tailBytes is how much of a stream's end may travel with the answer.
const tailBytes = 8 << 10

// tail sends the parts of a stream, and keeps small ones back as long as they may be the
// last: those go with the answer. Only reads are held: who takes a part late refuses it
// late.
type tail struct {
	send  func([]byte) error
	holds bool
	held  [][]byte
	size  int
}

func (t *tail) part(b []byte) error {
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

func (t *tail) answer(b []byte) []byte { return wire.AppendAnswer(nil, t.held, b) }

// takeTail hands the parts that came with an answer to take, until one is refused, and
// returns the answer itself.
func takeTail(b []byte, take func([]byte) error) (answer []byte, refused, err error) {
	parts, answer, err := wire.DecodeAnswer(b)
	for _, p := range parts {
		if refused == nil {
			refused = take(p)
		}
	}
	return answer, refused, err
}
