package main

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"fmt"
	"path/filepath"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"google.golang.org/grpc/credentials"

	"nodedb.internal/services/rpc/pki"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/transport"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/test/cluster"
)

// The statements with which a cluster serves as a key-value store.
const (
	createStore = `CREATE COLLECTION kv TYPE KEY_VALUE (key text PRIMARY KEY, value bytea)`
	putSQL      = `UPSERT INTO kv VALUES ($1, $2)`
	getSQL      = `SELECT value FROM kv WHERE key = $1`
)

const (
	textOID  = 25
	byteaOID = 17
)

// clusterOf returns the configuration of a benchmark cluster.
func clusterOf(gateways, frontends, shards int) cluster.Config {
	return cluster.Config{
		Members: 3, Storage: 3, Gateways: gateways, Frontends: frontends, Shards: shards, Direct: true,
		Args: map[string][]string{cluster.Frontend: connections, cluster.Node: connections},
	}
}

// connections raises the connection limit enough for the largest load.
var connections = []string{"--pg-max-connections", "1100"}

// sqlStore accesses a cluster as a store over pgwire, with prepared statements. Like etcd, it runs
// without TLS. Each client has its own connection to one of the frontends.
func sqlStore(o *owner, c *cluster.Cluster) (*store, error) {
	conn, err := pgconn.Connect(context.Background(), c.DSN())
	if err != nil {
		return nil, err
	}
	defer conn.Close(context.Background())
	if _, err := conn.Exec(context.Background(), createStore).ReadAll(); err != nil {
		return nil, err
	}
	frontends := c.Of(cluster.Frontend)
	turns := make(chan *cluster.Process, len(frontends))
	for _, f := range frontends {
		turns <- f
	}
	return &store{pids: pidsOf(c.All()), connect: func() (client, error) {
		f := <-turns
		turns <- f
		return sqlClient(o, fmt.Sprintf("postgres://nodedb:%s@%s/nodedb?sslmode=disable", cluster.Password, f.SQL()))
	}}, nil
}

func pidsOf(ps []*cluster.Process) (pids []int) {
	for _, p := range ps {
		pids = append(pids, p.PID())
	}
	return pids
}

func sqlClient(o *owner, dsn string) (client, error) {
	ctx := context.Background()
	conn, err := pgconn.Connect(ctx, dsn)
	if err != nil {
		return client{}, err
	}
	o.Cleanup(func() { conn.Close(ctx) })
	if _, err := conn.Prepare(ctx, "put", putSQL, []uint32{textOID, byteaOID}); err != nil {
		return client{}, err
	}
	if _, err := conn.Prepare(ctx, "get", getSQL, []uint32{textOID}); err != nil {
		return client{}, err
	}
	binary := []int16{1}
	return client{
		put: func(key string, value []byte) error {
			_, err := conn.ExecPrepared(ctx, "put", [][]byte{[]byte(key), value}, binary, nil).Close()
			return err
		},
		get: func(key string) (size int, err error) {
			r := conn.ExecPrepared(ctx, "get", [][]byte{[]byte(key)}, binary, binary)
			for r.NextRow() {
				size = len(r.Values()[0])
			}
			_, err = r.Close()
			return size, err
		},
	}, nil
}

// rpcStore accesses a cluster as a store over rpcclient, as frontends do. Each client is a session,
// and all sessions share one QUIC connection to each process. The collection must already exist.
func rpcStore(o *owner, c *cluster.Cluster) (*store, error) {
	d, err := connectAsFrontend(o, c)
	if err != nil {
		return nil, err
	}
	gateway := d.Gateway()
	return &store{pids: pidsOf(c.All()), connect: func() (client, error) {
		s := &rpcclient.Session{User: "nodedb", Database: "nodedb"}
		if _, err := rand.Read(s.ID[:]); err != nil {
			return client{}, err
		}
		run := func(sql string, types []uint32, params ...value.Value) (int, error) {
			var got sized
			r, err := gateway.Execute(context.Background(), &rpcclient.GatewayRequest{
				Session: s, SQL: sql, ParamTypes: types, Params: params, Formats: []int16{1},
			}, &got)
			if err == nil {
				err = r.Err
			}
			return int(got), err
		}
		return client{
			put: func(key string, v []byte) error {
				_, err := run(putSQL, []uint32{textOID, byteaOID}, value.NewText(key), value.NewString(value.Bytea, string(v)))
				return err
			},
			get: func(key string) (int, error) { return run(getSQL, []uint32{textOID}, value.NewText(key)) },
		}, nil
	}}, nil
}

// connectAsFrontend makes this process act as a frontend of the cluster, without registering it in the catalog.
func connectAsFrontend(o *owner, c *cluster.Cluster) (*rpcclient.Cluster, error) {
	const node = "bench"
	files, err := pki.LoadFiles(c.Certs())
	if err != nil {
		return nil, err
	}
	own, err := pki.Own{Dir: filepath.Join(o.TempDir(), "own")}.Ensure(files, node, pki.Frontend, pki.LocalNames(), time.Now())
	if err != nil {
		return nil, err
	}
	keys := pki.NewKeyring(nil)
	if err := keys.Install(own); err != nil {
		return nil, err
	}
	var f catalog.Follower
	e, err := transport.Listen(transport.Config{
		Addr: "127.0.0.1:0", Node: node, Role: string(pki.Frontend), Epoch: 1,
		Resolve: func(node string) string {
			if n := f.Current().Node(node); n != nil {
				return n.Transport
			}
			return ""
		},
		Credentials: transport.Credentials{
			Server: func() *tls.Config { return keys.Server(pki.ServerOptions{Protocols: []string{transport.ALPN}}) },
			Client: func() *tls.Config { return keys.Client(pki.Expect{}, transport.ALPN) },
			Identify: func(s tls.ConnectionState) (string, string, error) {
				id, _ := pki.PeerOf(s)
				return string(id.Role), id.Node, nil
			},
		},
	})
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	watched := make(chan error, 1)
	go func() {
		conn, err := rpcclient.DialControl(c.Of(cluster.Membership)[0].Control(), credentials.NewTLS(keys.Client(pki.Expect{})))
		if err == nil {
			err = rpcclient.NewControl(conn).Watch(ctx, 0, f.Put)
			conn.Close()
		}
		watched <- err
	}()
	o.Cleanup(func() {
		cancel()
		<-watched
		e.Close(context.Background())
	})
	first, giveUp := context.WithTimeout(ctx, 10*time.Second)
	defer giveUp()
	if _, err := f.Newer(first, 0); err != nil {
		return nil, fmt.Errorf("no catalog: %w", err)
	}
	var names []string
	for _, g := range c.Of(cluster.Gateway) {
		names = append(names, g.Name)
	}
	e.KeepConnected(names)
	return rpcclient.NewCluster(node, nil, nil, e, &f, nil), nil
}

// sized is a Sink that records the length of the last value it received.
type sized int

// Columns implements rpcclient.Sink.
func (*sized) Columns([]rpcclient.Column) error { return nil }

// Batch implements rpcclient.Sink.
func (s *sized) Batch(b *value.Batch) error {
	for row := range b.Len() {
		*s = sized(len(b.Cols[0].At(row).Str()))
	}
	return nil
}

// CopyOut implements rpcclient.Sink.
func (*sized) CopyOut(int, bool) error { return nil }

// CopyOutData implements rpcclient.Sink.
func (*sized) CopyOutData([]byte) error { return nil }
