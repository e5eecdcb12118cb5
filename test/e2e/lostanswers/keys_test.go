package lostanswers

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// keyed is a database whose tables have unique and foreign keys. It can choose key values on a
// given shard.
type keyed struct {
	*net
	t    *testing.T
	ctx  context.Context // bounds waits that would otherwise never end
	cfg  *pgx.ConnConfig
	c    *pgx.Conn
	snap *catalog.Snapshot
	last int64 // the last number handed out
}

func startKeyed(t *testing.T) *keyed {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	n, cfg := start(t)
	k := &keyed{net: n, t: t, ctx: ctx, cfg: cfg, c: connect(t, cfg)}
	k.want("", "CREATE TABLE plain (id bigint PRIMARY KEY)")
	k.want("", "CREATE TABLE users (id bigint PRIMARY KEY CHECK (id > 0), mail bigint UNIQUE)")
	k.want("", "CREATE TABLE posts (id bigint PRIMARY KEY, author bigint REFERENCES users)")
	err := rpcclient.NewMembership(*n.conn.Load()).Watch(ctx, func(s *catalog.Snapshot) error {
		k.snap = s
		return errors.New("enough")
	})
	if k.snap == nil {
		t.Fatal(err)
	}
	return k
}

// want runs a statement that must fail with the given SQLSTATE, or succeed if state is empty.
func (k *keyed) want(state, format string, args ...any) {
	k.t.Helper()
	sql := fmt.Sprintf(format, args...)
	if _, err := k.c.Exec(k.ctx, sql); code(err) != state || state == "" && err != nil {
		k.t.Fatalf("%s: got %v, want %q", sql, err, state)
	}
}

// id returns a new primary key of a table that maps to the given shard.
func (k *keyed) id(table string, shard uint32) int64 {
	return k.number(shard, func(v value.Value) uint16 { return k.snap.Lookup("public", table).VShardOf([]value.Value{v}) })
}

// mail returns a new value for users.mail whose unique-key entry is on the given shard.
func (k *keyed) mail(shard uint32) int64 {
	keys := k.snap.Lookup("public", "users").Indexes[0].Keys
	return k.number(shard, func(v value.Value) uint16 { return catalog.VShard(keys, value.AppendKey(nil, v, false, false)) })
}

func (k *keyed) number(shard uint32, vshard func(value.Value) uint16) int64 {
	for k.last++; k.snap.ShardOf(vshard(value.NewInt(value.Int8, k.last))).ID != shard; k.last++ {
	}
	return k.last
}

// insert inserts a user from another session, in the background.
func (k *keyed) insert(id, mail int64) <-chan error {
	c, done := connect(k.t, k.cfg), make(chan error, 1)
	go func() {
		_, err := c.Exec(k.ctx, "INSERT INTO users VALUES ($1, $2)", id, mail)
		done <- err
	}()
	return done
}

func (k *keyed) await(event <-chan struct{}) {
	select {
	case <-event:
	case <-k.ctx.Done():
	}
}

func (k *keyed) wantUsers(want ...int64) {
	k.t.Helper()
	var got []int64
	if err := k.c.QueryRow(k.ctx, "SELECT array_agg(id ORDER BY id) FROM users").Scan(&got); err != nil || !slices.Equal(got, want) {
		k.t.Errorf("the users are %v, want %v: %v", got, want, err)
	}
}

// Two sessions insert the same row. One locks the primary key first and the other locks the unique
// key first, so they would deadlock if they waited.
func TestCrossedInsertsAreNoDeadlock(t *testing.T) {
	k := startKeyed(t)
	var first atomic.Pointer[plan.TxnID]
	var taken atomic.Int64
	crossed := make(chan struct{})
	k.steer(func(req *wire.ExecuteRequest, send sender) ([]byte, error) {
		if req.Op.Kind() != plan.KindBundle {
			return send()
		}
		if first.CompareAndSwap(nil, &req.Txn.ID); (*first.Load() == req.Txn.ID) == (req.Shard == 1) {
			k.await(crossed)
			return send()
		}
		b, err := send()
		if taken.Add(1) == 2 {
			close(crossed)
		}
		return b, err
	})
	id, mail := k.id("users", 1), k.mail(2)
	one, two := k.insert(id, mail), k.insert(id, mail)
	if a, b := <-one, <-two; a != nil && b != nil || code(errors.Join(a, b)) != "23505" || taken.Load() != 2 {
		t.Errorf("got %v and %v after %d keys were taken, want one duplicate", a, b, taken.Load())
	}
	k.wantUsers(id)
}

// A gateway dies after it has prepared a unique-key entry. The key becomes free, and a Commit that
// arrives late does not reclaim it.
func TestKeysOfADeadGatewayBecomeFree(t *testing.T) {
	k := startKeyed(t)
	var dead atomic.Pointer[plan.TxnID]
	died, back := make(chan struct{}), make(chan struct{})
	k.steer(func(req *wire.ExecuteRequest, send sender) ([]byte, error) {
		switch op := req.Op.(type) {
		case *plan.Commit:
			if len(op.Participants) > 0 && dead.CompareAndSwap(nil, &op.Txn) {
				close(died)
				k.await(back)
			}
		case *plan.Renew:
			if id := dead.Load(); id != nil && slices.Contains(op.Txns, *id) {
				return nil, lost()
			}
		}
		return send()
	})
	other, mail := k.id("users", 2), k.mail(2)
	late := k.insert(k.id("users", 1), mail)
	k.await(died)
	k.want("", "INSERT INTO users VALUES (%d, %d)", other, mail)
	close(back)
	if err := <-late; code(err) != "23505" {
		t.Errorf("the late one: got %v, want a duplicate", err)
	}
	k.wantUsers(other)
}

// If a row is rejected while its unique-key entry is prepared, the entry is aborted before the
// client receives the error.
func TestKeysOfARefusedRowAreFreeAtOnce(t *testing.T) {
	k := startKeyed(t)
	id, other, mail := k.id("users", 1), k.id("users", 3), k.mail(2)
	k.want("", "INSERT INTO users VALUES (%d, NULL)", id)
	var prepared atomic.Pointer[plan.Prepare]
	k.steer(func(req *wire.ExecuteRequest, send sender) ([]byte, error) {
		prepared.CompareAndSwap(nil, req.Prepare)
		return send()
	})
	if k.want("23514", "INSERT INTO users VALUES (-1, %d)", mail); prepared.Load() != nil {
		t.Fatal("a row that breaks a CHECK has claimed its key")
	}
	k.want("23505", "INSERT INTO users VALUES (%d, %d)", id, mail)
	p := prepared.Load()
	if p == nil {
		t.Fatal("nothing was prepared")
	}
	if o := k.ask(k.snap.ShardOf(p.Primary), &plan.Inquire{Txn: p.Txn, Primary: p.Primary}).Outcome; o != wire.Aborted {
		t.Errorf("an inquiry returns outcome %d, want aborted", o)
	}
	k.want("", "INSERT INTO users VALUES (%d, %d)", other, mail)
	k.wantUsers(id, other)
}

// ask sends an operation directly to a shard.
func (k *keyed) ask(d *catalog.Shard, op plan.Op) *wire.ExecuteReply {
	k.t.Helper()
	req := &wire.ExecuteRequest{Shard: d.ID, Epoch: d.Epoch, Op: op, By: wire.Principal{User: k.cfg.User}}
	reply, err := rpcclient.NewStorage(*k.conn.Load()).Execute(k.ctx, req, nil)
	if err != nil {
		k.t.Fatal(err)
	}
	return reply
}

// Whichever message of an insert is lost, or arrives after the insert has finished, the result is
// one row with its unique-key entry.
func TestAnInsertSurvivesEachLostMessage(t *testing.T) {
	k := startKeyed(t)
	var ids []int64
	for _, which := range []string{"Bundle+Prepare", "Bundle", "Commit"} {
		for _, arrives := range []bool{true, false} {
			var held atomic.Pointer[func()]
			k.steer(func(req *wire.ExecuteRequest, send sender) ([]byte, error) {
				deliver := sync.OnceFunc(func() { send() })
				if name(req) != which || !held.CompareAndSwap(nil, &deliver) {
					return send()
				}
				if arrives {
					deliver()
				}
				return nil, lost()
			})
			id, mail := k.id("users", 1), k.mail(2)
			if k.want("", "INSERT INTO users VALUES (%d, %d)", id, mail); held.Load() == nil {
				t.Fatalf("there was no %s", which)
			}
			(*held.Load())()
			k.want("23505", "INSERT INTO users VALUES (%d, %d)", k.id("users", 3), mail)
			ids = append(ids, id)
		}
	}
	k.wantUsers(ids...)
}

// Unique and foreign keys are enforced whichever shard they are on.
func TestKeysHoldWhereverTheyLie(t *testing.T) {
	k := startKeyed(t)
	for _, at := range []uint32{1, 2} {
		user, mail := k.id("users", at), k.mail(at)
		k.want("23503", "INSERT INTO posts VALUES (%d, %d)", k.id("posts", 1), user)
		k.want("23505", "INSERT INTO users VALUES (%d, %d), (%d, %[2]d)", k.id("users", 1), mail, k.id("users", 1))
		k.want("", "INSERT INTO users VALUES (%d, %d)", user, mail)
		k.want("23503", "INSERT INTO posts VALUES (%d, %d), (%d, %d)", k.id("posts", 1), user, k.id("posts", 1), k.id("users", at))
		k.want("", "DELETE FROM users WHERE id = %d", user)
		k.want("", "INSERT INTO users VALUES (%d, %d)", k.id("users", 1), mail)
	}
}
