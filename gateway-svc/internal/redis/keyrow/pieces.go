package keyrow

import (
	"context"
	"errors"
	"io"
	"strings"

	"nodedb.internal/services/redis/keyspace/object"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// Piece is a row that a shard returns for a keyspace read: a key and one piece of its dump. See
// plan.KeyspaceGet.
type Piece struct {
	Key, Bytes string
	Number     int64
}

// Pieces reads the pieces that one shard returns.
type Pieces struct {
	In exec.Operator

	batch value.Batch
	at    int
	err   error
}

// Peek returns the next piece, or io.EOF at the end. The piece is valid until a later one is
// peeked.
func (p *Pieces) Peek(ctx context.Context) (Piece, error) {
	for p.err == nil && p.at >= p.batch.N {
		p.at, p.err = 0, p.In.Next(ctx, &p.batch)
	}
	if p.err != nil {
		return Piece{}, p.err
	}
	cols := p.batch.Cols
	return Piece{Key: cols[0].At(p.at).Str(), Bytes: cols[1].At(p.at).Str(), Number: cols[2].At(p.at).Int()}, nil
}

// Take consumes the piece that Peek returned.
func (p *Pieces) Take() { p.at++ }

// Continues reports whether the next piece belongs to the same key as the last consumed one.
func (p *Pieces) Continues(ctx context.Context) (bool, error) {
	next, err := p.Peek(ctx)
	if errors.Is(err, io.EOF) {
		return false, nil
	}
	return next.Number > 0, err
}

// maxHead is the maximum size of a piece's header, which precedes its bytes or elements.
const maxHead = 11

// Key consumes the next existing key and returns its dump as one piece, which is charged to memory.
// Unless whole is set, only the header of the dump is valid.
func (p *Pieces) Key(ctx context.Context, whole bool, memory *exec.Budget) (key string, dump []byte, _ error) {
	for more := true; more || len(dump) == 0; {
		next, err := p.Peek(ctx)
		if err != nil {
			return "", nil, err
		}
		add := next.Bytes
		head := add[:min(len(add), maxHead)]
		switch {
		case next.Number == 0:
			if key = strings.Clone(next.Key); !whole {
				add = head
			}
		case !whole:
			add = ""
		default:
			_, _, rest, err := object.Head([]byte(head))
			if err != nil {
				return "", nil, err
			}
			add = add[len(head)-len(rest):]
		}
		if err := memory.Use(len(add), "a key of a keyspace"); err != nil {
			return "", nil, err
		}
		dump = append(dump, add...)
		p.Take()
		if more, err = p.Continues(ctx); err != nil {
			return "", nil, err
		}
	}
	return key, dump, nil
}
