package keyspace

import (
	"cmp"
	"context"
	"errors"
	"io"
	"strconv"
	"strings"

	"golang.org/x/sync/errgroup"

	"nodedb.internal/gateway-svc/internal/engine"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/redis/keyrow"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/object"
	"nodedb.internal/services/redis/resp"
	"nodedb.internal/services/schema/backup"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// backupLayout has one row for each piece of a key's dump.
var backupLayout = engine.Layout{
	IDs:   []uint32{backup.KeyColumn, backup.PieceColumn, backup.BeforeColumn},
	Types: []value.Type{value.Of(value.Bytea), value.Of(value.Bytea), value.Of(value.Int8)},
}

// keyMark is the prefix of a key in a resume position. Without it, the position after the empty key
// would be empty, which means the start of the backup.
const keyMark = "k"

// keySender collects the rows of a backup in batches.
type keySender struct {
	send func(*value.Batch) error
	out  value.Batch
	sent int // bytes sent so far
}

// BackUp merges the keys of all shards in hash order. A response always ends with the last piece of a key.
func (Engine) BackUp(ctx context.Context, b *engine.Backup) error {
	c := b.Coll
	var behind []byte
	if len(b.After) > 0 {
		behind = b.After[len(keyMark):]
	}
	streams, err := b.Remote.ReadEach(ctx, scanRequest(c, behind, false))
	if err != nil {
		return err
	}
	shards := make([]keyrow.Pieces, len(streams))
	for i := range shards {
		shards[i].In = streams[i]
	}
	s := keySender{send: b.Send}
	for s.out.Reset(engine.BackupTypes); s.sent < engine.BackupBytes; {
		first, err := firstKey(ctx, c, shards)
		if err != nil {
			return err
		}
		if first == nil {
			break
		}
		if err := s.sendKey(ctx, first); err != nil {
			return err
		}
	}
	return s.flush()
}

// firstKey returns the shard whose next key comes first in hash order, or nil if no shard has keys
// left.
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

// sendKey sends all pieces of the next key of a shard.
func (s *keySender) sendKey(ctx context.Context, from *keyrow.Pieces) error {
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
		row := []value.Value{{}, value.NewString(value.Bytea, string(value.AppendTuple(nil, backupLayout.IDs, vals)))}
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
	defer s.out.Reset(engine.BackupTypes)
	return s.send(&s.out)
}

// Restore sends a restore command for each piece. The commands for one shard run in order.
func (Engine) Restore(ctx context.Context, r *engine.Restore) error {
	commands := map[uint32][]byte{} // by shard
	err := backupLayout.Decode(r.Rows, func(vals []value.Value, _ int) error {
		args := []string{keyspace.Restore, vals[0].Str(), vals[1].Str()}
		if !vals[2].IsNull() {
			args = append(args, strconv.FormatInt(vals[2].Int(), 10))
		}
		shard, err := r.ShardOf(keyspace.VShard(r.Coll, []byte(args[1])))
		if err == nil {
			commands[shard] = keyspace.AppendCommand(commands[shard], args...)
		}
		return err
	})
	if err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(engine.RestoreWrites)
	for _, some := range commands {
		g.Go(func() (err error) {
			defer panics.Recover(&err)
			return restorePieces(ctx, r, some)
		})
	}
	return g.Wait()
}

// restoreCodes maps the Redis error replies that do not indicate a corrupt backup to error codes.
var restoreCodes = map[string]dberr.Code{
	"OOM": dberr.DiskFull, "CLUSTERDOWN": dberr.NoLeader, "TRYAGAIN": dberr.Busy, resp.Unknown: dberr.StatementCompletionUnknown,
}

// restorePieces executes commands as the Redis listener would. It fails if any command fails.
func restorePieces(ctx context.Context, r *engine.Restore, commands []byte) error {
	c := r.Coll
	for alone := false; len(commands) > 0 && ctx.Err() == nil; {
		turn := keyspace.Segment{Commands: commands}
		if alone {
			_, rest, _ := keyspace.NextCommand(commands, nil) // Restore encoded the commands, so they are valid.
			turn.Commands = commands[:len(commands)-len(rest)]
		}
		op := &plan.KeyspaceRun{Table: physical.TableOf(c), Batch: turn.Append(nil), Writes: true, Unbatched: alone}
		answer, err := r.RunCommands(ctx, op)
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
		commands, alone = commands[o.Done:], o.Stop == keyspace.SendUnbatched
	}
	return ctx.Err()
}
