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

// Piece is a row that a shard returns for a read of a keyspace: see plan.KeyspaceGet.
type Piece struct {
	Key, Bytes string
	Number     int64
}

// Pieces reads those of one shard.
type Pieces struct {
	In exec.Operator

	batch value.Batch
	at    int
	err   error
}

// Peek returns the next piece, which is good until one behind it is looked at; io.EOF at the end.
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

// Take passes over the piece that Peek has returned.
func (p *Pieces) Take() { p.at++ }

// Continues tells whether the next piece is a further one of the key whose piece was taken last.
func (p *Pieces) Continues(ctx context.Context) (bool, error) {
	next, err := p.Peek(ctx)
	if errors.Is(err, io.EOF) {
		return false, nil
	}
	return next.Number > 0, err
}

// maxHead bounds what a piece has before its bytes or elements.
const maxHead = 11

// Key takes the next key that is there, with its dump in one piece, which is charged to memory. Unless
// whole is set the dump is good for its head only.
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
