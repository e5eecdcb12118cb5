package main

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/http"

	nodedb "nodedb.internal/client"
	"nodedb.internal/services/testkit/peer"
)

// protocolStores is one process that serves the same keys over each of its protocols.
type protocolStores struct{ pg, native, http *store }

func init() {
	d := new(protocolStores)
	with := &fixture{start: d.open}
	register(
		Benchmark{Name: "doors/native-get-50-clients", Unit: "op/s", Reference: "pgwire", AtLeast: 1, With: with, Start: compareStores(gets, 50, &d.native, &d.pg)},
		Benchmark{Name: "doors/http-get-50-clients", Unit: "op/s", Reference: "pgwire", AtLeast: 0.8, With: with, Start: compareStores(gets, 50, &d.http, &d.pg)},
	)
}

func (d *protocolStores) open(o *owner) error {
	addr := func() string { return fmt.Sprint("127.0.0.1:", peer.Port(o)) }
	pg, native, web := addr(), addr(), addr()
	s, err := startNodeDB(o.TempDir(), "--pg-addr", pg, "--native-addr", native, "--http-addr", web)
	if err != nil {
		return err
	}
	o.Cleanup(s.stop)
	cfg := nodedb.Config{Addrs: []string{native}, User: "nodedb", Password: "bench"}
	pids := []int{s.pid}
	d.pg = &store{pids: pids, connect: func() (client, error) { return sqlClient(o, "postgres://nodedb:bench@"+pg+"/nodedb?sslmode=disable") }}
	d.native = &store{pids: pids, connect: func() (client, error) { return nativeClient(cfg) }}
	d.http = &store{pids: pids, connect: func() (client, error) { return httpClient(web) }}
	pool := nodedb.NewPool(cfg)
	defer pool.Close()
	if _, err := pool.Query(context.Background(), createStore); err != nil {
		return err
	}
	return d.pg.fillKeys()
}

// nativeClient returns a client that runs a prepared statement, as the pgwire client does.
func nativeClient(cfg nodedb.Config) (client, error) {
	c, err := nodedb.Connect(context.Background(), cfg)
	return client{get: func(key string) (int, error) {
		res, err := c.Execute(context.Background(), getSQL, key)
		if err != nil || len(res.Rows) == 0 {
			return 0, err
		}
		return len(res.Rows[0][0].([]byte)), nil
	}}, err
}

// httpClient returns a client that gets documents over a keep-alive connection. Like the other
// clients it uses only the calling goroutine, because the two extra goroutines of an http.Client
// would take CPU time from the server.
func httpClient(addr string) (client, error) {
	nc, err := net.Dial("tcp", addr)
	in, login := bufio.NewReader(nc), base64.StdEncoding.EncodeToString([]byte("nodedb:bench"))
	var body bytes.Buffer
	return client{get: func(key string) (int, error) {
		fmt.Fprintf(nc, "GET /v1/collections/kv/%s HTTP/1.1\r\nHost: %s\r\nAuthorization: Basic %s\r\n\r\n", key, addr, login)
		resp, err := http.ReadResponse(in, nil)
		if err != nil {
			return 0, err
		}
		body.Reset()
		if _, err := body.ReadFrom(resp.Body); err != nil || resp.StatusCode != http.StatusOK {
			return 0, cmp.Or(err, errors.New(body.String()))
		}
		_, digits, _ := bytes.Cut(body.Bytes(), []byte(`\\x`))
		return bytes.IndexByte(digits, '"') / 2, nil
	}}, err
}
