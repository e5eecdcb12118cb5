package executor

import (
	"cmp"
	"context"
	"errors"
	"io"
	"strconv"
	"strings"

	"golang.org/x/sync/errgroup"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/redis/keyrow"
	"nodedb.internal/gateway-svc/internal/txn"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/object"
	"nodedb.internal/services/redis/resp"
	"nodedb.internal/services/schema/backup"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

var (
	pieceIDs   = []uint32{backup.KeyColumn, backup.PieceColumn, backup.BeforeColumn}
	pieceTypes = []value.Type{value.Of(value.Bytea), value.Of(value.Bytea), value.Of(value.Int8)}
)

// keyMark comes before a key of a keyspace where a backup goes on behind it: the key may be empty.
const keyMark = "k"

// keySender is sendRows for a keyspace.
type keySender struct {
	x    *execution
	out  value.Batch
	sent int // bytes
}

// sendKeys merges what the shards have of a keyspace, and ends with a key's last piece.
func (x *execution) sendKeys(ctx context.Context, remote *txn.Stmt, c *catalog.Collection, after []byte) error {
	var behind []byte
	if len(after) > 0 {
		behind = after[len(keyMark):]
	}
	streams, err := remote.ReadEach(ctx, physical.KeyspaceScan(c, behind, false))
	if err != nil {
		return err
	}
	shards := make([]keyrow.Pieces, len(streams))
	for i := range shards {
		shards[i].In = streams[i]
	}
	s := keySender{x: x}
	for s.out.Reset(pieceTypes[:2]); s.sent < backupBytes; {
		first, err := firstKey(ctx, c, shards)
		if err != nil {
			return err
		}
		if first == nil {
			break
		}
		if err := s.key(ctx, first); err != nil {
			return err
		}
	}
	return s.flush()
}

// firstKey returns the shard whose next key comes first; nil if all are at their end.
func firstKey(ctx context.Context, c *catalog.Collection, shards []keyrow.Pieces) (first *keyrow.Pieces, _ error) {
	var key string
	var hash uint32
	for i := range shards {
		next, err := shards[i].Peek(ctx)
		if errors.Is(err, io.EOF) {
			continue
		} else if err != nil {
			return nil, err
		}
		if h := keyspace.Hash(c, []byte(next.Key)); first == nil || h < hash || h == hash && next.Key < key {
			first, key, hash = &shards[i], next.Key, h
		}
	}
	return first, nil
}

// key sends the pieces of a shard's next key.
func (s *keySender) key(ctx context.Context, from *keyrow.Pieces) error {
	for before, more := int64(0), true; more; {
		p, err := from.Peek(ctx)
		if err != nil {
			return err
		}
		key, piece := strings.Clone(p.Key), strings.Clone(p.Bytes)
		from.Take()
		if more, err = from.Continues(ctx); err != nil {
			return err
		}
		vals := []value.Value{value.NewString(value.Bytea, key), value.NewString(value.Bytea, piece), {}}
		if more || p.Number > 0 {
			n, err := object.Extent([]byte(piece))
			if err != nil {
				return err
			}
			vals[2], before = value.NewInt(value.Int8, before), before+n
		}
		row := []value.Value{{}, value.NewString(value.Bytea, string(value.AppendTuple(nil, pieceIDs, vals)))}
		if !more {
			row[0] = value.NewString(value.Bytea, keyMark+key)
		}
		s.out.AppendRow(row)
		if s.sent += 2*len(key) + len(piece); s.out.N >= exec.BatchRows || s.out.Bytes() >= exec.BatchBytes {
			if err := s.flush(); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *keySender) flush() error {
	if s.out.N == 0 {
		return nil
	}
	defer s.out.Reset(pieceTypes[:2])
	return s.x.sink.Batch(&s.out)
}

// restoreKeys is restoreRows for a keyspace. The pieces for a shard go there in their order.
func (x *execution) restoreKeys(ctx context.Context, c *catalog.Collection, rows []byte) error {
	commands := map[uint32][]byte{} // by shard
	vals := make([]value.Value, len(pieceIDs))
	for len(rows) > 0 {
		row, rest, err := backup.NextRow(rows)
		if clear(vals); err == nil {
			err = value.DecodeTuple(row, pieceIDs, pieceTypes, vals)
		}
		if err != nil {
			return err
		}
		args := []string{keyspace.Restore, vals[0].Str(), vals[1].Str()}
		if rows = rest; !vals[2].IsNull() {
			args = append(args, strconv.FormatInt(vals[2].Int(), 10))
		}
		vshard := keyspace.VShard(c, []byte(args[1]))
		d := x.view.snap.ShardOf(vshard)
		if d == nil {
			return dberr.New(dberr.NoLeader, "no shard owns vshard %d", vshard)
		}
		commands[d.ID] = keyspace.AppendCommand(commands[d.ID], args...)
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(restoreWrites)
	user := x.view.User()
	for _, some := range commands {
		g.Go(func() error { return x.g.restorePieces(ctx, user, c, some) })
	}
	x.res.Tag = "RESTORE"
	return g.Wait()
}

// restoreCodes are those of the error replies that are no fault of the backup.
var restoreCodes = map[string]dberr.Code{
	"OOM": dberr.DiskFull, "CLUSTERDOWN": dberr.NoLeader, "TRYAGAIN": dberr.Busy, resp.Unknown: dberr.StatementCompletionUnknown,
}

// restorePieces carries out commands, as a door would, each of which has to succeed.
func (g *Gateway) restorePieces(ctx context.Context, user string, c *catalog.Collection, commands []byte) error {
	for alone := false; len(commands) > 0 && ctx.Err() == nil; {
		turn := keyspace.Turn{Commands: commands}
		if alone {
			_, rest, _ := keyspace.NextCommand(commands, nil) // they were made here
			turn.Commands = commands[:len(commands)-len(rest)]
		}
		op := &plan.KeyspaceRun{Table: plan.Table{ID: c.ID, Version: c.Version}, Batch: turn.Append(nil), Writes: true, Alone: alone}
		answer, err := g.keyspaces.Restore(ctx, user, op)
		if err != nil {
			return err
		}
		o, _, err := keyspace.NextOutcome(answer)
		if err != nil || o.Done > len(turn.Commands) {
			return keyspace.ErrMalformed
		}
		for reply := range strings.Lines(string(o.Replies)) {
			if why, failed := strings.CutPrefix(strings.TrimSpace(reply), "-"); failed {
				word, _, _ := strings.Cut(why, " ")
				code := cmp.Or(restoreCodes[word], dberr.DataCorrupted)
				return dberr.New(code, "a key of keyspace \"%s\" cannot be restored: %s", c.Name, why)
			}
		}
		commands, alone = commands[o.Done:], o.Stop == keyspace.Alone
	}
	return ctx.Err()
}
